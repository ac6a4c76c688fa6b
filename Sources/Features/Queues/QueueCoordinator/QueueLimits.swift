/// Limits for all queues of a cluster together. They bound the leader's memory, and the replicated state.
package struct QueueLimits: Sendable {
  package var workers: Int = 50_000
  /// Beyond this, workers wait.
  package var runningJobs: Int = 1_000_000
  /// The ids of finished jobs. Beyond this, the queues with the most ids forget their oldest ones early.
  package var endedIDs: Int = 6_000_000
  /// One step of a scan reads so many records; large ones count several times. At least 4.
  package var scanRecords: Int = 16_384

  package var schedules: Int = 10_000
  package var scheduleBytes: Int = 16 << 20

  package init() {}

  /// Whether workers without jobs are forgotten early.
  func isCrowded(workers count: Int) -> Bool { count > workers / 2 }
}
