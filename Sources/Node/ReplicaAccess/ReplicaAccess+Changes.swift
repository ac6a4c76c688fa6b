import LogAPI
package import Replication
import Raft

extension ReplicaAccess {
  /// Changes any log. The default log is stored differently, and has commands of its own. It cannot be closed or deleted.
  /// - Parameter change: has a valid name.
  package func change(_ change: LogRequest, by rights: CallRights) async -> CommandOutcome {
    let name: String = change.name
    guard LogName.isDefault(name) else { return await request(.changeLog(change), by: rights) }
    switch change.action {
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
