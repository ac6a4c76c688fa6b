import ClusterProtocol
import CommitLog
import GroupAccess
import LogAPI
import LogGroup
import LogState
import Raft

// The commands that change a cursor in all partitions of a topic. Each partition's change stands alone: after a failure some
// may have been made, and a repeat makes the rest.

extension CommitCursorRequest {
  func commitPosition(on core: LogServiceCore, by rights: CallRights) async throws(OperationError)
    -> CursorInfo
  {
    let excluded: [(field: String, isSet: Bool)] = [
      ("next_offset", nextOffset != 0 && nextOffset != .max),
      ("expected_revision", expectedRevision != nil),
      ("history", history != nil),
    ]
    for (field, isSet) in excluded where isSet {
      throw .invalid(field, "cannot be combined with `position`")
    }
    let current: TopicCursor = try await core.cursorToChange(name, of: log)
    let offsets: [UInt64] = try await current.offsets(at: position, core, for: rights.subject)
    var changes: [CursorChange] = []
    for ((log, old), wanted) in zip(current.partitions, offsets) {
      let offset: UInt64 = allowRewind ? wanted : max(wanted, old?.nextOffset ?? 0)
      guard offset != old?.nextOffset else { continue }
      changes.append(change(of: log, to: offset, by: rights))
    }
    // The newest cursor has the metadata and the time of the whole.
    if changes.isEmpty, let (log, old) = current.partitions.first, let old {
      changes = [change(of: log, to: old.nextOffset, by: rights)]
    }
    try await core.change(all: changes, mayRepeat: isIdempotent, by: rights)
    guard let changed = await TopicCursor(name, of: LogName.meant(by: log), core) else {
      throw .stopping
    }
    return try changed.info()
  }

  private func change(of log: LogHandle, to offset: UInt64, by rights: CallRights) -> CursorChange {
    var change: CursorChange = CursorChange(name: name, nextOffset: offset)
    (change.log, change.subject) = (LogName.stored(log.name), rights.subject)
    (change.allowsRewind, change.metadata) = (allowRewind, metadata)
    return change
  }
}

extension DeleteCursorRequest {
  func deleteInAllPartitions(on core: LogServiceCore, by rights: CallRights)
    async throws(OperationError)
  {
    let current: TopicCursor = try await core.cursorToChange(name, of: log)
    let changes: [CursorChange] = current.partitions.filter { $0.cursor != nil }.map {
      var change: CursorChange = CursorChange(name: name)
      change.log = LogName.stored($0.log.name)
      return change
    }
    guard !changes.isEmpty else { throw .noSuchCursor(name) }
    try await core.change(all: changes, mayRepeat: false, by: rights)
  }
}

extension LogServiceCore {
  /// Followers check the level, too: a leader of an earlier version would change partition 0.
  fileprivate func cursorToChange(_ name: String, of log: String) async throws(OperationError)
    -> TopicCursor
  {
    try await requireLevel(FeatureLevel.topics, for: "cursors of whole topics")
    guard runner.isLeader else { throw OperationError(runner.changeRefusal) }
    return try await TopicCursor.newest(name, of: log, self)
  }

  /// Submits the changes together, so that they share entries.
  fileprivate func change(all changes: [CursorChange], mayRepeat: Bool, by rights: CallRights)
    async throws(OperationError)
  {
    let failures: [OperationError] = await withTaskGroup(of: OperationError?.self) { tasks in
      for change in changes {
        tasks.addTask {
          switch await self.change(change, by: rights) {
          // Another commit has moved the cursor further meanwhile.
          case .cursor, .done, .refused(.cursor(.rewind)): nil
          case let outcome: self.failure(of: outcome, change.name, mayRepeat: mayRepeat)
          }
        }
      }
      var failures: [OperationError] = []
      for await case let failure? in tasks { failures.append(failure) }
      return failures
    }
    if let failure = failures.first { throw failure }
  }
}
