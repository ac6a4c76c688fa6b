import ClusterProtocol
import Replication
import LogState
import Raft
import SimulatedDisk
import UserCoordinator

/// Administrators that race to create, rotate and delete a few users, and to change their rules.
extension Simulation {
  mutating func changeUsers(isSecond: Bool) {
    if !isSecond {
      queue.add(.users(isSecond: false), at: now + 200_000_000 + workload.random.below(600_000_000))
      if workload.random.oneIn(2) {
        queue.add(.users(isSecond: true), at: now + workload.random.below(2_000_000))
      }
      checkUsersInForce()
    }
    let node: Int? = workload.random.oneIn(8) ? workload.random.below(nodes.count) : leader
    guard let node, let replica = nodes[node].replica, nodes[node].pausedUntil <= now else {
      return
    }
    var request = AccessChanges()
    request.changes = [nextAccessChange()]
    let id: UInt64 = workload.newOperation(.users(request.changes))
    clock.set(now)
    submit(.coordinated(request), id: id, to: replica)
    endTurn(node)
  }

  private mutating func nextAccessChange() -> AccessChange {
    let kinds: [AccessChange.Kind] = [.create, .create, .rotate, .delete, .edit, .edit, .edit]
    var change = AccessChange(
      kinds[workload.random.below(kinds.count)], of: workload.random.oneIn(2) ? "user:a" : "user:b")
    switch change.kind {
    case .create, .rotate:
      var verifier = PasswordVerifier()
      verifier.storedKey = Array("\(workload.lastOperation)".utf8)
      (change.verifiers, change.keepOldSeconds) = ([verifier], workload.random.oneIn(2) ? 60 : 0)
    case .edit:
      let rule = StoredRule(
        object: workload.random.oneIn(2) ? "x" : "y*", action: "read",
        denies: workload.random.oneIn(4))
      if workload.random.oneIn(3) { change.revoked = [rule] } else { change.granted = [rule] }
    case .delete: break
    }
    return change
  }

  /// An acknowledged change is committed, as the revision that its answer names.
  mutating func changedUsers(_ changes: [AccessChange], _ outcome: CommandOutcome) {
    guard case .changed(let revision, _, _)? = outcome.answer(as: AccessOutcome.self) else {
      return
    }
    let users: ReplayedUsers = oracle.state(at: oracle.lastCommitted).users
    verdict.count("changes of users")
    if let fault = users.fault { return oracle.fail("users: \(fault)") }
    if revision > users.revision || users.history[Int(revision) - 1] != changes {
      oracle.fail("users: the acknowledged revision \(revision) is not committed")
    }
  }

  /// What a server gives its ports is committed, and not older than what it has applied. A full follower is ahead of that.
  private mutating func checkUsersInForce() {
    let users: ReplayedUsers = oracle.state(at: oracle.lastCommitted).users
    for replica in nodes.compactMap(\.replica) {
      let table: AccessTable = replica.access
      if table.revision < replica.applied.access.revision
        || table.revision >= users.revision && !users.matches(table)
      {
        oracle.fail(
          "users: n\(number(replica.id) + 1) has a wrong revision \(table.revision) in force")
      }
    }
  }
}
