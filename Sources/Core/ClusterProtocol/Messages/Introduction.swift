package import Protobuf

/// A server's description of itself, sent to other servers during bootstrap.
package struct Introduction: ProtobufMessage, Equatable {
  package var sender: Member?
  /// The proposal that the server has accepted. If it is already in a cluster, only the ids of the cluster and its log.
  package var initialCluster: InitialCluster?
  /// Whether the server is already a member of the cluster in `initialCluster`.
  package var isFormed = false
  /// Earlier data folder ids of the sender, which must not accept another proposal. Each is the only member listed in
  /// an `InitialCluster`. Its cluster id is that of the proposal accepted with the earlier id, or random if none was.
  package var former: [InitialCluster] = []
  /// Whether the server only joins an existing cluster. Such a server is never an initial member.
  package var onlyJoins = false
  /// Members of the server's cluster, the leader first; empty if the server knows no leader.
  package var members: [Member] = []
  /// The highest feature level (set of features) that the server's version supports.
  package var featureLevel: UInt32 = 0

  package init() {}

  package init(
    _ own: Member, initialCluster: InitialCluster? = nil, isFormed: Bool = false,
    former: [InitialCluster] = [],
    onlyJoins: Bool = false, featureLevel: UInt32 = 0
  ) {
    sender = own
    self.initialCluster = initialCluster
    self.isFormed = isFormed
    self.former = former
    self.onlyJoins = onlyJoins
    self.featureLevel = featureLevel
  }

  package static let descriptorName = "raft.v1.Introduction"
  package static let fields = [
    FieldDescription(1, "sender", .message, of: "raft.v1.Member"),
    FieldDescription(2, "founding", .message, of: "raft.v1.Founding"),
    FieldDescription(3, "is_formed", .bool),
    FieldDescription(4, "former", .message, of: "raft.v1.Founding", repeated: true),
    FieldDescription(5, "only_joins", .bool),
    FieldDescription(6, "members", .message, of: "raft.v1.Member", repeated: true),
    FieldDescription(7, "feature_level", .uint32),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): try reader.message(into: &sender)
      case .length(2): try reader.message(into: &initialCluster)
      case .varint(3): isFormed = try reader.bool()
      case .length(4): try reader.message(appendingTo: &former)
      case .varint(5): onlyJoins = try reader.bool()
      case .length(6): try reader.message(appendingTo: &members)
      case .varint(7): featureLevel = try reader.uint32()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.message(1, sender)
    writer.message(2, initialCluster)
    writer.bool(3, isFormed)
    writer.messages(4, former)
    writer.bool(5, onlyJoins)
    writer.messages(6, members)
    writer.varint(7, featureLevel)
  }
}

/// A proposal for a new cluster: its ids and its initial members.
package struct InitialCluster: ProtobufMessage, Equatable {
  /// Id of the proposed cluster, formatted as a UUID.
  package var clusterID = ""
  /// Id of the cluster's default log, formatted as a UUID.
  package var logID = ""
  /// Time of the proposal, in nanoseconds since 1970.
  package var time: UInt64 = 0
  package var members: [Member] = []
  /// Initial feature level of the cluster: the highest that all initial members support.
  package var featureLevel: UInt32 = 0

  package init() {}

  package init(
    clusterID: String, logID: String, time: UInt64 = 0, members: [Member] = [],
    featureLevel: UInt32 = 0
  ) {
    self.featureLevel = featureLevel
    self.clusterID = clusterID
    self.logID = logID
    self.time = time
    self.members = members
  }

  package static let descriptorName = "raft.v1.Founding"
  package static let fields = [
    FieldDescription(1, "cluster_id", .string), FieldDescription(2, "log_id", .string),
    FieldDescription(3, "time", .fixed64),
    FieldDescription(4, "members", .message, of: "raft.v1.Member", repeated: true),
    FieldDescription(5, "feature_level", .uint32),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): clusterID = try reader.string(field: 1)
      case .length(2): logID = try reader.string(field: 2)
      case .fixed64(3): time = try reader.fixed64()
      case .length(4): try reader.message(appendingTo: &members)
      case .varint(5): featureLevel = try reader.uint32()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, clusterID)
    writer.string(2, logID)
    writer.fixed64(3, time)
    writer.messages(4, members)
    writer.varint(5, featureLevel)
  }
}
