internal import LogAPI

/// A queue's settings, and the numbers of its jobs.
public struct QueueDescription: Sendable, Equatable {
  /// The queue's name, which is that of its log.
  public var name: String
  /// The settings in effect.
  public var options: QueueOptions
  /// What the jobs' values are; empty if the queue's creator has not said.
  public var contentType: String
  /// Whether workers get no jobs.
  public var isPaused: Bool
  /// Number of jobs that are due, and wait for a worker.
  public var ready: UInt64
  /// Number of jobs that wait for their time, or for their next attempt.
  public var delayed: UInt64
  /// Number of jobs that workers have.
  public var running: UInt64
  /// Number of jobs that have failed for good, and wait to be redriven or discarded.
  public var dead: UInt64
  /// How long the first ready job has been due; zero if there is none.
  public var oldestReady: Duration
  /// Number of workers that hold jobs or wait for some. A `QueueWorker` counts as often as its concurrency.
  public var workers: Int
  /// Size of the unfinished jobs.
  public var bytes: UInt64
  /// Number of jobs handled since the queue was created.
  public var handled: UInt64
  /// Number of failed attempts since then.
  public var failures: UInt64
  /// Number of jobs since then that were dropped because of their id.
  public var duplicates: UInt64
  /// Whether the leader has not read all jobs yet. `ready` includes those.
  public var isCounting: Bool
  /// Whether there are so many ids that some were forgotten before their window had ended.
  public var hasShrunkIDWindow: Bool
  /// When the queue was created, in nanoseconds since 1970.
  public var created: UInt64

  init(_ info: QueueInfo) {
    let config: QueueConfig = info.config ?? QueueConfig()
    (name, options, contentType) = (info.name, QueueOptions(config), config.contentType)
    isPaused = config.paused == .on
    (ready, delayed, running, dead) = (info.ready, info.delayed, info.running, info.dead)
    oldestReady = .milliseconds(info.oldestReadyMs)
    (workers, bytes, created) = (Int(info.workers), info.bytes, info.createdUnixNano)
    (handled, failures, duplicates) = (info.handled, info.failures, info.duplicates)
    (isCounting, hasShrunkIDWindow) = (info.counting, info.idWindowShrunk)
  }
}
