import KafkaWire

/// A setting of Kafka's topics that clients may set. Only the cleanup policy and the retention have an effect.
struct TopicSetting: Sendable {
  enum Kind: Sendable {
    case int
    case long
    /// A number, or -1 for no limit.
    case limit
    case ratio
    case boolean
    case oneOf([String])
    case someOf([String])
  }

  let name: String
  /// The setting of brokers that has the default.
  let brokerName: String
  let kind: Kind
  let defaultValue: String

  private static let maxValueBytes = 32
  private static let never = String(Int64.max)

  static let policy = Self("cleanup.policy", .someOf(["compact", "delete"]), "delete")
  static let retentionBytes = Self("retention.bytes", .limit, "-1")
  static let retentionMs = Self("retention.ms", .limit, "-1")

  static let all: [Self] = [
    policy, retentionBytes, retentionMs,
    Self(
      "compression.type", .oneOf(["producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"]),
      "uncompressed", broker: "compression.type"),
    Self("delete.retention.ms", .long, never, broker: "log.cleaner.delete.retention.ms"),
    Self("file.delete.delay.ms", .long, "0", broker: "log.segment.delete.delay.ms"),
    Self("flush.messages", .long, "1", broker: "log.flush.interval.messages"),
    Self("flush.ms", .long, "0", broker: "log.flush.interval.ms"),
    Self("index.interval.bytes", .int, "4096"),
    Self("max.compaction.lag.ms", .long, never, broker: "log.cleaner.max.compaction.lag.ms"),
    Self("max.message.bytes", .int, "1048576", broker: "message.max.bytes"),
    Self("message.timestamp.type", .oneOf(["CreateTime"]), "CreateTime"),
    Self("min.cleanable.dirty.ratio", .ratio, "0.5", broker: "log.cleaner.min.cleanable.ratio"),
    Self("min.compaction.lag.ms", .long, "0", broker: "log.cleaner.min.compaction.lag.ms"),
    Self("min.insync.replicas", .int, "1", broker: "min.insync.replicas"),
    Self("preallocate", .boolean, "false"),
    Self("segment.bytes", .int, "1073741824"),
    Self("segment.index.bytes", .int, "10485760", broker: "log.index.size.max.bytes"),
    Self("segment.jitter.ms", .long, "0", broker: "log.roll.jitter.ms"),
    Self("segment.ms", .long, "604800000", broker: "log.roll.ms"),
    Self(
      "unclean.leader.election.enable", .boolean, "false", broker: "unclean.leader.election.enable"),
  ]

  init(_ name: String, _ kind: Kind, _ defaultValue: String, broker: String? = nil) {
    (self.name, self.kind, self.defaultValue) = (name, kind, defaultValue)
    brokerName = broker ?? "log." + name
  }

  init(named name: String) throws(TopicError) {
    guard let found = Self.all.first(where: { $0.name.utf8.elementsEqual(name.utf8) }) else {
      throw TopicError(.invalidConfig, "distlog has no topic setting \(TopicError.quoted(name))")
    }
    self = found
  }

  /// The label of a log that has the value.
  var label: String { "kafka." + name }

  /// The number of its type in DescribeConfigs.
  var type: Int8 {
    switch kind {
    case .boolean: 1
    case .oneOf: 2
    case .int: 3
    case .long, .limit: 5
    case .ratio: 6
    case .someOf: 7
    }
  }

  /// Validates a value, and returns its canonical form.
  func parse(_ given: String?) throws(TopicError) -> String {
    let text = given.map { $0.utf8.count <= Self.maxValueBytes ? $0 : "" } ?? ""
    let words = text.split { $0 == "," || $0 == " " }.map(String.init)
    let word = words.count == 1 ? words[0] : ""
    let value: String?
    let expected: String
    switch kind {
    case .int:
      value = Int32(word).flatMap { $0 >= 0 ? String($0) : nil }
      expected = "0 to \(Int32.max)"
    case .long:
      value = Int64(word).flatMap { $0 >= 0 ? String($0) : nil }
      expected = "0 to \(Int64.max)"
    case .limit:
      value = Int64(word).flatMap { $0 >= -1 ? String($0) : nil }
      expected = "a number, or -1 for no limit"
    case .ratio:
      value = Double(word).flatMap { (0...1).contains($0) ? String($0) : nil }
      expected = "0 to 1"
    case .boolean: (value, expected) = (Bool(word.lowercased())?.description, "true or false")
    case .oneOf(let choices):
      (value, expected) = (choices.first { $0 == word }, choices.joined(separator: " or "))
    case .someOf(let choices):
      let isValid = !words.isEmpty && words.allSatisfy(choices.contains)
      value = isValid ? choices.filter(words.contains).joined(separator: ",") : nil
      expected = "one or more of " + choices.joined(separator: ", ")
    }
    guard let value else {
      throw TopicError(
        .invalidConfig, "\(name) must be \(expected), not \(given.map(TopicError.quoted) ?? "null")"
      )
    }
    return value
  }
}
