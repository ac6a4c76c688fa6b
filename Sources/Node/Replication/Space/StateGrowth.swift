import CommitLog
import LogState
import Maintenance
import Raft

/// Bounds the size of the state at the log's end: the last measured size, and the most that the entries since can have added.
/// It needs to know no table. Measuring takes a serialization, so it is repeated only when the bound has grown by a share of the size.
struct StateGrowth: Sendable {
  /// How often a nearly full server looks whether its state has shrunk, in nanoseconds. That takes a small share of its time.
  private static func interval(for size: StateSize) -> UInt64 { max(500_000_000, 50 * size.bytes) }

  /// The sum of `most(by:)` over all entries of this process.
  private(set) var total: UInt64 = 0
  private var logs: UInt64 = 0
  /// The last request for a measurement.
  private var asked: (growth: UInt64, index: UInt64, time: Instant) = (0, 0, .zero)
  /// `total` after the last snapshot, and the size of its state.
  private var snapshot: (growth: UInt64, bytes: UInt64) = (0, 0)

  /// A checkpoint stores a change as its entry does, with a time. Parts add links to their log, and a request to their producer.
  static func most(by entry: PendingEntry) -> UInt64 {
    UInt64(2 * entry.body.count + 4 * entry.parts.count + (entry.header.producerID == 0 ? 0 : 24))
  }

  /// - Parameter logs: the number of named logs after the entry.
  mutating func add(_ entry: PendingEntry, logs: Int) {
    total += Self.most(by: entry)
    self.logs = UInt64(logs)
  }

  /// Call when a snapshot has replaced the state.
  mutating func replaced(bytes: UInt64, logs: Int) {
    total += 1
    (self.logs, snapshot) = (UInt64(logs), (total, bytes))
  }

  /// The most by which the state can exceed `size.withAllowance`.
  func unmeasured(since size: StateSize) -> UInt64 {
    let replaced: UInt64 =
      size.growth < snapshot.growth ? max(snapshot.bytes, size.bytes) : size.bytes
    let newLogs: UInt64 = logs - min(logs, size.logs)
    return replaced - size.bytes + total - size.growth + newLogs * StateSize.bytesOfLog
  }

  /// Returns `total` as of the applied state, if that state is to be measured now.
  @inline(__always)
  mutating func ask(
    after size: StateSize, headroom: UInt64, lacksSpace: Bool, applied index: UInt64,
    pending entries: () -> [PendingEntry], at now: Instant
  ) -> UInt64? {
    guard size.growth == asked.growth, total > size.growth,
      size.growth < snapshot.growth || unmeasured(since: size) > headroom / 2
        || lacksSpace
          && (logs < size.logs / 2 || now.since(asked.time) >= Self.interval(for: size)),
      index != asked.index
    else { return nil }
    let pending: UInt64 = entries().reduce(0) { $0 + Self.most(by: $1) }
    asked.index = index
    guard total > size.growth + pending else { return nil }
    (asked.growth, asked.time) = (total - pending, now)
    return asked.growth
  }
}
