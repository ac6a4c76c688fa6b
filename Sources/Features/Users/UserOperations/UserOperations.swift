import AccessControl
package import AccessGate
package import ClusterProtocol
import CommitLog
import ReplicaAccess
package import LogAPI
import Replication
package import LogOperations
package import LogState
import Passwords
import Protobuf
import UserCoordinator

/// Changes and reads the users and stored rules for one client of any port. Any server, any thread.
package struct UserOperations: Sendable {
  /// Has the leader run `AccessChanges`. Only servers can call it, so its verifiers and rules are valid.
  static let forwardedMethod: String = "/raft.v1.Raft/ChangeAccess"
  /// Of a serialized change.
  package static let maxBytes: Int = 512 << 10

  private let core: LogServiceCore
  let gate: AccessGate
  private let caller: Requester

  package init(on core: LogServiceCore, _ gate: AccessGate, by caller: Requester) {
    (self.core, self.gate, self.caller) = (core, gate, caller)
  }

  package static func subject(of name: String, field: String = "name") throws(OperationError)
    -> String
  {
    guard UserName.isValid(name) else {
      throw .invalid(field, "a user's name has \(UserName.rule)")
    }
    return UserName.prefix + name
  }

  private func rights() throws(OperationError) -> CallRights {
    try caller.require([(Action.access.rawValue, LogName.default)])
  }

  /// The table with all changes that were committed before the call. Needs `access` or `cluster.read`.
  package func current() async throws(OperationError) -> AccessTable {
    if !caller.permits(Action.access.rawValue, LogName.default) {
      _ = try caller.require([(Action.clusterRead.rawValue, LogName.default)])
    }
    // A linearizable read is quicker than `AccessKeeper.catchUp`, which is paced.
    try await core.runner.catchUp()
    guard let table = await core.runner.readState(\.access) else { throw .notReady }
    return table
  }

  /// Stores valid changes, all or none. Returns when they are in force on each server that confirms that in time.
  package func change(_ changes: [AccessChange]) async throws(OperationError)
    -> ChangeAccessResponse
  {
    let rights: CallRights = try rights()
    var request = AccessChanges()
    request.changes = changes
    let bytes: [UInt8] = request.serialized()
    guard bytes.count <= Self.maxBytes else {
      throw .invalid("rules", "one change may have up to \(Self.maxBytes >> 10) KiB: split it")
    }
    try RuleReview(gate).check(changes)
    return try await core.dispatcher.anywhere(
      Self.forwardedMethod, bytes, making: AdministrativeChange.all(in: changes), by: caller,
      rights
    ) { _ async throws(OperationError) in
      try await changeHere(request, rights)
    } decode: { (response: [UInt8]) throws(OperationError) in
      try ChangeAccessResponse(response: response)
    }
  }

  private func changeHere(_ request: AccessChanges, _ rights: CallRights)
    async throws(OperationError)
    -> ChangeAccessResponse
  {
    var request: AccessChanges = request
    request.secret = Secret.random()
    let outcome: CommandOutcome = await core.runner.request(.coordinated(request), by: rights)
    switch outcome.answer(as: AccessOutcome.self) {
    case .changed(let revision, let granted, let revoked)?:
      var response = ChangeAccessResponse()
      (response.granted, response.revoked) = (UInt32(granted), UInt32(revoked))
      response.unconfirmed =
        await gate.users.source?.servers(lacking: revision) ?? core.runner.members(nil).map(\.name)
      response.warnings = RuleReview(gate).warnings(after: request.changes)
      return response
    case .userExists(let subject)?:
      throw OperationError(reason: .userExists, "\(subject) exists already")
    case .userNotFound(let subject)?:
      throw OperationError(reason: .userNotFound, "\(subject) does not exist")
    case .tooMany(let what, let limit)?:
      let other: String = what == "users" ? "" : ", or use prefixes"
      throw OperationError(
        reason: .accessLimit, "there can be at most \(limit) \(what): delete some\(other)",
        metadata: [("limit", "\(limit)")])
    case nil:
      throw OperationError(core.runner.failure(of: outcome) ?? .noLeader)
    }
  }
}
