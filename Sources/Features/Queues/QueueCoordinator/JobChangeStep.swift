package import Jobs

/// One step of an operator's change of many jobs. It takes those of its candidates that are in the right state.
package struct JobChangeStep: Sendable {
  package enum Kind: Equatable, Sendable {
    case retry, redrive, discard
    /// Waits until the ids of the jobs before `end` are judged, so that no duplicate among them takes a freed id.
    case purge(Selection, end: UInt64)
  }

  /// As in `QueueCounts`, and `retrying` as in `JobList`. Those jobs are not `delayed`.
  package enum Selection: Hashable, Sendable { case all, ready, delayed, retrying, running, dead }

  package struct Candidate: Sendable {
    package let offset: UInt64
    /// The offset of the note by which it was chosen. With a newer one, it is left alone.
    let note: UInt64?
    /// From that note. A retry keeps it.
    let error: String
    /// As `QueueSettings.job` makes it from its record. A purge needs it, and the retry of a job without a note.
    let job: WaitingJob?

    package init(_ offset: UInt64, note: UInt64? = nil, error: String = "", job: WaitingJob? = nil)
    {
      self.offset = offset
      self.note = note
      self.error = error
      self.job = job
    }
  }

  package let kind: Kind
  /// At most `QueueRequest.maxChosen`, each for another job.
  package internal(set) var candidates: [Candidate]
  package let isDryRun: Bool
  /// When the operator has chosen the jobs. One that has come into the right state since is left alone.
  package var seen: QueueMoment = .init(jobs: .max, notes: .max)
  /// How many jobs earlier writes have taken.
  var count: Int = 0

  package init(_ kind: Kind, _ candidates: [Candidate], isDryRun: Bool = false) {
    self.kind = kind
    self.candidates = candidates
    self.isDryRun = isDryRun
  }
}
