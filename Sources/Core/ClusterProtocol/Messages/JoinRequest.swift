package import Protobuf

/// A server's request to the leader about its own membership. Without flags: to update its address.
package struct JoinRequest: ProtobufMessage {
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
  package static let fields = [
    FieldDescription(1, "server", .message, of: "raft.v1.Member"),
    FieldDescription(2, "is_new", .bool), FieldDescription(3, "leaves", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): try reader.message(into: &server)
      case .varint(2): isNew = try reader.bool()
      case .varint(3): leaves = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.message(1, server)
    writer.bool(2, isNew)
    writer.bool(3, leaves)
  }
}

package struct JoinResponse: ProtobufMessage {
  package init() {}

  package static let descriptorName = "raft.v1.JoinResponse"
  package static let fields: [FieldDescription] = []

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() { try reader.skip(tag) }
  }

  package func write(to writer: inout WireWriter) {}
}
