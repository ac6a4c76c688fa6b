/// Names of partitions. Partition 0 of the topic "orders" is the log "orders"; the others are "orders@1" and so on.
extension LogName {
  package static let maxPartitions: Int32 = 1_000

  /// Whether a log can have this name: it is valid, or that of a partition after the first.
  package static func isLog(_ name: String) -> Bool {
    isValid(name) || TopicPartition(name)?.index ?? 0 > 0
  }

  /// Whether names that `isLog` accepts can begin with `text`.
  package static func isLogPrefix(_ text: String) -> Bool {
    isPrefix(text) || isLog(text) || isLog(text + "1")
  }

  /// The name of a partition's log; nil if there can be no such partition.
  package static func partition(_ index: Int32, of topic: String) -> String? {
    TopicPartition(topic: topic, index: index)?.logName
  }

  package static func topic(of log: String) -> String { split(log).topic }

  /// Any text that names no partition is partition 0 of itself.
  package static func split(_ log: String) -> (topic: String, partition: Int32) {
    guard log.utf8.contains(UInt8(ascii: "@")), let found = TopicPartition(log) else {
      return (log, 0)
    }
    return (found.topic, found.index)
  }

  /// Whether the name of a log lacks a partition's number.
  package static func isPlain(_ name: String) -> Bool { !name.utf8.contains(UInt8(ascii: "@")) }

  /// The name by which a client can use a log's offsets: "orders@0" for the first of several partitions.
  package static func explicit(_ log: String, among partitions: UInt32) -> String {
    partitions > 1 && isPlain(log) ? log + "@0" : log
  }

  /// The name that a log has in the cluster: "orders" for "orders@0". Any other text stays.
  package static func canonical(_ name: String) -> String {
    name.utf8.last == UInt8(ascii: "0") ? TopicPartition(name)?.logName ?? name : name
  }
}
