import ClusterProtocol
import CommitLog
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Raft

// The commands that change a cursor in all partitions of a topic. Each is one entry.

extension CommitCursorRequest {
  func commitPosition(on core: LogServiceCore, by rights: CallRights) async throws(OperationError)
    -> CursorInfo
  {
    let excluded: [(field: String, isSet: Bool)] = [
      ("next_offset", nextOffset != 0 && nextOffset != .max),
      ("history", history != nil),
    ]
    for (field, isSet) in excluded where isSet {
      throw .invalid(field, "cannot be combined with `position`")
    }
    let current: TopicCursor = try await core.cursorToChange(name, of: log)
    let offsets: [UInt64] = try await current.offsets(at: position, core, for: rights.subject)
    var change: CursorChange = CursorChange(name: name, nextOffset: offsets[0])
    (change.log, change.subject) = (LogName.stored(log), rights.subject)
    (change.allowsRewind, change.metadata) = (allowRewind, metadata)
    change.expectedRevision = expectedRevision
    change.topic = (current.partitions[0].log.id, offsets)
    let moved: Int = zip(current.partitions, offsets).filter { $0.0.cursor?.nextOffset != $0.1 }
      .count
    let outcome: CommandOutcome = await core.change(change, partitions: max(1, moved), by: rights)
    guard outcome == .done else { throw core.failure(of: outcome, name, mayRepeat: isIdempotent) }
    guard let changed = await TopicCursor(name, of: LogName.meant(by: log), core) else {
      throw .stopping
    }
    return try changed.info()
  }
}

extension DeleteCursorRequest {
  func deleteInAllPartitions(on core: LogServiceCore, by rights: CallRights)
    async throws(OperationError)
  {
    let current: TopicCursor = try await core.cursorToChange(name, of: log)
    var change: CursorChange = CursorChange(name: name)
    change.log = LogName.stored(log)
    change.topic = (current.partitions[0].log.id, [])
    let outcome: CommandOutcome = await core.change(
      change, partitions: current.partitions.count, by: rights)
    guard outcome == .done else { throw core.failure(of: outcome, name, mayRepeat: false) }
  }
}

extension LogServiceCore {
  fileprivate func cursorToChange(_ name: String, of log: String) async throws(OperationError)
    -> TopicCursor
  {
    guard runner.isLeader else { throw OperationError(runner.changeRefusal) }
    return try await TopicCursor.newest(name, of: log, self)
  }
}
