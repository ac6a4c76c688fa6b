package import CommitLog
package import LogState

/// Why a request to a log failed, or why its outcome is unknown.
///
/// Indirect, so that the outcome of a request that succeeds is cheap to copy.
package indirect enum LogFailure: Error, Hashable, Sendable {
  /// Not written: the disk is full.
  case diskFull(file: String)
  /// Not written: no majority is left without the voters that lack space. The text names them, and what helps.
  case majorityLacksSpace(String)
  /// Not written: the server has too many open files.
  case outOfFiles(file: String)
  /// A write failed. The records may or may not be in the log after a restart.
  case outcomeUnknown(reason: String)
  /// Not written: after an earlier write failure, the log accepts no writes.
  case fenced(reason: String)
  /// Not written: the server has reached its limit of uncommitted bytes.
  case overloaded(limit: Int)
  /// Not written: the server is stopping.
  case draining
  /// Not written: another server is the leader.
  case notLeader(id: String, address: String, term: UInt64)
  /// Not written: this server knows no leader, or it is just handing over its leadership.
  case noLeader
  /// Not written: the producer's id, epoch or sequence number is not the expected one.
  case producer(ProducerRefusal)
  /// Not written: the producer has too many uncommitted entries.
  case producerTooFast
  /// Not written: the log's next offset is not the expected one. `log` is its name if the request has several logs.
  case offsetMismatch(next: UInt64, log: String = "")
  /// Not written: the log does not exist, or takes no records.
  case log(LogRefusal)
  /// Not written because of the request's guards, ids or tags.
  case guarded(GuardRefusal)
  /// Not written: this server could not find out in time whether the guards and ids allow it, for this reason.
  case unsearched(String)
  /// Not written: the request was rejected before it started.
  case caller(CallerRefusal)
  /// The server lost leadership before the commit. The next leader may or may not have the records.
  case leadershipLost(term: UInt64, index: UInt64)

  /// The failure to report for records whose write failed with `error`.
  package init(of error: CommitLogError) {
    switch error {
    case .diskFull(let file): self = .diskFull(file: file)
    case .outOfFiles(let file): self = .outOfFiles(file: file)
    case .closed: self = .draining
    default: self = .outcomeUnknown(reason: "\(error)")
    }
  }

  /// Whether the records are certainly not in the log.
  package var isNotWritten: Bool {
    switch self {
    case .outcomeUnknown, .leadershipLost: false
    default: true
    }
  }
}
