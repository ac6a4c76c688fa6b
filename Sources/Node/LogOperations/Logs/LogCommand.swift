package import ReplicaAccess
package import LogAPI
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
