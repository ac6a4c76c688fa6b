internal import LogAPI

/// What became of a job.
public struct JobDescription: Sendable, Equatable {
  /// How a request names a job.
  public enum Name: Sendable, Hashable {
    /// The id that its producer gave it.
    case id(String)
    /// Its offset in the queue.
    case offset(UInt64)
  }

  /// Where a job is in its life.
  public enum State: String, Sendable {
    /// It is due, and waits for a worker.
    case ready
    /// It waits for its time, or for its next attempt.
    case delayed
    /// A worker has it.
    case running
    /// It has failed for good, and waits to be redriven or discarded.
    case dead
    /// A worker has handled it. Known only for a job with an id, within the queue's window.
    case handled
    /// It was cancelled. Known as long as `handled`.
    case cancelled
    /// It was dead, and was discarded. Known as long as `handled`.
    case discarded
    /// It has left the queue, which does not know how.
    case finished
    /// A state of a later version of the servers.
    case unknown
  }

  /// The jobs that can be listed. To see all unfinished ones, read the queue as a log.
  public enum List: String, Sendable, CaseIterable {
    /// Those in the state `dead`.
    case dead
    /// Those in the state `running`.
    case running
    /// Those that have run before, and wait for another attempt.
    case retrying
  }

  private static let states: [JobState: State] = [
    .ready: .ready, .delayed: .delayed, .running: .running, .dead: .dead, .handled: .handled,
    .cancelled: .cancelled, .discarded: .discarded, .finished: .finished,
  ]

  /// The job's offset in the queue.
  public var offset: UInt64
  /// The id that its producer gave it.
  public var id: String?
  /// Where it is in its life.
  public var state: State
  /// Number of failed attempts.
  public var attempts: Int
  /// The last error; empty if there is none.
  public var error: String
  /// When a ready or delayed job is due, in nanoseconds since 1970; otherwise 0.
  public var due: UInt64
  /// When its last attempt ended, in nanoseconds since 1970; 0 if none has.
  public var changed: UInt64
  /// The name of the worker that has it; empty unless it is running.
  public var worker: String
  /// Its content; nil if it has left the queue.
  public var record: Record?

  init(_ info: JobInfo) {
    (offset, id) = (info.offset, info.id.isEmpty ? nil : info.id)
    state = Self.states[info.state] ?? .unknown
    (attempts, error, worker) = (Int(info.attempts), info.error, info.worker)
    (due, changed) = (info.dueUnixNano, info.changedUnixNano)
    record = info.record.map { Record($0) }
  }
}
