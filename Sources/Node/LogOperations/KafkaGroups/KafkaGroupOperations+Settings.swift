package import ClusterProtocol
import CommitLog
import Coordinators
import ReplicaAccess
import LogAPI
package import LogState
import Protobuf

/// Changes of a group's settings. Clients send them to any server, so a follower forwards them.
extension KafkaGroupOperations {
  /// The method of the `ForwardedCall`. Its request is a `KafkaGroupChange` with the name and the edit.
  private static let configureMethod: String = "ConfigureKafkaGroup"

  /// Creates the group if it does not exist.
  package func configure(_ name: String, _ edit: KafkaGroupSettings, by caller: Requester)
    async throws(OperationError)
  {
    let rights: CallRights = try caller.require([], in: name)
    var request = KafkaGroupChange()
    (request.name, request.sessionMs, request.heartbeatMs) = (
      name, edit.sessionMs, edit.heartbeatMs
    )
    try await core.commands.anywhere(
      Self.configureMethod, request.serialized(),
      making: KafkaGroupRequest.Action.configure(edit).changes(of: name), by: caller, rights,
      here: { (caller: Requester) throws(OperationError) in
        try await configureHere(name, edit, by: caller)
      },
      decode: { _ in })
  }

  /// Runs a call that another server has forwarded for its client. Returns nil if it has another method.
  package func run(
    _ call: ForwardedCall,
    mayConfigure: @escaping @Sendable (_ subject: String, _ group: String) -> Bool
  ) async -> Result<[UInt8], OperationError>? {
    guard call.method == Self.configureMethod else { return nil }
    return await Result.of { () async throws(OperationError) -> [UInt8] in
      let request: KafkaGroupChange = try core.commands.decode(call.request)
      try GroupOperations.check(request.name, mayBeKafka: true)
      let caller = Requester(call.subject, at: nil, mayForward: false) { _, _ in
        mayConfigure(call.subject, request.name)
      }
      try await configure(request.name, KafkaGroupSettings(in: request), by: caller)
      return []
    }
  }

  private func configureHere(_ name: String, _ edit: KafkaGroupSettings, by caller: Requester)
    async throws(OperationError)
  {
    guard core.runner.isLeader else { throw OperationError(core.runner.changeRefusal) }
    switch try await run(.configure(edit), in: name, by: caller) {
    case .done: return
    case .failed(.tooMany(let limit)):
      throw OperationError(reason: .tooManyGroups, "the limit is \(limit)")
    case .failed(.nativeGroup):
      throw OperationError(
        reason: .groupMismatch, "a group of distlog's own clients has this name")
    default: throw .notReady
    }
  }
}
