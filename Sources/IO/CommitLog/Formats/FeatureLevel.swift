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
  package static let current: UInt32 = 11
  /// The level of `floorVersion`, the previous release.
  package static let floor: UInt32 = 10
  package static let floorVersion: String = "1.5"
  package static let cursors: UInt32 = 2
  package static let namedLogs: UInt32 = 3
  /// The level that brings the state of the Durable Streams protocol, and entries with both records and a change of their log.
  package static let streams: UInt32 = 4
  /// The level from which servers pack old segments, and fetch packed records from each other.
  package static let packs: UInt32 = 5
  /// The level from which checkpoints record deletions, and positions record which of them a consumer knows.
  package static let deletions: UInt32 = 6
  /// The level from which a later entry may state where the records that a truncation has deleted end.
  package static let lateDeletedEnds: UInt32 = 8
  /// The level from which a mostly live segment becomes a pack as it is.
  package static let segmentPacks: UInt32 = 6
  /// The level from which logs and cursors record the subject that has created them.
  package static let creators: UInt32 = 6
  /// The level from which records tell null from empty.
  package static let nulls: UInt32 = 6
  /// The level that brings the table of Kafka's producers.
  package static let sequences: UInt32 = 6
  package static let partitions: UInt32 = 6
  package static let groups: UInt32 = 6
  /// The level from which the oldest checkpoint may hold a later state than its name says.
  package static let laterCheckpoints: UInt32 = 7
  /// The level from which the leader routes records by key, and takes requests for all partitions of a topic.
  package static let topics: UInt32 = 7
  /// The level from which groups of Kafka clients store their topics.
  package static let subscriptions: UInt32 = 7
  /// The level from which the server can assign the partitions of a Kafka group, and such a group may have the empty id.
  package static let serverAssignments: UInt32 = 8
  /// The level from which groups can pause, wait out an outage, and take their dead letters back.
  package static let redrive: UInt32 = 7
  /// The level from which the name of a log may have more than 128 characters, or begin with `__`.
  package static let extendedNames: UInt32 = 7
  /// The level from which the settings of Kafka's topics have labels of their own.
  package static let topicSettings: UInt32 = 7
  /// The level from which records may be stamped far ahead, and a part's highest timestamp may cover only its links.
  package static let futureTimestamps: UInt32 = 7
  /// The level from which a Kafka offset may be beyond the end of its log.
  package static let offsetsAhead: UInt32 = 7
  /// The level from which a part may have a batch as its producer has sent it.
  package static let batches: UInt32 = 7
  /// The level from which a log records the codec of its last compressed batch.
  package static let codecs: UInt32 = 8
  /// The level from which logs have deletion vectors.
  package static let compaction: UInt32 = 7
  /// The level from which compaction goes on behind waiting dead letters, and records which of them it has spared.
  package static let sparedLetters: UInt32 = 8
  /// The level from which packs have format 2: sorted by log, compressed, and without links.
  package static let sortedPacks: UInt32 = 7
  /// The level that brings Kafka's transactions.
  package static let transactions: UInt32 = 7
  /// The level from which a log records which records stay beyond its limits because a transaction has held them back.
  package static let retentionGraces: UInt32 = 8
  /// The level from which history goes to a bucket.
  package static let bucket: UInt32 = 7
  /// The level from which the bucket's state has the voters' addresses and the damaged objects.
  package static let bucketNotes: UInt32 = 8
  /// The level that brings users and stored access rules.
  package static let users: UInt32 = 8
  /// The level from which servers measure the round trips between them.
  package static let echoes: UInt32 = 8
  /// A member of a group may have a session of its own length.
  package static let memberSessions: UInt32 = 8
  /// A `StreamWrite` may leave the content type open, and route its records by key.
  package static let recordProducers: UInt32 = 8
  /// The level that brings queues.
  package static let queues: UInt32 = 9
  /// The level that brings the schedules of queues.
  package static let schedules: UInt32 = 10
  /// The level of all formats that version 2.0 brings.
  package static let version2: UInt32 = 11
}
