package import LogAPI
package import Protobuf
package import ReplicaAccess

/// One call of a method, whose caller has the rights that its row names.
package struct MethodCall: Sendable {
  package let core: LogServiceCore
  package let caller: Requester
  /// Checks those rights again, as when a queued command starts.
  package let rights: CallRights
  /// Of the object. Empty for the cluster, and for several objects.
  package let name: String
  package let request: [UInt8]

  /// On a follower, throws the error after which the dispatcher forwards the call.
  package func requireLeader() throws(OperationError) {
    guard core.runner.isLeader else { throw OperationError(core.runner.changeRefusal) }
  }
}

/// A value that is made for one call, and whose functions are handlers.
package protocol MethodTarget: SendableMetatype {
  init(_ call: MethodCall) async throws(OperationError)
}

extension MethodCall: MethodTarget {
  package init(_ call: MethodCall) { self = call }
}

/// A request whose fields decide which rights it needs, or what the server logs of it.
package protocol DetailedRequest: ProtobufMessage {
  /// Those of the row's actions that allow this request; nil: all.
  var actions: [String]? { get }
  /// Another method whose effect it has. The rules must allow that, too.
  var impliedMethod: LogMethod? { get }
  /// The serialized request for the server's log; nil if it is no administrative change.
  var audited: [UInt8]? { get }
  /// What users call a field of it that is set, and that a leader of 2.0 would ignore.
  var newField: String? { get }
}

extension DetailedRequest {
  package var actions: [String]? { nil }
  package var impliedMethod: LogMethod? { nil }
  package var newField: String? { nil }
  package var audited: [UInt8]? { serialized() }
}
