import AccessControl
import AccessGate
import ClusterProtocol
import KafkaWire
import LogAPI
import LogOperations
import LogState
import UserOperations

/// What all requests about users and ACLs have in common.
extension KafkaCall {
  /// Memory for an item of a request, and its answer with a message.
  private static var itemBytes: Int { 1 << 10 }

  var users: UserOperations {
    UserOperations(on: loop.core, loop.configuration.gate, by: forwardingRequester)
  }

  /// Authorizes the call, and passes `done` the current users and rules. Otherwise responds.
  /// - Parameter action: suffices, as does `access`.
  func readAccess(
    needs action: Action, items: (count: Int, limit: Int) = (0, 0),
    or failure: @escaping @Sendable (TopicError) -> Response,
    then done: @escaping (Principals) -> Void
  ) {
    func refuse(_ error: TopicError) { respond(inBackground: { failure(error) }) }
    guard reserve(items.count * Self.itemBytes) else {
      return closeConnection("no memory for a request with \(items.count) users or ACLs")
    }
    guard
      permits(Action.access.rawValue, on: LogName.default)
        || authorize(action.rawValue, on: LogName.default)
    else {
      return refuse(
        TopicError(.clusterAuthorizationFailed, "this needs the action \(action.rawValue)"))
    }
    guard items.count <= items.limit else {
      return refuse(
        TopicError(
          .policyViolation, "\(api.name) takes up to \(items.limit) items, not \(items.count)"))
    }
    attempt { [users] () throws(OperationError) in
      try await users.current()
    } then: { [gate = loop.configuration.gate] result in
      switch result {
      case .success(let table):
        done(Principals(file: gate.currentRules.withStoredRules(of: nil), table: table))
      case .failure(let error): refuse(TopicError(error))
      }
    }
  }
}

extension UserOperations {
  /// Succeeds only if the changes are in force on all servers.
  func enforce(
    _ changes: [AccessChange] = [], granting granted: [AccessRule] = [],
    revoking revoked: [AccessRule] = []
  )
    async -> Result<Void, TopicError>
  {
    let lacking: [String]
    do throws(OperationError) {
      let edits = try [AccessChange](granting: granted, revoking: revoked)
      lacking = try await change(changes + edits).unconfirmed
    } catch {
      return .failure(TopicError(error))
    }
    guard !lacking.isEmpty else { return .success(()) }
    // Kafka has no code for this. Clients do not retry this one, nor take it for a refusal.
    return .failure(
      TopicError(
        .unknownServerError,
        "the change is stored, but may not be in force yet on \(lacking.joined(separator: ", ")), which did not confirm it"
      ))
  }
}
