package import Protobuf

/// The settings of a queue. 0 means the default, and in a change, no change.
package struct QueueSettings: TableDrivenMessage, Equatable {
  package var maxAttempts: UInt32 = 0
  package var retryDelayMs: UInt32 = 0
  package var processingLimitMs: UInt32 = 0
  /// -1 for no window.
  package var idWindowMs: Int64 = 0
  package var maxJobs: UInt64 = 0
  /// 1 = yes, 0 or -1 = no.
  package var paused: Int64 = 0
  /// The key of the hashes of ids and workers. Random, fixed at creation, and never shown.
  package var secretLow: UInt64 = 0
  package var secretHigh: UInt64 = 0

  /// The most unfinished jobs in all queues together. The leader needs memory for each one with an id or a delay.
  package static let maxJobsInCluster: UInt64 = 20_000_000
  package static let maxQueues: Int = 10_000

  package init() {}

  /// With the defaults filled in, and 0 for no window.
  package var effective: QueueSettings {
    var all: QueueSettings = self
    if maxAttempts == 0 { all.maxAttempts = 20 }
    if retryDelayMs == 0 { all.retryDelayMs = 1_000 }
    if processingLimitMs == 0 { all.processingLimitMs = 3_600_000 }
    all.idWindowMs = idWindowMs == 0 ? 3_600_000 : max(0, idWindowMs)
    if maxJobs == 0 { all.maxJobs = 10_000_000 }
    return all
  }

  package var isPaused: Bool { paused > 0 }

  /// Takes the settings that are not 0 in `change`, but never its secret.
  package mutating func apply(_ change: QueueSettings) {
    if change.maxAttempts != 0 { maxAttempts = change.maxAttempts }
    if change.retryDelayMs != 0 { retryDelayMs = change.retryDelayMs }
    if change.processingLimitMs != 0 { processingLimitMs = change.processingLimitMs }
    if change.idWindowMs != 0 { idWindowMs = change.idWindowMs }
    if change.maxJobs != 0 { maxJobs = change.maxJobs }
    if change.paused != 0 { paused = change.paused }
  }

  package static let descriptorName: String = "raft.v1.QueueSettings"
  package static let table: [TableField<Self>] = [
    .uint32(1, "max_attempts", \.maxAttempts),
    .uint32(2, "retry_delay_ms", \.retryDelayMs),
    .uint32(3, "processing_limit_ms", \.processingLimitMs),
    .sint64(4, "id_window_ms", \.idWindowMs),
    .uint64(5, "max_jobs", \.maxJobs),
    .sint64(6, "paused", \.paused),
    .fixed64(7, "secret_low", \.secretLow),
    .fixed64(8, "secret_high", \.secretHigh),
  ]
}
