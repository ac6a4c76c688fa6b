package import Protobuf

/// An erasure whose bytes may still be somewhere. It has no key or tag. Times are log times, in nanoseconds since 1970.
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

  package init() {}

  package static let descriptorName: String = "raft.v1.Erasures"
  package static let table: [TableField<Self>] = [
    .messages(1, "open", \.open),
    .messages(2, "sweeps", \.sweeps),
    .uint64(3, "last_sweep", \.lastSweep),
    .packed(4, "last_ids", \.lastIDs),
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

  package init() {}

  package static let descriptorName: String = "raft.v1.ErasureChange"
  package static let table: [TableField<Self>] = [
    .message(1, "erasure", \.erasure),
    .fixed64(2, "sweep_time", \.sweepTime),
    .message(3, "uploaded", \.uploaded),
    .uint64(4, "finished", \.finished),
  ]
}
