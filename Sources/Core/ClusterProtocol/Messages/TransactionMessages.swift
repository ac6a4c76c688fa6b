package import Protobuf

/// A change of one transactional id of Kafka's clients. In a checkpoint: the change that creates the id as it is.
///
/// An open transaction ends when status, producer or epoch change. It aborts unless the new status is `committed`.
package struct TransactionChange: TableDrivenMessage, Equatable {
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
  package static let table: [TableField<Self>] = [
    .string(1, "id", \.id),
    .bool(2, "forgets", \.forgets),
    .string(3, "subject", \.subject),
    .uint64(4, "producer", \.producer),
    .uint32(5, "epoch", \.epoch),
    .uint64(6, "previous_producer", \.previousProducer),
    .uint32(7, "previous_epoch", \.previousEpoch),
    .uint32(8, "timeout_ms", \.timeoutMs),
    .uint32(9, "status", \.rawStatus),
    .bool(10, "has_timed_out", \.hasTimedOut),
    .fixed64(11, "since", \.since),
    .fixed64(12, "started", \.started),
    .packed(13, "logs", \.logs),
    .strings(14, "groups", \.groups),
    .messages(15, "offsets", \.offsets),
  ]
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
