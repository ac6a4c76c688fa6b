import ClusterProtocol
import CommitLog
import LogState
import Raft

/// The logs that the leader leaves alone for a while: after a look at them, a failure, or a pass that was too large.
struct CompactionDelays: Sendable {
  private struct Delay {
    let name: String
    /// The delay ends when the log's settings change.
    let settings: LogSettings
    let end: Instant
    var setbacks: UInt64 = 0
    /// If the pass was too large: the size of all vectors at which it would fit.
    var fitsAt: Int?
  }

  private var delays: [UInt64: Delay] = [:]
  /// As in `CompactionStatus`, as of the last call of `finish`.
  private(set) var limitedLogs: [String] = []

  func holdsBack(_ log: NamedLog, vectorBytes: Int, at now: Instant) -> Bool {
    guard let delay = delays[log.id] else { return false }
    return now < delay.end && vectorBytes > delay.fitsAt ?? -1 && delay.settings == log.settings
  }

  mutating func pause(_ log: NamedLog, until end: Instant) {
    delays[log.id] = Delay(name: log.name, settings: log.settings, end: end)
  }

  /// Each setback in a row doubles the pause, up to 512 times `first`.
  mutating func backOff(_ log: NamedLog, first: UInt64, fitsAt: Int? = nil, at now: Instant) {
    let count: UInt64 = delays[log.id]?.setbacks ?? 0
    let length: UInt64 = first << min(count, 9)
    delays[log.id] = Delay(
      name: log.name, settings: log.settings, end: now + length, setbacks: count + 1, fitsAt: fitsAt
    )
  }

  /// Ends a round, and forgets the logs that have nothing left to compact.
  mutating func finish(_ logs: LogTable) {
    delays = delays.filter { logs[id: $0.key]?.awaitsCompaction == true }
    limitedLogs = delays.values.filter { $0.fitsAt != nil }.map(\.name).sorted()
  }
}
