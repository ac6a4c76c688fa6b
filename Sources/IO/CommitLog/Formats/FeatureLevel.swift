/// The kinds of log entries that a version of distlog supports, as one number. A version that adds kinds raises it. The
/// members of a cluster agree on a common level through a log entry, and write only entries which that level supports.
/// A data folder stores its level, so that an older version refuses to open it.
///
/// A server writes its own level or, during a rolling upgrade, that of the previous release: the floor.
///
/// 1. A leader that finds a lower level raises it to the floor with the first entry of its term.
/// 2. A server refuses peers that do not support the floor, so none of those elects or follows such a leader.
/// 3. Below the floor, a follower is not ready and passes no appends on. It still serves reads.
///
/// So only features above the floor ask for a level before they write. The lower levels are for code that replays old
/// entries, or maintains the files of a server that has not applied the floor yet.
package enum FeatureLevel {
  /// The level of this version. Versions before 0.5 have level 0.
  package static let current: UInt32 = 12
  /// The level of `floorVersion`, the previous release.
  package static let floor: UInt32 = 11
  package static let floorVersion: String = "2.0"
  /// The level from which servers pack old segments, and fetch packed records from each other.
  package static let packs: UInt32 = 5
  /// The level from which checkpoints record deletions, and positions record which of them a consumer knows.
  package static let deletions: UInt32 = 6
  /// The level from which a later entry may state where the records that a truncation has deleted end.
  package static let lateDeletedEnds: UInt32 = 8
  /// The level from which a mostly live segment becomes a pack as it is.
  package static let segmentPacks: UInt32 = 6
  /// The level from which logs record their last record's position, and histories their leader epochs.
  package static let groups: UInt32 = 6
  /// The level from which the oldest checkpoint may hold a later state than its name says.
  package static let laterCheckpoints: UInt32 = 7
  /// The level from which records may be stamped far ahead, and a part's highest timestamp may cover only its links.
  package static let futureTimestamps: UInt32 = 7
  /// The level from which a log records the codec of its last compressed batch.
  package static let codecs: UInt32 = 8
  /// The level from which logs have deletion vectors.
  package static let compaction: UInt32 = 7
  /// The level from which packs have format 2: sorted by log, compressed, and without links.
  package static let sortedPacks: UInt32 = 7
  /// The level from which a log records which records stay beyond its limits because a transaction has held them back.
  package static let retentionGraces: UInt32 = 8
  /// The level from which history goes to a bucket.
  package static let bucket: UInt32 = 7
  /// The level of all formats that version 2.0 has brought.
  package static let version2: UInt32 = 11
  /// The level of all formats that version 2.1 has brought.
  package static let version21: UInt32 = 12
}
