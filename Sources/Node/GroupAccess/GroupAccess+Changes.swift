import ClusterProtocol
import LogState
import CommitLog
import LogAPI
package import LogGroup
import Raft

extension GroupAccess {
  /// Changes any log. The default log is stored differently, and has commands of its own. It cannot be closed or deleted.
  /// - Parameter name: a valid name.
  package func change(_ name: String, _ action: LogRequest.Action, by rights: CallRights) async
    -> CommandOutcome
  {
    guard LogName.isDefault(name) else {
      var change = LogRequest(name, action, by: rights.subject)
      if case .truncate(let offset) = action, !logs.groups.isEmpty, let named = logs.named[name] {
        change.deletedEnd = (named.id, log.engine.deletedEnd(before: offset, of: named))
      }
      if case .delete = action, case let table = logs.named, let first = table[name] {
        for named in table.partitions(of: first) {
          change.lastKept[named.id] = log.engine.lastKept(of: named)
          // Each may read from the disk, and other requests need this thread.
          if !named.removed.isEmpty { await Task.yield() }
        }
      }
      return await request(.changeLog(change), by: rights)
    }
    switch action {
    case .create(_, let ifNotExists): return ifNotExists ? .done : .refused(.log(.exists(name)))
    case .update(let settings): return await request(.changeRetention(settings), by: rights)
    case .truncate(let offset):
      // Only a leader that has committed an entry knows where the log ends.
      let knowsEnd = isLeader && status.isReady
      guard offset <= available.upperBound else {
        guard knowsEnd else { return .refused(.raft(.notLeader(nil))) }
        return .refused(.log(.beyondEnd(offset: offset, offsets: available)))
      }
      let outcome = await truncate(before: offset, by: rights)
      // Waits until the segments before the new start are deleted. If the call was cancelled, nobody needs this wait:
      // retention deletes them anyway.
      guard failure(of: outcome) == nil, !Task.isCancelled, let error = await applyLogStart() else {
        return outcome
      }
      return .refused(.disk(error))
    case .close, .delete: preconditionFailure("the default log is permanent")
    }
  }
}
