import ClusterProtocol
import KafkaWire
import LogAPI
import Replication

/// One of the 36 settings of a topic in Kafka 3.9. Those with a name of their own here have an effect.
struct TopicSetting: Sendable {
  enum Kind: Sendable {
    case int(ClosedRange<Int64> = 0...Int64(Int32.max))
    case long(from: Int64 = 0)
    case ratio
    case boolean
    case text
    case oneOf([String])
    case someOf([String])
    /// Pairs of a partition and a broker, or a star.
    case replicas
  }

  let name: String
  /// The setting of brokers that has the default; empty if there is none.
  let brokerName: String
  let kind: Kind
  /// `TopicConfig` has those that depend on the server.
  let defaultValue: String
  /// The label of a log that has the value.
  let label: String
  /// Whether `TopicRules` has it.
  let actsOnRecords: Bool

  private static let never: String = String(Int64.max)

  static let policy: Self = Self(
    LogSetting.compact.kafka, .someOf(["compact", "delete"]), "delete")
  static let retentionBytes: Self = Self(LogSetting.retentionBytes.kafka, .long(from: .min), "-1")
  static let retentionMs: Self = Self(LogSetting.retentionMs.kafka, .long(from: -1), "-1")
  static let minLag: Self = Self(
    LogSetting.compactAfter.kafka, .long(), "0", broker: "log.cleaner.min.compaction.lag.ms")
  static let maxLag: Self = Self(
    "max.compaction.lag.ms", .long(), never, broker: "log.cleaner.max.compaction.lag.ms")
  static let segmentMs: Self = Self("segment.ms", .long(), "604800000", broker: "log.roll.ms")
  static let tombstoneRetention: Self = Self(
    LogSetting.tombstoneRetention.kafka, .long(), never, broker: "log.cleaner.delete.retention.ms")
  static let compression: Self = Self(
    LogSetting.keepBatches.kafka,
    .oneOf(["producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"]),
    "uncompressed", broker: "compression.type")
  static let maxBatchBytes: Self = Self(
    "max.message.bytes", .int(), "", broker: "message.max.bytes", actsOnRecords: true)
  static let timestampType: Self = Self(
    "message.timestamp.type", .oneOf(["CreateTime", "LogAppendTime"]), "CreateTime",
    actsOnRecords: true)
  static let maxAge: Self = Self(
    "message.timestamp.before.max.ms", .long(), never, actsOnRecords: true)
  static let maxAhead: Self = Self(
    "message.timestamp.after.max.ms", .long(), never, actsOnRecords: true)
  static let maxTimeDifference: Self = Self(
    "message.timestamp.difference.max.ms", .long(), never, actsOnRecords: true)

  static let all: [Self] =
    [
      policy, retentionBytes, retentionMs, maxBatchBytes, timestampType, maxAge, maxAhead,
      maxTimeDifference, compression, minLag, maxLag, segmentMs, tombstoneRetention,
    ] + withoutEffect

  private static let withoutEffect: [Self] = [
    Self("compression.gzip.level", .int(-1...9), "-1", broker: "compression.gzip.level"),
    Self("compression.lz4.level", .int(1...17), "9", broker: "compression.lz4.level"),
    Self("compression.zstd.level", .int(-131_072...22), "3", broker: "compression.zstd.level"),
    Self("file.delete.delay.ms", .long(), "0", broker: "log.segment.delete.delay.ms"),
    Self("flush.messages", .long(), "1", broker: "log.flush.interval.messages"),
    Self("flush.ms", .long(), "0", broker: "log.flush.interval.ms"),
    Self("follower.replication.throttled.replicas", .replicas, "", broker: ""),
    Self("index.interval.bytes", .int(), "4096"),
    Self("leader.replication.throttled.replicas", .replicas, "", broker: ""),
    Self("local.retention.bytes", .long(from: -2), "-2"),
    Self("local.retention.ms", .long(from: -2), "-2"),
    Self("message.downconversion.enable", .boolean, "false"),
    Self("message.format.version", .text, "3.0-IV1"),
    Self("min.cleanable.dirty.ratio", .ratio, "0.5", broker: "log.cleaner.min.cleanable.ratio"),
    Self("min.insync.replicas", .int(), "", broker: "min.insync.replicas"),
    Self("preallocate", .boolean, "false"),
    Self("remote.log.copy.disable", .boolean, "false", broker: ""),
    Self("remote.log.delete.on.disable", .boolean, "false", broker: ""),
    Self("remote.storage.enable", .boolean, "false", broker: ""),
    Self("segment.bytes", .int(), ""),
    Self("segment.index.bytes", .int(), "10485760", broker: "log.index.size.max.bytes"),
    Self("segment.jitter.ms", .long(), "0", broker: "log.roll.jitter.ms"),
    Self(
      "unclean.leader.election.enable", .boolean, "false", broker: "unclean.leader.election.enable"),
  ]

