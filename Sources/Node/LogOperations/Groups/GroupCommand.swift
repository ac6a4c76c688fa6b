package import LogAPI
package import Protobuf

/// A request about one consumer group that only the leader can answer. `GroupOperations` runs it from any server.
package protocol GroupCommand: Sendable {
  associatedtype Response: ProtobufMessage

  static var method: GroupMethod { get }
  var group: String { get }

  func serialized() -> [UInt8]
  func run(_ changes: GroupChanges) async throws(OperationError) -> Response
}

extension JoinGroupRequest: GroupCommand {
  package static var method: GroupMethod { .join }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> GroupAssignment {
    try await changes.join(self)
  }
}

extension HeartbeatGroupRequest: GroupCommand {
  package static var method: GroupMethod { .heartbeat }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> GroupAssignment {
    try await changes.heartbeat(self)
  }
}

extension SerializedCommit: GroupCommand {
  package static var method: GroupMethod { .commit }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> GroupAssignment {
    try await changes.commit(self)
  }
}

extension LeaveGroupRequest: GroupCommand {
  package static var method: GroupMethod { .leave }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> LeaveGroupResponse {
    try await changes.leave(self)
  }
}

extension CreateGroupRequest: GroupCommand {
  package static var method: GroupMethod { .create }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> GroupInfo {
    try await changes.create(self)
  }
}

extension ResetGroupRequest: GroupCommand {
  package static var method: GroupMethod { .reset }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> GroupInfo {
    try await changes.reset(self)
  }
}

extension SkipGroupRecordRequest: GroupCommand {
  package static var method: GroupMethod { .skip }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> GroupInfo {
    try await changes.skip(self)
  }
}

extension DeleteGroupRequest: GroupCommand {
  package static var method: GroupMethod { .delete }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> DeleteGroupResponse {
    try await changes.delete()
  }
}

extension UpdateGroupRequest: GroupCommand {
  package static var method: GroupMethod { .update }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> GroupInfo {
    try await changes.update(self)
  }
}

extension RedriveGroupRequest: GroupCommand {
  package static var method: GroupMethod { .redrive }

  package func run(_ changes: GroupChanges) async throws(OperationError) -> RedriveGroupResponse {
    try await changes.redrive(self)
  }
}
