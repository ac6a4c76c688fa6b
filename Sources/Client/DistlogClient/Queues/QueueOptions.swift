internal import LogAPI

/// The settings of a queue. Those that are nil stay as the queue has them; a new queue gets the defaults.
public struct QueueOptions: Sendable, Equatable {
  /// Number of failures after which a job is dead; by default 20, which take about a day.
  public var maxAttempts: Int?
  /// The pause after a job's first failure, which varies, and doubles up to 4 hours; by default 1 second.
  public var retryDelay: Duration?
  /// How long a worker may have a job or batch before that fails, unless its lease is longer; by default 1 hour.
  public var processingLimit: Duration?
  /// How long after a job's end its id drops further jobs; by default 1 hour. With zero, only unfinished jobs do that.
  public var idWindow: Duration?
  /// Number of unfinished jobs at which producers get the reason QUEUE_FULL; by default 10 million.
  public var maxJobs: Int?

  /// Creates options that change nothing.
  public init() {}

  init(_ config: QueueConfig) {
    maxAttempts = Int(config.maxAttempts)
    retryDelay = .milliseconds(config.retryDelayMs)
    processingLimit = .milliseconds(config.processingLimitMs)
    idWindow = .milliseconds(max(0, config.idWindowMs))
    maxJobs = Int(clamping: config.maxJobs)
  }

  func config() throws(DistlogError) -> QueueConfig {
    var config = QueueConfig()
    config.maxAttempts = try .setting(maxAttempts, "the number of attempts")
    config.retryDelayMs = try .setting(retryDelay, "the retry delay")
    config.processingLimitMs = try .setting(processingLimit, "the processing limit")
    config.idWindowMs = idWindow == .zero ? -1 : try .setting(idWindow, "the id window")
    config.maxJobs = try .setting(maxJobs, "the number of jobs")
    return config
  }
}