  init(
    _ name: String, _ kind: Kind, _ defaultValue: String, broker: String? = nil,
    actsOnRecords: Bool = false
  ) {
    self.actsOnRecords = actsOnRecords
    (self.name, self.kind, self.defaultValue) = (name, kind, defaultValue)
    (brokerName, label) = (broker ?? "log." + name, LogSettings.topicPrefix + name)
  }

  init(named name: String) throws(TopicError) {
    guard let found = Self.all.first(where: { $0.name.utf8.elementsEqual(name.utf8) }) else {
      throw TopicError(.invalidConfig, "distlog has no topic setting \(TopicError.quoted(name))")
    }
    self = found
  }

  /// The label in which version 1.1 has stored the value.
  var formerLabel: String { "kafka." + name }

  /// The number of its type in DescribeConfigs.
  var type: Int8 {
    switch kind {
    case .boolean: 1
    case .oneOf, .text: 2
    case .int: 3
    case .long: 5
    case .ratio: 6
    case .someOf, .replicas: 7
    }
  }

  var isList: Bool {
    switch kind {
    case .someOf, .replicas: true
    default: false
    }
  }

  /// The items of a value, without the commas and blanks around them.
  static func words(_ text: String) -> [String] {
    text.utf8.split { $0 == UInt8(ascii: ",") || $0 <= UInt8(ascii: " ") }.map {
      String(decoding: $0, as: UTF8.self)
    }
  }

  static func number(_ text: String) -> Int64? {
    if let plain = Int64(text) { return plain }
    let words: [String] = words(text)
    return words.count == 1 ? Int64(words[0]) : nil
  }

  /// Returns a valid value as it is.
  func checked(_ given: String?) throws(TopicError) -> String {
    let maxBytes: Int = isList ? LogSettings.maxLabelBytes : 64
    guard let given, given.utf8.count <= maxBytes, given.utf8.allSatisfy({ $0 < 0x7f }),
      accepts(Self.words(given))
    else {
      throw TopicError(
        .invalidConfig, "\(name) must be \(expected), not \(given.map(TopicError.quoted) ?? "null")"
      )
    }
    return given
  }

  private func accepts(_ words: [String]) -> Bool {
    let word: String = words.count == 1 ? words[0] : ""
    return switch kind {
    case .int(let range): Int64(word).map(range.contains) == true
    case .long(let lowest): Int64(word).map { $0 >= lowest } == true
    case .ratio: Double(word).map((0...1).contains) == true
    case .boolean: Bool(word.lowercased()) != nil
    case .text: !word.isEmpty
    case .oneOf(let choices): choices.contains(word)
    case .someOf(let choices): words.allSatisfy(choices.contains)
    case .replicas:
      word == "*"
        || words.allSatisfy { $0.split(separator: ":").map { UInt32($0) != nil } == [true, true] }
    }
  }

  private var expected: String {
    switch kind {
    case .int(let range): "\(range.lowerBound) to \(range.upperBound)"
    case .long(let lowest): lowest < 0 ? "a number, or -1 for no limit" : "0 to \(Int64.max)"
    case .ratio: "0 to 1"
    case .boolean: "true or false"
    case .text: "one word"
    case .oneOf(let choices): choices.joined(separator: " or ")
    case .someOf(let choices): "empty, or a list of " + choices.joined(separator: ", ")
    case .replicas: "* or pairs such as 0:1, in at most \(LogSettings.maxLabelBytes) bytes"
    }
  }
}
