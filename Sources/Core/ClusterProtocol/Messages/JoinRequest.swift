package import Protobuf

/// A server's request to the leader about its own membership. Without flags: to update its address.
package struct JoinRequest: TableDrivenMessage {
  package var server: Member?
  /// Whether to add the server if it is not a member. False for one that was removed.
  package var isNew = false
  /// Whether to remove the server.
  package var leaves = false

  package init() {}

  package init(_ server: Member, isNew: Bool = false, leaves: Bool = false) {
    self.server = server
    self.isNew = isNew
    self.leaves = leaves
  }

  package static let descriptorName = "raft.v1.JoinRequest"
  package static let table: [TableField<Self>] = [
    .message(1, "server", \.server), .bool(2, "is_new", \.isNew), .bool(3, "leaves", \.leaves),
  ]
}

package struct JoinResponse: TableDrivenMessage {
  package init() {}

  package static let descriptorName = "raft.v1.JoinResponse"
  package static let table: [TableField<Self>] = []
}
