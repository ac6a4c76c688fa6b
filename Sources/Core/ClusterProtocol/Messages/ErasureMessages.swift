package import Protobuf

/// An erasure that is open or has lately finished. It has no key or tag. Times are log times, in nanoseconds since 1970.
package struct ErasureState: TableDrivenMessage, Equatable {
  package var id: UInt64 = 0
  /// The name or pattern in the request.
  package var log: String = ""
  package var subject: String = ""
  package var records: UInt64 = 0
  /// Of its last entry.
  package var time: UInt64 = 0
  /// When its sweep has to begin.
  package var due: UInt64 = 0
  package var deadline: UInt64 = 0
  /// The entry that has begun its sweep; 0 before.
  package var sweep: UInt64 = 0
  /// Four numbers for each run of tombstones: the id of the log, the first offset, their count, and their bytes.
  package var tombstones: [UInt64] = []
  /// The `GroupPosition` after each of those runs. This field and the later ones need feature level 12.
  package var tombstoneEnds: [UInt64] = []
  /// 0 while it is open.
  package var finished: UInt64 = 0
  /// Whether the bucket kept old versions of its objects when the erasure finished.
  package var leavesVersions: Bool = false
  /// Whether its call has failed for records that it could not remove.
  package var isIncomplete: Bool = false

  package init() {}

  package static let descriptorName: String = "raft.v1.ErasureState"
  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id),
    .string(2, "log", \.log),
    .string(3, "subject", \.subject),
    .uint64(4, "records", \.records),
    .fixed64(5, "time", \.time),
    .fixed64(6, "due", \.due),
    .fixed64(7, "deadline", \.deadline),
    .uint64(8, "sweep", \.sweep),
    .packed(9, "tombstones", \.tombstones),
    .packed(10, "tombstone_ends", \.tombstoneEnds),
    .fixed64(11, "finished", \.finished),
    .bool(12, "leaves_versions", \.leavesVersions),
    .bool(13, "is_incomplete", \.isIncomplete),
  ]
}

/// A sweep that is not finished.
package struct SweepState: TableDrivenMessage, Equatable {
  /// Its entry. The records that were dead by then have to leave all files and objects.
  package var index: UInt64 = 0
  /// The first restore point without them; empty until there is one.
  package var manifest: String = ""

  package init() {}

  package init(index: UInt64, manifest: String = "") {
    (self.index, self.manifest) = (index, manifest)
  }

  package static let descriptorName: String = "raft.v1.SweepState"
  package static let table: [TableField<Self>] = [
    .uint64(1, "index", \.index), .string(2, "manifest", \.manifest),
  ]
}

/// The replicated state of erasures. The module LogState has its rules.
package struct Erasures: TableDrivenMessage, Equatable {
  /// By id.
  package var open: [ErasureState] = []
  /// By index.
  package var sweeps: [SweepState] = []
  /// The entry of the last sweep, which may be finished.
  package var lastSweep: UInt64 = 0
  /// The id of the last erasure of each history that has had any, ascending.
  package var lastIDs: [UInt64] = []
  /// The latest ones, in the order in which they have finished. Needs feature level 12.
  package var finished: [ErasureState] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.Erasures"
  package static let table: [TableField<Self>] = [
    .messages(1, "open", \.open),
    .messages(2, "sweeps", \.sweeps),
    .uint64(3, "last_sweep", \.lastSweep),
    .packed(4, "last_ids", \.lastIDs),
    .messages(5, "finished", \.finished),
  ]
}

/// One step of an erasure or a sweep.
package struct ErasureChange: TableDrivenMessage, Equatable {
  /// Replaces the one with its id.
  package var erasure: ErasureState?
  /// Unless it is 0, the entry begins a sweep for the erasures that are ready at this time.
  package var sweepTime: UInt64 = 0
  /// Applies to the sweeps up to its index.
  package var uploaded: SweepState?
  /// The sweeps up to this entry are finished, and so are their erasures.
  package var finished: UInt64 = 0
  /// With `finished`, for `ErasureState`. These fields and `missed` need feature level 12.
  package var finishTime: UInt64 = 0
  package var leavesVersions: Bool = false
  /// The changes of keys that the entry removes.
  package var missed: [MissedChange] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.ErasureChange"
  package static let table: [TableField<Self>] = [
    .message(1, "erasure", \.erasure),
    .fixed64(2, "sweep_time", \.sweepTime),
    .message(3, "uploaded", \.uploaded),
    .uint64(4, "finished", \.finished),
    .fixed64(5, "finish_time", \.finishTime),
    .bool(6, "leaves_versions", \.leavesVersions),
    .messages(7, "missed", \.missed),
  ]
}

/// A record of a compacted log that an erasure has removed although it replaced a key's earlier value. A reader that has seen
/// that value, and not this record, would keep the value for good. So such a reader is told of a loss.
package struct MissedChange: TableDrivenMessage, Equatable {
  package var log: UInt64 = 0
  /// The offset after the record.
  package var end: UInt64 = 0
  /// The `GroupPosition` after the record; 0 if it is unknown.
  package var position: UInt64 = 0
  /// The entry from which no reader gets the earlier value. In an entry, 0 stands for that entry.
  package var since: UInt64 = 0
  /// The entry that has removed the record. Not set in that entry.
  package var index: UInt64 = 0

  package init() {}

  package init(of log: UInt64, end: UInt64, position: UInt64) {
    self.log = log
    self.end = end
    self.position = position
  }

  package static let descriptorName: String = "raft.v1.MissedChange"
  package static let table: [TableField<Self>] = [
    .uint64(1, "log", \.log),
    .uint64(2, "end", \.end),
    .uint64(3, "position", \.position),
    .uint64(4, "since", \.since),
    .uint64(5, "index", \.index),
  ]
}

/// One log of `LetterRoutes` in a checkpoint.
package struct LetterRoute: TableDrivenMessage, Equatable {
  package var log: UInt64 = 0
  package var sources: [String] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.LetterRoute"
  package static let table: [TableField<Self>] = [
    .uint64(1, "log", \.log), .strings(2, "sources", \.sources),
  ]
}
