package import GroupAccess
package import LogAPI
import LogGroup
package import Protobuf

/// A request for a change that only the leader can make. `LogCommands` runs it from any server.
package protocol LogCommand: ProtobufMessage {
  associatedtype Response: ProtobufMessage

  /// Names the command in the access rules, and to the leader.
  static var method: LogMethod { get }
  /// The log for which the rules must allow the command; nil if one log, whichever, is enough.
  var object: String? { get }
  /// Another method whose effect the command has. The rules must allow that, too.
  var impliedMethod: LogMethod? { get }

  /// Runs the command on this server.
  func run(on core: LogServiceCore, by rights: CallRights) async throws(OperationError) -> Response
}

extension LogCommand {
  package var impliedMethod: LogMethod? { nil }
}

/// The client that asks for a command.
package struct Requester: Sendable {
  let subject: String
  let mayForward: Bool
  private let permits: @Sendable (LogMethod, _ log: String?) -> Bool

  /// - Parameters:
  ///   - mayForward: false for clients that find the leader themselves.
  ///   - permits: whether the current rules allow the client a method for a log; nil: for any one. Any thread.
  package init(
    _ subject: String, mayForward: Bool = true,
    permits: @escaping @Sendable (LogMethod, _ log: String?) -> Bool
  ) {
    self.subject = subject
    self.mayForward = mayForward
    self.permits = permits
  }

  func rights(_ method: LogMethod, on log: String?) -> CallRights {
    let log = log.map(LogName.meant)
    return CallRights(subject: subject) {
      permits(method, log)
        ? nil
        : .denied(subject: subject, action: method.action ?? "", object: log ?? LogName.default)
    }
  }
}

extension CallRights {
  func check() throws(OperationError) {
    if let refusal = refusal() { throw OperationError(.caller(refusal)) }
  }
}
