internal import LogAPI
internal import Protobuf

// Both types are in this file, so that a new setting changes one file of the library.

extension PlainOption {
  static let all: [Self] = [
    Self(.retentionBytes, \.retentionBytes, \.retentionBytes),
    Self(.retentionMs, \.retentionMilliseconds, \.retentionMilliseconds),
    Self(.retentionRecords, \.retentionRecords, \.retentionRecords),
    Self(.retainForCursors, \.retainsForCursors, \.retainsForCursors),
    Self(.compact, \.compacts, \.compacts),
    Self(.compactAfter, \.compactAfter, \.compactAfter),
    Self(.tombstoneRetention, \.tombstoneRetention, \.tombstoneRetention),
    Self(.index, \.isIndexed, \.isIndexed),
    Self(.readOnly, \.isReadOnly, \.isReadOnly),
    Self(.keepBatches, \.keepsBatches, \.keepsBatches),
  ]
}

/// The settings of a log. Those that are nil stay as they are; a new log gets them from the servers' configuration.
public struct LogOptions: Sendable, Equatable {
  /// Older records are deleted if the newer ones alone have this size; -1 for no limit.
  public var retentionBytes: Int64?
  /// Records are deleted this long after they were appended; -1 for no limit.
  public var retentionMilliseconds: Int64?
  /// Number of records to keep; -1 for no limit.
  public var retentionRecords: Int64?
  /// Whether to keep records that a cursor has not passed yet although they exceed these limits, until the servers' disks
  /// are nearly full.
  public var retainsForCursors: Bool?
  /// Whether appends are rejected.
  public var isReadOnly: Bool?
  /// When the log is deleted, in nanoseconds since 1970; `.max` for never, also not when it is idle.
  public var expires: UInt64?
  /// Labels to set. An empty value removes the label. A log can have 16, with 1 KiB in all, besides Kafka's topic settings.
  public var labels: [String: String] = [:]
  /// Makes a new log one of 1 to 1,000 partitions, which are the logs "name", "name@1" and so on. Later their number can grow.
  public var partitions: UInt32?
  /// Whether Kafka's record batches are stored as they were sent, so that Kafka's consumers need their codec. A new log
  /// has it on.
  public var keepsBatches: Bool?
  /// Whether only the latest record of each key is kept, and records without a key. Needs a named log.
  public var compacts: Bool?
  /// The age from which records take part in compaction; 10 minutes by default.
  public var compactAfter: Duration?
  /// How long a tombstone stays after compaction has removed its key's records; a day by default.
  public var tombstoneRetention: Duration?
  /// Whether the servers index the records by key, tag and id. Not for the default log, nor for several partitions.
  public var isIndexed: Bool?

  /// Creates options that change nothing.
  public init() {}

  var config: LogConfig {
    var config = LogConfig()
    for setting in LogSetting.all { config[setting] = self[setting] ?? 0 }
    config.expiresUnixNano = expires ?? 0
    if expires == .max { config.expireIdleMs = -1 }
    config.labels = StringMap(labels.map { ($0, $1) })
    config.partitions = partitions ?? 0
    return config
  }
}

