import LogAPI
import LogState

/// The logs that a consumer of several logs asks for: names, and prefixes that end in a star.
package struct LogSelection: Sendable {
  /// Maximum number of names and prefixes.
  private static let limit = 100

  package private(set) var names: Set<String> = []
  private(set) var prefixes: [String] = []
  /// Set if it is all partitions of one topic.
  private(set) var topic: String?

  package init(topic name: String) throws(OperationError) {
    let topic = try LogName.wholeTopic(name)
    (self.topic, names, prefixes) = (topic, [topic], [LogTable.partitionPrefix(of: topic)])
  }

  /// For a read. A topic's plain name means all its partitions, also later ones. It may also name up to 1,000 single ones.
  package init(reading patterns: [String]) throws(OperationError) {
    let most = Self.limit + Int(LogName.maxPartitions)
    guard patterns.count <= most else {
      throw .invalid("logs", "more than \(most) names: use a prefix such as orders@*")
    }
    let partitions = patterns.map { LogName.isValid($0) ? nil : TopicPartition($0) }
    try self.init(zip(patterns, partitions).compactMap { $1 == nil ? $0 : nil })
    prefixes += names.sorted().filter { !LogName.isPermanent($0) }.map(LogTable.partitionPrefix)
    names.formUnion(partitions.compactMap { $0?.logName })
  }

  package init(_ patterns: [String]) throws(OperationError) {
    guard patterns.count <= Self.limit else {
      throw .invalid("logs", "more than \(Self.limit) names: use a prefix such as orders-*")
    }
    for pattern in patterns {
      if pattern.utf8.last == UInt8(ascii: "*"),
        case let prefix = String(Substring(pattern.utf8.dropLast())),
        LogName.isLogPrefix(prefix)
      {
        prefixes.append(prefix)
      } else if LogName.isLog(pattern) {
        names.insert(pattern)
      } else if let first = TopicPartition(pattern) {
        throw .invalid(
          "logs", "a group cannot read partition 0 alone: \"\(first.topic)\" means all partitions")
      } else {
        throw .invalid("logs", "a log name has \(LogName.rule); a prefix ends in *")
      }
    }
  }

  /// Whether it has the full name of a log that can be deleted and created again.
  var hasExactName: Bool { names.contains { !LogName.isPermanent($0) } }

  /// The ids of the logs that it has by their full names.
  func ids(in logs: LogTable) -> [UInt64] { names.compactMap { logs[$0]?.id } }

  /// Whether its logs can get no further records. Partitions are closed together.
  func areAllClosed(in logs: LogTable) -> Bool {
    prefixes.allSatisfy { $0.hasSuffix("@") && names.contains(String($0.dropLast())) }
      && names.allSatisfy { logs[$0]?.isClosed == true }
  }

  func contains(_ name: String) -> Bool {
    prefixes.contains { name.hasPrefix($0) } || names.contains(name)
  }
}
