/// Partitioned logs. Invariant: the logs "name", "name@1" ... "name@N-1" exist together, with the same settings, which have N.
extension LogTable {
  /// How the names of a topic's partitions after the first begin.
  package static func partitionPrefix(of topic: String) -> String { topic + "@" }

  /// The topic of a partition after the first; nil for any other name.
  package static func topic(ofPartition name: String) -> String? {
    name.utf8.firstIndex(of: UInt8(ascii: "@")).map {
      String(decoding: name.utf8[..<$0], as: UTF8.self)
    }
  }

  package static func name(ofPartition index: UInt32, of topic: String) -> String {
    index == 0 ? topic : partitionPrefix(of: topic) + String(index)
  }

  /// All partitions of a log's topic, by number. A plain log is its only partition.
  package func partitions(of log: NamedLog) -> [NamedLog] {
    guard log.partitions > 1 else { return [log] }
    let topic = Self.topic(ofPartition: log.name) ?? log.name
    return (0..<log.partitions).compactMap { self[Self.name(ofPartition: $0, of: topic)] }
  }

  /// Whether `name` is that of a partitioned log as a whole.
  package func isPartitioned(_ name: String) -> Bool {
    Self.topic(ofPartition: name) == nil && self[name]?.partitions ?? 0 > 0
  }
}
