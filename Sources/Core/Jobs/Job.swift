/// The keyed hash of a job's id. With 128 bits, no two ids share one.
package struct JobID: Hashable, Sendable {
  package var low: UInt64
  package var high: UInt64

  package init(low: UInt64, high: UInt64) { (self.low, self.high) = (low, high) }

  /// Stands for a job without an id. An optional would take eight more bytes for each job.
  package static let missing = Self(low: 0, high: 0)

  package func hash(into hasher: inout Hasher) { hasher.combine(low) }
}

/// A record of a job or a note, as a deletion vector needs to know it.
package struct RecordPlace: Equatable, Sendable {
  package var offset: UInt64
  /// Its share of the bytes that were appended to its log.
  package var bytes: UInt32

  package init(offset: UInt64, bytes: UInt32) { (self.offset, self.bytes) = (offset, bytes) }
}

/// A job that waits for its time, or for a worker.
package struct WaitingJob: Equatable, Sendable {
  package enum Kind: Sendable {
    /// `due` is only the time of the write. The job is due even if the clock has gone back since.
    case immediate
    case delayed
    /// `due` is from the job's note.
    case retry
  }

  /// In nanoseconds since 1970, by the cluster's time.
  package var due: UInt64
  package var id: JobID
  package var place: RecordPlace
  package var kind: Kind
  /// Whether its stamp was false or the clocks disagreed, so that `due` cannot be derived from its record.
  package var isMoved: Bool = false

  package init(_ place: RecordPlace, id: JobID, due: UInt64, kind: Kind) {
    (self.place, self.id, self.due, self.kind) = (place, id, due, kind)
  }
}

/// A job that has been taken at least once.
package struct TakenJob: Equatable, Sendable {
  package var place: RecordPlace
  package var id: JobID
  /// The failed ones.
  package var attempts: UInt32
  /// Its note; nil during its first attempt.
  package var note: RecordPlace?

  package init(_ place: RecordPlace, id: JobID, attempts: UInt32 = 0, note: RecordPlace? = nil) {
    (self.place, self.id, self.attempts, self.note) = (place, id, attempts, note)
  }
}

/// A job that waits for another attempt.
package struct JobRetry: Sendable {
  package let job: TakenJob
  package let due: UInt64
  package let runsAlone: Bool
  package let isSuspect: Bool
  /// Empty unless it is the last job of a schedule.
  package let error: String

  package init(job: TakenJob, due: UInt64, runsAlone: Bool, isSuspect: Bool, error: String) {
    self.job = job
    self.due = due
    self.runsAlone = runsAlone
    self.isSuspect = isSuspect
    self.error = error
  }
}
