import HTTP2

/// A kind of input from outside, to be run by the fuzzer and by the tests.
package enum FuzzTarget: String, CaseIterable, Sendable {
  /// Protobuf messages, with both parsers of `ProduceRequest`.
  case wire
  /// gRPC: message framing, metadata, timeouts, call states.
  case framing
  case http2Server = "http2-server"
  case http2Client = "http2-client"
  /// A store file. Its log is opened, read, written and opened again.
  case frame
  /// Index, meta and identity files, next to valid stores.
  case index
  /// A file of a log's index of keys and tags, which is searched and merged.
  case terms
  /// A backup, which is inspected and restored.
  case image
  /// Access rules, and decisions based on them.
  case policy
  /// Access tokens, and the key sets that verify them.
  case token
  /// A request to the Kafka port.
  case kafkaRequest = "kafka-request"
  /// A Kafka record batch, compressed or not.
  case kafkaBatch = "kafka-batch"
  /// A client's two messages of a SCRAM login.
  case scram
  /// A message of log.proto as JSON.
  case messageJSON = "message-json"
  /// A line of JSON with a record, and the checks and codecs of text below its reader.
  case recordLine = "record-line"
  /// An answer of S3 or STS in XML.
  case s3XML = "s3-xml"

  /// Runs one input. Throws if it violates a property. Crashes and invalid memory
  /// accesses end the process.
  package func run(_ input: UnsafeRawBufferPointer) throws(FuzzFinding) {
    switch self {
    case .wire: try WireFuzz.run(FuzzInput(input))
    case .framing: try FramingFuzz.run(FuzzInput(input))
    case .http2Server: try HTTP2Fuzz.run(FuzzInput(input), as: .server)
    case .http2Client: try HTTP2Fuzz.run(FuzzInput(input), as: .client)
    case .frame: try FrameFuzz.run(FuzzInput(input))
    case .index: try IndexFuzz.run(FuzzInput(input))
    case .terms: try TermsFuzz.run(FuzzInput(input))
    case .image: try ImageFuzz.run(FuzzInput(input))
    case .policy: try PolicyFuzz.run(FuzzInput(input))
    case .token: try TokenFuzz.run(FuzzInput(input))
    case .kafkaRequest: try KafkaRequestFuzz.run(FuzzInput(input))
    case .kafkaBatch: try KafkaBatchFuzz.run(FuzzInput(input))
    case .scram: try ScramFuzz.run(FuzzInput(input))
    case .messageJSON: try MessageJSONFuzz.run(FuzzInput(input))
    case .recordLine: try RecordLineFuzz.run(FuzzInput(input))
    case .s3XML: try S3XMLFuzz.run(FuzzInput(input))
    }
  }

  /// Valid inputs to start from.
  package var seeds: [[UInt8]] {
    switch self {
    case .wire: WireFuzz.seeds
    case .framing: FramingFuzz.seeds
    case .http2Server: HTTP2Fuzz.seeds(as: .server)
    case .http2Client: HTTP2Fuzz.seeds(as: .client)
    case .frame: FrameFuzz.seeds
    case .index: IndexFuzz.seeds
    case .terms: TermsFuzz.seeds
    case .image: ImageFuzz.seeds
    case .policy: PolicyFuzz.seeds
    case .token: TokenFuzz.seeds
    case .kafkaRequest: KafkaRequestFuzz.seeds
    case .kafkaBatch: KafkaBatchFuzz.seeds
    case .scram: ScramFuzz.seeds
    case .messageJSON: MessageJSONFuzz.seeds
    case .recordLine: RecordLineFuzz.seeds
    case .s3XML: S3XMLFuzz.seeds
    }
  }

  /// Maximum size of an input in bytes.
  package var maxInputBytes: Int {
    switch self {
    case .wire, .framing, .policy, .token, .kafkaRequest, .kafkaBatch, .messageJSON, .s3XML: 4096
    case .http2Server, .http2Client, .frame, .terms, .image, .scram, .recordLine: 8192
    case .index: 12_288
    }
  }
}
