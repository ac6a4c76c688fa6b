package import ReplicaAccess
package import LogAPI
import Replication

/// The client that asks for an operation.
package struct Requester: Sendable {
  package typealias Right = (action: String, object: String)

  package let subject: String
  /// The client's `address:port`; nil if its changes are reported elsewhere, as by the server that has forwarded the call.
  var peer: String?
  package let mayForward: Bool
  package let permits: @Sendable (_ action: String, _ object: String?) -> Bool
  package let rules: SubjectRules?

  /// `permits` asks the current access rules, on any thread.
  /// - Parameters:
  ///   - mayForward: false for clients that find the leader themselves.
  ///   - permits: whether the client may perform an action on a log or group; nil: on any one.
  ///   - rules: without them, `permits` is asked about each log of a group's source, and dead letters go only to a log
  ///     that this client has named.
  package init(
    _ subject: String, at peer: String? = "", mayForward: Bool = true,
    permits: @escaping @Sendable (_ action: String, _ object: String?) -> Bool,
    rules: SubjectRules? = nil
  ) {
    self.subject = subject
    self.peer = peer
    self.mayForward = mayForward
    self.permits = permits
    self.rules = rules
  }

  package func mayCall(_ method: LogMethod, on log: String?) -> Bool {
    method.actions.isEmpty || method.actions.contains { permits($0, log) }
  }

  /// The rules must allow one of the method's actions. Does not check that yet.
  /// - Parameters:
  ///   - object: nil for any one.
  ///   - actions: those of them that count, if not all.
  package func rights(_ method: LogMethod, on object: String?, only actions: [String]? = nil)
    -> CallRights
  {
    CallRights(subject: subject) { [subject, permits, actions = actions ?? method.actions] in
      actions.isEmpty || actions.contains { permits($0, object) }
        ? nil : .denied(subject: subject, action: actions[0], object: object ?? "*")
    }
  }

  /// Checks rights now. The result checks them again when a queued command starts.
  @discardableResult
  package func require(_ needed: [Right], in group: String) throws(OperationError) -> CallRights {
    let all: [Right] = [("group", group)] + needed
    return try require(all)
  }

  package func require(_ all: [Right]) throws(OperationError) -> CallRights {
    let rights = CallRights(subject: subject) {
      all.first { !permits($0.action, $0.object) }
        .map { .denied(subject: subject, action: $0.action, object: $0.object) }
    }
    try rights.check()
    return rights
  }
}

extension CallRights {
  package func check() throws(OperationError) {
    if let refusal = refusal() { throw OperationError(.caller(refusal)) }
  }
}
