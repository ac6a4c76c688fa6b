import GroupAccess
import LogAPI
import LogGroup

/// The client that asks for an operation.
package struct Requester: Sendable {
  typealias Right = (action: String, object: String)

  let subject: String
  let mayForward: Bool
  let permits: @Sendable (_ action: String, _ object: String?) -> Bool
  let cursorDenials: (@Sendable () -> [String])?

  /// Both functions ask the current access rules, on any thread.
  /// - Parameters:
  ///   - mayForward: false for clients that find the leader themselves.
  ///   - permits: whether the client may perform an action on a log or group; nil: on any one.
  ///   - cursorDenials: the names, and prefixes with their stars, for which a rule denies the action `cursor`. Without it,
  ///     `permits` is asked about each log of a group's source.
  package init(
    _ subject: String, mayForward: Bool = true,
    permits: @escaping @Sendable (_ action: String, _ object: String?) -> Bool,
    cursorDenials: (@Sendable () -> [String])? = nil
  ) {
    self.subject = subject
    self.mayForward = mayForward
    self.permits = permits
    self.cursorDenials = cursorDenials
  }

  func mayCall(_ method: LogMethod, on log: String?) -> Bool {
    method.actions.isEmpty || method.actions.contains { permits($0, log) }
  }

  func rights(_ method: LogMethod, on log: String?) -> CallRights {
    let log = log.map(LogName.meant)
    return CallRights(subject: subject) {
      mayCall(method, on: log)
        ? nil
        : .denied(subject: subject, action: method.action ?? "", object: log ?? LogName.default)
    }
  }

  /// Checks rights now. The result checks them again when a queued command starts.
  @discardableResult
  func require(_ needed: [Right], in group: String) throws(OperationError) -> CallRights {
    let all: [Right] = [("group", group)] + needed
    let rights = CallRights(subject: subject) {
      all.first { !permits($0.action, $0.object) }
        .map { .denied(subject: subject, action: $0.action, object: $0.object) }
    }
    try rights.check()
    return rights
  }
}

extension CallRights {
  func check() throws(OperationError) {
    if let refusal = refusal() { throw OperationError(.caller(refusal)) }
  }
}