/// The settings of a log, and its offsets, size and times on the server that answered.
public struct LogDescription: Sendable, Equatable {
  /// The log's name.
  public var name: String
  /// The offsets in the log: from the oldest record up to, not including, the next offset to be assigned.
  public var offsets: Range<UInt64>
  /// Size of the log's entries on disk, in bytes.
  public var bytes: UInt64
  /// Number of segment files, which all logs share; 0 for a log other than the default log.
  public var segments: UInt32
  /// When the log was created, in nanoseconds since 1970; for the default log, the answering server's data folder. 0 if unknown.
  public var created: UInt64
  /// Append time of the oldest entry on disk, in nanoseconds since 1970; 0 if there is none.
  public var firstTimestamp: UInt64
  /// Append time of the last record, in nanoseconds since 1970; 0 if there is none. Not the record's `timestamp`,
  /// which a producer can set.
  public var lastTimestamp: UInt64
  /// Maximum size of a record in bytes; 0 if unknown.
  public var maxRecordBytes: UInt32
  /// Size in bytes at which a new segment is started; 0 if unknown.
  public var segmentBytes: Int64
  /// Limit for the log's size in bytes. The oldest segment is removed if the newer ones alone have this size. -1: no
  /// limit, 0: unknown.
  public var retentionBytes: Int64 = 0
  /// A segment is removed this many milliseconds after the last append to it; -1 for no limit, 0 if unknown.
  public var retentionMilliseconds: Int64 = 0
  /// Whether retention keeps records that a cursor has not passed yet.
  public var retainsForCursors: Bool = false
  /// The id of the log. A log that is created again or restored from a backup gets a new id. If an operator gives up
  /// lost records (`distlogd recover`, `accept-loss`, `verify --repair`), the log keeps its id, but new records may
  /// get the offsets of the lost ones.
  public var instanceID: String
  /// Number of records that are kept; -1 for no limit, 0 if unknown.
  public var retentionRecords: Int64 = 0
  /// Whether appends are rejected. Unlike a closed log, a read-only one can be made writable again.
  public var isReadOnly: Bool = false
  /// Whether appends are rejected for good.
  public var isClosed: Bool
  /// When the log is deleted, in nanoseconds since 1970; 0 for never.
  public var expires: UInt64
  /// The log is deleted when nobody has read or written it for this long; nil for never.
  public var expiresWhenIdle: Duration?
  /// What the records' values are; empty if the log's creator has not said.
  public var contentType: String
  /// Notes for people and tools.
  public var labels: [String: String]
  /// Number of partitions, of which this log is one; 0 for a plain log. Offsets and sizes are those of this one.
  public var partitions: UInt32
  /// Whether Kafka's record batches are stored as they were sent.
  public var keepsBatches: Bool = false
  /// Whether only the latest record of each key is kept.
  public var compacts: Bool = false
  /// The age from which records take part in compaction.
  public var compactAfter: Duration = .zero
  /// How long a tombstone stays after compaction has removed its key's records.
  public var tombstoneRetention: Duration = .zero
  /// Whether the servers index the records by key, tag and id.
  public var isIndexed: Bool = false
  /// Number of `offsets` whose records compaction or an abort has removed.
  public var removedRecords: UInt64
  /// Readers get the records before this offset: the first one in an open transaction, or else the end.
  public var stableOffset: UInt64
  /// The transaction that readers wait for at `stableOffset`.
  public var openTransaction: OpenTransaction?
  /// Whether the log is a queue, whose records are the unfinished jobs.
  public var isQueue: Bool
  /// As in `LogInfo`.
  package var graceRecords: UInt64

  /// Number of records that the log has.
  public var records: UInt64 {
    max(offsets.upperBound - offsets.lowerBound, removedRecords) - removedRecords
  }

  init(_ info: LogInfo) {
    name = info.name
    offsets = info.startOffset..<max(info.startOffset, info.endOffset)
    bytes = info.bytes
    segments = info.segments
    created = info.createdUnixNano
    firstTimestamp = info.firstTimestampUnixNano
    lastTimestamp = info.lastTimestampUnixNano
    maxRecordBytes = info.config?.maxRecordBytes ?? 0
    segmentBytes = info.config?.segmentBytes ?? 0
    instanceID = info.instanceId
    isClosed = info.closed
    isQueue = info.isQueue
    expires = info.config?.expiresUnixNano ?? 0
    expiresWhenIdle = info.config.flatMap {
      $0.expireIdleMs > 0 ? .milliseconds($0.expireIdleMs) : nil
    }
    partitions = info.config?.partitions ?? 0
    removedRecords = info.removedRecords
    graceRecords = info.graceRecords
    stableOffset = info.openTransaction == nil ? info.endOffset : info.stableOffset
    openTransaction = info.openTransaction.map { OpenTransaction($0) }
    contentType = info.config?.contentType ?? ""
    labels = Dictionary(info.config?.labels.pairs.map { ($0, $1) } ?? []) { $1 }
    for setting in LogSetting.all { self[setting] = info.config?[setting] ?? 0 }
  }
}
