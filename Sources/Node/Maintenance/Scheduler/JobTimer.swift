import Raft

/// When the next job of one kind is due. Only one runs at a time.
struct JobTimer {
  /// When a job is wanted, even if one is running.
  var next: Instant
  /// When the current job began; nil if none is running.
  private var began: Instant?

  init(next: Instant = .never) { self.next = next }

  var due: Instant { isRunning ? .never : next }
  var isRunning: Bool { began != nil }
  var isIdle: Bool { !isRunning && next == .never }

  mutating func run(by time: Instant) { next = min(next, time) }

  mutating func begin(at now: Instant) { (began, next) = (now, .never) }

  /// Returns how long the job took, in nanoseconds.
  @discardableResult
  mutating func end(at now: Instant) -> UInt64 { now.since(began.take() ?? now) }
}
