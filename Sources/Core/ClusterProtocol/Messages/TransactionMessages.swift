package import Protobuf

/// A change of one transactional id of Kafka's clients. In a checkpoint: the change that creates the id as it is.
///
/// An open transaction ends when status, producer or epoch change. It aborts unless the new status is `committed`.
package struct TransactionChange: ProtobufMessage, Equatable {
  package enum Status: UInt32, Sendable {
    case empty, open, committed, aborted
  }

  /// Escaped.
  package var id: String = ""
  package var forgets: Bool = false
  /// For whose limits the id counts. This and the next eight fields replace the stored ones.
  package var subject: String = ""
  package var producer: UInt64 = 0
  package var epoch: UInt32 = 0
  /// 0 if there is none.
  package var previousProducer: UInt64 = 0
  package var previousEpoch: UInt32 = 0
  package var timeoutMs: UInt32 = 0
  private var rawStatus: UInt32 = 0
  /// Also set by an operator's abort. No client has got `epoch` yet.
  package var hasTimedOut: Bool = false
  /// `CursorsEntry.idleTime` of the start while the transaction is open, and else of the last use.
  package var since: UInt64 = 0
  /// Log time of the entry that has opened the transaction; 0 unless it is open. Ignored in an entry.
  package var started: UInt64 = 0
  /// This and the next two fields are added to the open transaction.
  package var logs: [UInt64] = []
  package var groups: [String] = []
  /// Each replaces that of the same name and log.
  package var offsets: [CursorState] = []

  package init() {}

  package var status: Status {
    get { Status(rawValue: rawStatus) ?? .empty }
    set { rawStatus = newValue.rawValue }
  }

  package static let descriptorName: String = "raft.v1.TransactionChange"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "id", .string), FieldDescription(2, "forgets", .bool),
    FieldDescription(3, "subject", .string), FieldDescription(4, "producer", .uint64),
    FieldDescription(5, "epoch", .uint32), FieldDescription(6, "previous_producer", .uint64),
    FieldDescription(7, "previous_epoch", .uint32), FieldDescription(8, "timeout_ms", .uint32),
    FieldDescription(9, "status", .uint32), FieldDescription(10, "has_timed_out", .bool),
    FieldDescription(11, "since", .fixed64), FieldDescription(12, "started", .fixed64),
    FieldDescription(13, "logs", .uint64, repeated: true),
    FieldDescription(14, "groups", .string, repeated: true),
    FieldDescription(15, "offsets", .message, of: "raft.v1.CursorState", repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): id = try reader.string(field: 1)
      case .varint(2): forgets = try reader.bool()
      case .length(3): subject = try reader.string(field: 3)
      case .varint(4): producer = try reader.varint()
      case .varint(5): epoch = try reader.uint32()
      case .varint(6): previousProducer = try reader.varint()
      case .varint(7): previousEpoch = try reader.uint32()
      case .varint(8): timeoutMs = try reader.uint32()
      case .varint(9): rawStatus = try reader.uint32()
      case .varint(10): hasTimedOut = try reader.bool()
      case .fixed64(11): since = try reader.fixed64()
      case .fixed64(12): started = try reader.fixed64()
      case .varint(13): logs.append(try reader.varint())
      case .length(13):
        try reader.packed { number throws(ProtobufError) in logs.append(try number.varint()) }
      case .length(14): groups.append(try reader.string(field: 14))
      case .length(15): try reader.message(appendingTo: &offsets)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, id)
    writer.bool(2, forgets)
    writer.string(3, subject)
    writer.varint(4, producer)
    writer.varint(5, epoch)
    writer.varint(6, previousProducer)
    writer.varint(7, previousEpoch)
    writer.varint(8, timeoutMs)
    writer.varint(9, rawStatus)
    writer.bool(10, hasTimedOut)
    writer.fixed64(11, since)
    writer.fixed64(12, started)
    writer.packed(13, logs) { $0.rawVarint($1) }
    for group in groups { writer.string(14, group, always: true) }
    writer.messages(15, offsets)
  }
}

/// In a checkpoint: the records of one open transaction in one log.
package struct OpenRecordsState: TableDrivenMessage, Equatable {
  package var producer: UInt64 = 0
  package var log: UInt64 = 0
  /// No earlier entry has one of them.
  package var index: UInt64 = 0
  /// An encoded deletion vector.
  package var runs: [UInt8] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.OpenRecordsState"
  package static let table: [TableField<Self>] = [
    .uint64(1, "producer", \.producer),
    .uint64(2, "log", \.log),
    .uint64(3, "index", \.index),
    .bytes(4, "runs", \.runs),
  ]
}
