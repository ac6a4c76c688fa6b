import Raft
import Replication

/// Group commit for workers: the next write waits a moment for those who have just got jobs, as it does for producers.
struct WorkerTiming {
  private var timing = ReplicaTiming()
  /// The writes that have granted jobs, until they are applied.
  private var open: [(lastEntry: UInt64, workers: Int, began: Instant)] = []

  /// - Parameter requests: how many wait for a write.
  func nextWrite(requests: Int) -> Instant {
    timing.start(queued: requests, now: 0).map { Instant(nanoseconds: $0) } ?? .zero
  }

  mutating func wrote(grants: Int, through entry: UInt64, at now: Instant) {
    if grants > 0 { open.append((entry, grants, now)) }
  }

  mutating func applied(through entry: UInt64, requests: Int, at now: Instant) {
    while let write = open.first, write.lastEntry <= entry {
      open.removeFirst()
      timing.wrote(
        write.workers, took: now.since(write.began), queued: requests, now: now.nanoseconds)
    }
  }
}
