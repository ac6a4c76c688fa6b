import ClusterProtocol
import Expressions
import GroupCoordinator
import LogState

/// The topics whose names match a regular expression, whatever the client's rights. An update looks only at new logs.
struct TopicMatches: Sendable {
  let pattern: String
  /// Of their first partitions.
  private var ids: [UInt64] = []
  /// The highest id of a log at the last update.
  private var lastID: UInt64?

  init(_ pattern: String) { self.pattern = pattern }

  var bytes: Int { pattern.utf8.count + ids.count * MemoryLayout<UInt64>.size }

  /// Returns their names.
  mutating func update(_ logs: LogTable) throws(RegularExpression.Failure) -> [String] {
    if lastID != logs.lastID {
      var new: [LogLabel]
      if let lastID, lastID < logs.lastID, logs.lastID - lastID <= logs.count {
        new = (lastID + 1...logs.lastID).compactMap(logs.label)
      } else {
        ids = []
        new = [.default] + logs.all.map(LogLabel.init)
      }
      new.removeAll { $0.belongsToQueue || LogTable.topic(ofPartition: $0.name) != nil }
      ids += try RegularExpression(pattern).filter(new, by: \.name).map(\.id)
      lastID = logs.lastID
    }
    let found: [(id: UInt64, name: String)] = ids.compactMap { id in
      logs.partition(id).map { (id, $0.topic) }
    }
    ids = found.map(\.id)
    return found.map(\.name)
  }
}

/// Keeps the matches of a connection's last heartbeat, if the memory budget has room for them.
final class KeptMatches: KafkaConnectionState {
  private var last: TopicMatches?

  subscript(pattern: String) -> TopicMatches {
    last.flatMap { $0.pattern.utf8.elementsEqual(pattern.utf8) ? $0 : nil } ?? TopicMatches(pattern)
  }

  func keep(_ matches: TopicMatches, in memory: ConnectionMemory) {
    memory.count(-(last?.bytes ?? 0))
    last = memory.reserve(matches.bytes) ? matches : nil
  }

  func closed() { last = nil }
}
