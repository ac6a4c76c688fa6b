package import LogAPI
package import Terms

/// What a client wants to read of one log.
package struct ReadRequest {
  package enum Start: Equatable {
    /// The read waits if the log has not reached the offset.
    case offset(HistoryOffset)
    /// An offset from `LogSource.withHistory`. It cannot be beyond the end, nor from another log of the same name.
    /// A backward read goes on with the records before it.
    case issued(HistoryOffset)
    /// The oldest record when the read begins.
    case earliest
    /// The oldest record when the first one is read: until then, the start follows retention.
    case oldestKept
    /// So many records before the end. With terms, only those that match count.
    case tail(UInt64)
    /// The stable end, so that the reader gets all records of the open transactions.
    case end
    /// The first record with this timestamp or a later one, in nanoseconds since 1970.
    case time(UInt64)
    /// The position of this cursor, or the oldest record if there is no such cursor.
    case cursor(String)
    /// Where the read that has returned this guard has ended. The read fails if the guard is stale.
    case after(Guard)
  }

  package enum Stop: Equatable {
    case never
    /// The log's end when the read begins.
    case end
    case offset(UInt64)
    /// Before the first record of this time or later.
    case time(UInt64)
  }

  package enum Consistency {
    /// What this server has, with all that was written through it if a leader answers.
    case local
    /// All that was acknowledged before the read.
    case linearizable
    /// Without a leader, the records that this server has at the start, with `LogSource.doubt`.
    case linearizableIfPossible
    /// Asks the leader only before it reports that there is no record at the start.
    case linearizableIfMissing
  }

  /// What happens if the record at the start was deleted.
  package enum OnLoss {
    case fail
    case failWith(OperationError)
    case skipToEarliest
    case skipToEnd
  }

  package enum Extent {
    /// Only looks at the log, which does not keep it from expiring.
    case nothing
    case oneBatch
    case stream
  }

  package let log: String
  /// Whether the client has named no partition, so that the log must not have several.
  let hasPlainName: Bool
  /// If not 0, the read fails unless the log has this id.
  package var logID: UInt64 = 0
  package var start: Start
  /// Whether `Start.end` means the log's end instead of its stable end.
  package var startsAfterOpen: Bool = false
  package var stop = Stop.never
  package var consistency = Consistency.local
  package var onLoss = OnLoss.fail
  package var extent = Extent.stream
  /// Only records with one of these; empty for all.
  package var terms: TermSet = TermSet()
  /// Whether the records between start and stop come newest first. The read then stops at the log's end at the latest.
  package var isBackward: Bool = false
  /// The read ends after so many records.
  package var limit: UInt64?
  /// Whether the client gets the guard of what it has read. It should also ask for `Consistency.linearizable`.
  package var wantsGuard: Bool = false
  /// For a later page of a history: how many records the earlier ones have had, so that the guard counts them too.
  package var earlierRecords: UInt64?
  package var omitsValues = false
  /// Whether a log that is past its expiry is deleted first, instead of read until retention deletes it.
  package var enforcesExpiry = false

  package init(_ log: String, from start: Start) {
    self.log = LogName.canonical(log)
    hasPlainName = LogName.isPlain(log)
    self.start = start
  }
}

/// Maximum size of a batch. A larger record comes alone.
package struct BatchLimits: Sendable {
  package var records: Int
  package var bytes: Int

  package init(records: Int, bytes: Int) {
    self.records = records
    self.bytes = bytes
  }
}
