package import Protobuf

/// The committed manifest of the bucket.
package struct BucketState: TableDrivenMessage, Equatable {
  /// What a leader passes on to the next one. It changes independently of the manifest. Empty before feature level 8.
  package struct Notes: Sendable, Equatable {
    /// The addresses at which the owner's voters run, sorted.
    package var voters: [String] = []
    /// Objects with records that were found damaged, and are not rewritten yet.
    package var damaged: [String] = []

    package init() {}
  }

  /// Its name; empty if there is none.
  package var manifest: String = ""
  /// The last entry that it covers.
  package var index: UInt64 = 0
  /// False in a new history, and after the leader has found another owner.
  package var isOwned: Bool = false
  /// The manifest of the latest restore point, its last entry, and its time in nanoseconds since 1970.
  package var restorePoint: String = ""
  package var restoreIndex: UInt64 = 0
  package var restoreTime: UInt64 = 0
  package var notes: Notes = .init()

  package init() {}

  package init(restorePoint: String, index: UInt64, time: UInt64) {
    (manifest, self.index) = (restorePoint, index)
    (self.restorePoint, restoreIndex, restoreTime) = (restorePoint, index, time)
  }

  package var withoutNotes: BucketState {
    var state: BucketState = self
    state.notes = Notes()
    return state
  }

  package static let descriptorName: String = "raft.v1.BucketState"
  package static let table: [TableField<Self>] = [
    .string(1, "manifest", \.manifest),
    .uint64(2, "index", \.index),
    .bool(3, "is_owned", \.isOwned),
    .string(4, "restore_point", \.restorePoint),
    .uint64(5, "restore_index", \.restoreIndex),
    .fixed64(6, "restore_time", \.restoreTime),
    .strings(7, "voters", \.notes.voters),
    .strings(8, "damaged", \.notes.damaged),
  ]
}
