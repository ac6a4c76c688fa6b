import ClusterProtocol
import CommitLog
import ReplicaAccess
import LogAPI
import Replication
import LogState

/// The cursors of one name in all partitions of a topic, according to this server's committed state.
struct TopicCursor: Sendable {
  private let name: String
  private let topic: String
  /// Empty if there is no such topic.
  let partitions: [(log: LogHandle, cursor: CursorState?)]
  /// By the id of a partition: where the consumer stands, if it has begun there.
  private(set) var offsets: [UInt64: UInt64] = [:]

  /// Nil if the server is stopping.
  init?(_ name: String, of topic: String, _ core: LogServiceCore) async {
    guard let table = await core.runner.kafkaGroups()?.cursors else { return nil }
    let logs: LogTable = core.runner.logs.named
    let ids: [UInt64] = logs.ids(ofTopic: topic)
    (self.name, self.topic) = (name, topic)
    partitions = ids.map { (LogHandle(logs[id: $0], in: core.runner), table[name, of: $0]) }
    let named: [NamedLog] = ids.compactMap { logs[id: $0] }
    let found: [UInt64?] =
      named.isEmpty ? partitions.map(\.cursor?.nextOffset) : table.offsets(of: name, in: named)
    for (id, offset) in zip(ids, found) { offsets[id] = offset }
  }

  /// Sees all that was acknowledged before the call.
  static func newest(_ name: String, of log: String, _ core: LogServiceCore)
    async throws(OperationError) -> TopicCursor
  {
    let topic: String = try LogName.wholeTopic(log)
    try await core.runner.catchUp()
    guard let cursor = await TopicCursor(name, of: topic, core) else { throw .stopping }
    guard !cursor.partitions.isEmpty else { throw .noSuchLog(topic) }
    return cursor
  }

  /// Throws if no partition has the cursor.
  func info() throws(OperationError) -> CursorInfo {
    let all: [CursorState] = partitions.compactMap(\.cursor)
    guard let newest = all.max(by: { $0.revision < $1.revision }) else { throw .noSuchCursor(name) }
    var sum: CursorInfo = CursorInfo()
    (sum.log, sum.name, sum.logID) = (topic, name, partitions[0].log.id)
    (sum.revision, sum.metadata) = (newest.revision, newest.metadata)
    (sum.updatedUnixNano, sum.partitions) = (newest.updated, UInt32(partitions.count))
    for (log, cursor) in partitions {
      var state: CursorState = cursor ?? CursorState()
      (state.name, state.log) = (name, log.id)
      state.nextOffset = offsets[log.id] ?? log.offsets.lowerBound
      let one: CursorInfo = CursorInfo(state, of: log)
      sum.nextOffset += min(one.nextOffset, .max - sum.nextOffset)
      sum.lag &+= one.lag
      sum.lost &+= one.lost
      sum.partitionCursors.append(one)
    }
    return sum
  }

  /// For each partition, the offset that the position of a read means.
  func offsets(at token: [UInt8], _ core: LogServiceCore, for subject: String)
    async throws(OperationError) -> [UInt64]
  {
    let position: OrderPosition = try OrderPosition(token, core.runner.identity, topic: topic)
    let logs: CommittedLogs = core.runner.logs
    let history: UInt64 = logs.histories.id(ofEntry: position.lastSeen)
    guard position.lastSeen <= logs.index,
      !Histories.isAbandoned(OrderPosition.history(in: token), own: history, isReached: true)
    else { throw .foreignPosition }
    let ids: [UInt64] = partitions.map(\.log.id)
    guard logs.named.name(of: ids[0]) != nil else { throw .logDeleted(topic) }
    let result: Result<[UInt64], CommitLogError> = await core.coldReads.run(for: subject) {
      attempt in
      Result { () throws(CommitLogError) in
        try OrderReader(core.runner.log.engine, reach: attempt.reach)
          .offsets(of: ids, at: position, core.runner.readable(logs))
      }
    }
    let offsets: [UInt64] = try result.mapError { core.failure(of: $0) }.get()
    guard position.index <= position.excusedThrough else { return offsets }
    // The position has no room for all starts. The consumer knows of those that have not moved since its last report.
    let unknown: Set<UInt64> = Set(
      logs.deletions.logs(trimmedAfter: position.reportedAsOf) + position.starts.map(\.log))
    return zip(partitions, offsets).map {
      unknown.contains($0.log.id) ? $1 : max($1, $0.log.offsets.lowerBound)
    }
  }
}
