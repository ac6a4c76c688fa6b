import ClusterProtocol
import CommitLog
import GroupCoordinator
package import LogOperations
import ReplicaAccess
import LogAPI
package import LogState
import Protobuf

/// Changes of a group's settings. Clients send them to any server, so a follower forwards them.
extension KafkaGroupOperations {
  /// The method of the `ForwardedCall`. Its request is a `KafkaGroupChange` with the name and the edit.
  fileprivate static let configureMethod: String = "ConfigureKafkaGroup"

  /// Creates the group if it does not exist.
  package func configure(_ name: String, _ edit: KafkaGroupSettings, by caller: Requester)
    async throws(OperationError)
  {
    let rights: CallRights = try caller.require([], in: name)
    var request = KafkaGroupChange()
    (request.name, request.sessionMs, request.heartbeatMs) = (
      name, edit.sessionMs, edit.heartbeatMs
    )
    try await core.dispatcher.anywhere(
      Self.configureMethod, request.serialized(),
      making: KafkaGroupRequest.Action.configure(edit).changes(of: name), by: caller, rights,
      here: { (caller: Requester) throws(OperationError) in
        try await configureHere(name, edit, by: caller)
      },
      decode: { _ in })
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

extension MethodRouter {
  mutating func addKafkaGroups(
    mayConfigure: @escaping @Sendable (_ subject: String, _ group: String) -> Bool
  ) {
    add(forwarded: KafkaGroupOperations.configureMethod) {
      bytes, client, core async throws(OperationError) in
      let request = try KafkaGroupChange(request: bytes)
      try RequestName.check(group: request.name, mayBeKafka: true)
      let caller = Requester(client.subject, at: nil, mayForward: false) { _, _ in
        mayConfigure(client.subject, request.name)
      }
      try await core.kafkaGroups.configure(
        request.name, KafkaGroupSettings(in: request), by: caller)
      return []
    }
  }
}
