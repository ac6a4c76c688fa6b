package import Protobuf

/// A Raft message of any kind, as sent between servers. Protos/raft.proto defines which fields each kind uses.
package struct PeerMessage: ProtobufMessage {
  package enum Kind: Int32, Sendable {
    case unspecified, preVote, preVoteResponse, vote, voteResponse, append, appendResponse,
      heartbeat
    case heartbeatResponse, timeoutNow, readIndex, readIndexResponse, snapshot, snapshotResponse
    case echo
  }

  /// Raw value of `Kind`. Later versions may send values that are not listed there.
  package var kind: Int32 = 0
  package var term: UInt64 = 0
  package var index: UInt64 = 0
  package var indexTerm: UInt64 = 0
  package var commit: UInt64 = 0
  package var session: UInt64 = 0
  package var number: UInt64 = 0
  package var isPositive = false
  /// The entries of an AppendEntries in the log's format on disk, or the bytes of a snapshot chunk.
  package var frames: [UInt8] = []
  package var asked: UInt64 = 0
  package var hasEnd = false
  package var isTransfer = false
  package var isSurveyed = false
  package var incarnation: UInt64 = 0
  package var ledTerm: UInt64 = 0
  /// In heartbeats the cluster's time, in vote and heartbeat responses the sender's clock, in nanoseconds since 1970. 0
  /// if unknown, and in all other messages.
  package var clock: UInt64 = 0
  /// Only in heartbeats: by how many nanoseconds the true time may be later.
  package var clockUncertainty: UInt64 = 0
  /// Only in heartbeat responses: the highest feature level (set of features) that the sender's version supports.
  package var featureLevel: UInt32 = 0
  /// Only in AppendEntries: the trace contexts of traced requests in the entries.
  package var traces: [String] = []
  /// Only in heartbeat responses: whether the sender lacks packed records.
  package var isIncomplete = false
  /// Only in vote and heartbeat responses: the sender's disk space, as in `SpaceReport`.
  package var recordRoom: UInt64 = 0
  package var commandRoom: UInt64 = 0
  package var spaceWindow: UInt64 = 0
  package var isExhausted = false
  package var isBlocked = false
  /// As in `AppendResponse`.
  package var waivesNotice: Bool = false
  /// Only in heartbeat responses: `Fitness.bits` of the sender.
  package var conditions: UInt32 = 0
  /// As in `SpaceReport`.
  package var retention: RetentionDefaults?

  package init() {}

  package static let descriptorName = "raft.v1.PeerMessage"
  package static let fields = [
    FieldDescription(1, "kind", .enum, of: "raft.v1.MessageKind"),
    FieldDescription(2, "term", .uint64), FieldDescription(3, "index", .uint64),
    FieldDescription(4, "index_term", .uint64), FieldDescription(5, "commit", .uint64),
    FieldDescription(6, "session", .uint64), FieldDescription(7, "number", .uint64),
    FieldDescription(8, "is_positive", .bool), FieldDescription(9, "frames", .bytes),
    FieldDescription(10, "asked", .uint64), FieldDescription(11, "has_end", .bool),
    FieldDescription(12, "is_transfer", .bool), FieldDescription(13, "is_surveyed", .bool),
    FieldDescription(14, "incarnation", .fixed64), FieldDescription(15, "led_term", .uint64),
    FieldDescription(16, "clock", .fixed64), FieldDescription(17, "feature_level", .uint32),
    FieldDescription(18, "traces", .string, repeated: true),
    FieldDescription(19, "is_incomplete", .bool),
    FieldDescription(23, "clock_uncertainty", .uint64),
    FieldDescription(24, "record_room", .uint64), FieldDescription(25, "command_room", .uint64),
    FieldDescription(26, "space_window", .uint64), FieldDescription(27, "is_exhausted", .bool),
    FieldDescription(29, "is_blocked", .bool),
    FieldDescription(30, "waives_notice", .bool), FieldDescription(31, "conditions", .uint32),
    FieldDescription(32, "retention", .message, of: "raft.v1.RetentionDefaults"),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    try merge(from: &reader) { $0.frames = [UInt8]($1) }
  }

  mutating func merge(
    from reader: inout WireReader, onFrames: (inout PeerMessage, UnsafeRawBufferPointer) -> Void
  ) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): kind = try reader.int32()
      case .varint(2): term = try reader.varint()
      case .varint(3): index = try reader.varint()
      case .varint(4): indexTerm = try reader.varint()
      case .varint(5): commit = try reader.varint()
      case .varint(6): session = try reader.varint()
      case .varint(7): number = try reader.varint()
      case .varint(8): isPositive = try reader.bool()
      case .length(9): onFrames(&self, try reader.content())
      case .varint(10): asked = try reader.varint()
      case .varint(11): hasEnd = try reader.bool()
      case .varint(12): isTransfer = try reader.bool()
      case .varint(13): isSurveyed = try reader.bool()
      case .fixed64(14): incarnation = try reader.fixed64()
      case .varint(15): ledTerm = try reader.varint()
      case .fixed64(16): clock = try reader.fixed64()
      case .varint(17): featureLevel = try reader.uint32()
      case .length(18): traces.append(try reader.string(field: 18))
      case .varint(19): isIncomplete = try reader.bool()
      case .varint(23): clockUncertainty = try reader.varint()
      case .varint(24): recordRoom = try reader.varint()
      case .varint(25): commandRoom = try reader.varint()
      case .varint(26): spaceWindow = try reader.varint()
      case .varint(27): isExhausted = try reader.bool()
      case .varint(29): isBlocked = try reader.bool()
      case .varint(30): waivesNotice = try reader.bool()
      case .varint(31): conditions = try reader.uint32()
      case .length(32): try reader.message(into: &retention)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.signed(1, kind)
    writer.varint(2, term)
    writer.varint(3, index)
    writer.varint(4, indexTerm)
    writer.varint(5, commit)
    writer.varint(6, session)
    writer.varint(7, number)
    writer.bool(8, isPositive)
    writer.bytes(9, frames)
    writer.varint(10, asked)
    writer.bool(11, hasEnd)
    writer.bool(12, isTransfer)
    writer.bool(13, isSurveyed)
    writer.fixed64(14, incarnation)
    writer.varint(15, ledTerm)
    writer.fixed64(16, clock)
    writer.varint(17, featureLevel)
    for trace in traces { writer.string(18, trace, always: true) }
    writer.bool(19, isIncomplete)
    writer.varint(23, clockUncertainty)
    writer.varint(24, recordRoom)
    writer.varint(25, commandRoom)
    writer.varint(26, spaceWindow)
    writer.bool(27, isExhausted)
    writer.bool(29, isBlocked)
    writer.bool(30, waivesNotice)
    writer.varint(31, conditions)
    writer.message(32, retention)
  }
}

/// The empty response at the end of a stream of `PeerMessage`s.
package struct DeliverResponse: TableDrivenMessage {
  package init() {}

  package static let descriptorName = "raft.v1.DeliverResponse"
  package static let table: [TableField<Self>] = []
}
