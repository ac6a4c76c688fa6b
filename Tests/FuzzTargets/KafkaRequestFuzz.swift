package import KafkaWire

/// Decodes the input as a request of Kafka's protocol, and as a consumer's metadata.
package enum KafkaRequestFuzz {
  private static let types: [any KafkaRequest.Type] = [
    KafkaApiVersionsRequest.self, KafkaMetadataRequest.self, KafkaSaslHandshakeRequest.self,
    KafkaSaslAuthenticateRequest.self, KafkaProduceRequest.self, KafkaFetchRequest.self,
    KafkaListOffsetsRequest.self, KafkaInitProducerIdRequest.self, KafkaOffsetCommitRequest.self,
    KafkaOffsetFetchRequest.self, KafkaOffsetDeleteRequest.self, KafkaFindCoordinatorRequest.self,
    KafkaJoinGroupRequest.self, KafkaHeartbeatRequest.self, KafkaLeaveGroupRequest.self,
    KafkaSyncGroupRequest.self, KafkaDescribeGroupsRequest.self, KafkaListGroupsRequest.self,
    KafkaDeleteGroupsRequest.self, KafkaCreateTopicsRequest.self, KafkaDeleteTopicsRequest.self,
    KafkaDeleteRecordsRequest.self, KafkaDescribeConfigsRequest.self, KafkaAlterConfigsRequest.self,
    KafkaCreatePartitionsRequest.self, KafkaIncrementalAlterConfigsRequest.self,
    KafkaOffsetForLeaderEpochRequest.self,
  ]

  /// Zeros are a valid body: all strings and arrays are empty.
  static let seeds: [[UInt8]] =
    APIKey.allCases.map { [0, UInt8($0.rawValue)] + [UInt8](repeating: 0, count: 48) } + [
      flexibleSeed
    ]

  /// Metadata 9 for the topic "t", which has a tagged field.
  private static let flexibleSeed: [UInt8] =
    [0, 3, 0, 9, 0, 0, 0, 7, 0, 0, 0] + [2, 2, 0x74, 1, 5, 1, 0xff, 0, 0, 0, 0]

  /// Nil for an unsupported request or version.
  package static func decode(_ reader: inout KafkaReader) throws(KafkaWireError) -> (
    any KafkaRequest
  )? {
    let header = try RequestHeader(from: &reader)
    guard header.isSupported else { return nil }
    for type in types where type.api == header.api {
      return try type.init(from: &reader, version: header.apiVersion)
    }
    preconditionFailure("no type is listed for request \(header.apiKey)")
  }

  static func run(_ input: FuzzInput) throws(FuzzFinding) {
    let bytes = Array(input.rest)
    _ = try? ConsumerSubscription(bytes)
    _ = try? ConsumerAssignment(bytes)
    var reader = KafkaReader(bytes)
    guard let request = try? decode(&reader) else { return }
    let used = bytes.dropLast(reader.remaining)
    try require(
      2 * reader.elementCount <= used.count,
      "\(reader.elementCount) elements in \(used.count) bytes")
    reader = KafkaReader(([0xff] + used).dropFirst())
    try require(isSame(request, try? decode(&reader)), "bytes around a request change it")
    reader = KafkaReader(used.dropLast())
    try require((try? decode(&reader)) == nil, "a truncated request is accepted")
  }

  private static func isSame<Request: KafkaRequest>(_ first: Request, _ second: (any KafkaRequest)?)
    -> Bool
  {
    first == second as? Request
  }
}
