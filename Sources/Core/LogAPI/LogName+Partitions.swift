/// Names of partitions. Partition 0 of the topic "orders" is the log "orders"; the others are "orders@1" and so on.
extension LogName {
  package static let maxPartitions: Int32 = 1_000

  /// Whether a log can have this name: it is valid, or that of a partition.
  package static func isLog(_ name: String) -> Bool {
    isValid(name) || isValid(split(name).topic)
  }

  /// Whether names that `isLog` accepts can begin with `text`.
  package static func isLogPrefix(_ text: String) -> Bool {
    isPrefix(text) || isLog(text) || isLog(text + "1")
  }

  /// The name of a partition's log; nil if there can be no such partition.
  package static func partition(_ index: Int32, of topic: String) -> String? {
    guard isValid(topic), (0..<maxPartitions).contains(index) else { return nil }
    return index == 0 ? topic : "\(topic)@\(index)"
  }

  package static func topic(of log: String) -> String { split(log).topic }

  /// A name without the suffix of a partition is partition 0 of itself.
  package static func split(_ log: String) -> (topic: String, partition: Int32) {
    guard let mark = log.utf8.firstIndex(of: UInt8(ascii: "@")),
      case let digits = log.utf8[mark...].dropFirst(),
      (UInt8(ascii: "1")...UInt8(ascii: "9")).contains(digits.first ?? 0),
      let index = Int32(String(decoding: digits, as: UTF8.self)), index < maxPartitions
    else { return (log, 0) }
    return (String(decoding: log.utf8[..<mark], as: UTF8.self), index)
  }
}
