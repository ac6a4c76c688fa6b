/// Options of a read: the log, the start and stop positions, and filters.
public struct ConsumeOptions: Sendable, Equatable {
  /// The start position of a read.
  public enum Start: Sendable, Equatable {
    /// The oldest record in the log.
    case earliest
    /// The newest record in the log.
    case latest
    /// The next record to be written, or the first of an open transaction: returns what becomes readable after the read has started.
    case next
    /// This number of records before the end of the log.
    case tail(UInt64)
    /// The record with this offset.
    case offset(UInt64)
    /// The position of the cursor with this name; the oldest record if there is no such cursor.
    case cursor(String)
    /// The first record whose timestamp is this time or later, in nanoseconds since 1970.
    case time(UInt64)
  }

  /// The stop position of a read.
  public enum Stop: Sendable, Equatable {
    /// Never: the read waits for new records.
    case never
    /// Stop at the end that the log has when the read starts. Only a leader knows it. If there is none within the timeout,
    /// the read returns what one server has, and then throws NO_LEADER unless `lost` is `skip`.
    case end
    /// Stop before the record with this offset.
    case offset(UInt64)
    /// Stop before the first record whose timestamp is this time or later, in nanoseconds since 1970.
    case time(UInt64)
  }

  /// What to do if requested records were already deleted, or are in a `RecordBatch.Gap`.
  public enum LostRecords: Sendable, Equatable {
    /// Throw an error with the reason OFFSET_TRUNCATED. A read that stops passes gaps and throws at its end.
    case fail
    /// Continue at the oldest existing record, and count the skipped ones in `RecordBatch.lostRecords`.
    case skip
  }

  /// The log's name. A topic's name means all its partitions, and `orders@0` one. Offsets and a stop time need one.
  public var log = "default"
  /// The `RecordBatch.logID` that belongs to a saved offset; 0 for any. The read then fails if that log was deleted, also if
  /// there is a new one of the same name.
  public var logID: UInt64 = 0
  /// Instead of `log`: several logs, whose records come in the order of their commits. Names, or prefixes such as
  /// `orders-*` and `*`, which mean the logs that the client may consume, also future ones. `RecordBatch.log` tells a
  /// record's log. `start` can be `earliest`, `next` or `time`; `stop` can be `never` or `end`.
  public var logs: [String] = []
  /// Whether to read `log` as a whole topic even if it has only one partition. Such a read works like `logs`, and also takes
  /// `key`, the starts `latest` and `tail`, and the cursor of a `Consumer`. `Record.partition` tells a record's partition.
  public var readsAllPartitions: Bool = false
  /// With `logs` or a whole topic: the `RecordBatch.position` after which the read goes on; empty to begin at `start`.
  public var position: [UInt8] = []
  /// Where the read starts.
  public var start = Start.earliest
  /// Where the read ends.
  public var stop = Stop.never
  /// What to do if requested records were already deleted.
  public var lost = LostRecords.fail
  /// Whether the read includes every record acknowledged before it starts. Slower, because the server asks the leader.
  public var isLinearizable = false
  /// Returns only records with exactly this key; empty for all records.
  public var key: [UInt8] = []
  /// More keys: a record is returned if it has `key`, one of these, or one of `tags`. At most 256 in all.
  public var keys: [[UInt8]] = []
  /// Values of the header `distlog-tag`; see `keys`.
  public var tags: [[UInt8]] = []
  /// A record must also have each of these tags; at most 32. A guard ignores them, and so covers more than was read.
  public var withTags: [[UInt8]] = []
  /// Instead of `start`: the guard of an earlier read, as saved with a snapshot. This read has the same filter, and returns what
  /// has followed it. It fails with GUARD_STALE if the earlier records are no longer the same. Implies `wantsGuard`.
  public var after: Guard?
  /// Whether the newest record comes first. The stop `never` counts as `end`. This and the next two need a single log.
  public var isBackward: Bool = false
  /// The read ends after this number of records; nil for no limit.
  public var limit: UInt64?
  /// Whether batches have `RecordBatch.guard`. Needs a key or a tag, and implies `isLinearizable`.
  public var wantsGuard: Bool = false
  /// Asks for a guard in a read of one log that stops, for as long as there is a leader.
  package var prefersGuard: Bool = false
  /// Maximum number of records per batch.
  public var maxRecords: UInt32 = 10_000
  /// Maximum size of a batch in bytes; a single larger record is still returned.
  public var maxBytes: UInt32 = 256 << 10
  /// Whether to reconnect after a lost connection and continue at the next offset. If false, the read fails.
  public var reconnects = true
  /// The `ConsumeResponse.history` of `start`, if a server has sent that offset.
  var history: UInt64?
  /// Whether `start` is a cursor that only this read moves. Servers apply a topic's cursor again when the read resumes.
  var ownsCursor: Bool = false
  /// Whether a server has answered for `log` while it had at most one partition. The offsets are then those of partition 0.
  var hadOnePartition: Bool = false
  /// Whether the stop `end` means the end of whichever server answers.
  var takesLocalEnd: Bool = false

  /// Creates options for a read of the whole default log that then waits for new records.
  public init() {}
}
