import LogAPI
import ReplicaAccess

/// A topic's plain name means all its partitions, and each has offsets of its own. So a request that uses one offset must name
/// a partition if there are several. The first is stored under the plain name, and clients call it "orders@0".
///
/// Writes are checked by the leader, in `EntryBuilder`. Kafka's requests always name a partition.
extension LogServiceCore {
  /// The log of a request that uses one offset, according to this server's committed state.
  /// - Parameter alternative: what the client can do instead of naming a partition.
  func partition(named name: String, field: String = "log", or alternative: String? = nil)
    throws(OperationError) -> LogHandle
  {
    let log: LogHandle = try log(named: name, field: field)
    if log.partitions > 1, LogName.isPlain(name) { throw log.partitionNeeded(or: alternative) }
    return log
  }

  /// The same check for a command. Any server runs it first, and the leader reports a missing log.
  package func requirePartition(named name: String, or alternative: String? = nil)
    async throws(OperationError)
  {
    guard LogName.isPlain(name), !LogName.isDefault(name) else { return }
    // This server may know an earlier log of the name, or have only just become the leader.
    guard partitionCount(of: name).map({ $0 > 1 }) ?? runner.isLeader else { return }
    _ = await runner.linearizableEnd()
    guard let log = try? log(named: name), log.partitions > 1 else { return }
    throw log.partitionNeeded(or: alternative)
  }

  /// `LogHandle.explicitName`; a deleted log keeps its name.
  package func explicitName(of name: String) -> String {
    (try? log(named: name).explicitName) ?? name
  }
}

extension LogHandle {
  /// The name by which a client can use its offsets.
  package var explicitName: String { LogName.explicit(name, among: partitions) }

  func partitionNeeded(or alternative: String?) -> OperationError {
    .reported(.partitionNeeded(name, among: partitions, or: alternative))
  }
}

extension ErrorReport {
  /// The alternative for reads and cursors.
  static let useWholeTopic: String = "use all with whole_topic (HTTP: partitions=all)"

  static func partitionNeeded(_ topic: String, among count: UInt32, or alternative: String?)
    -> ErrorReport
  {
    ErrorReport(
      reason: .partitionNeeded,
      "\"\(topic)\" has \(count) partitions: name one, from \(topic)@0 to \(topic)@\(count - 1)"
        + (alternative.map { ", or \($0)" } ?? ""),
      metadata: [("log", topic), ("partitions", "\(count)")])
  }
}
