import ClusterProtocol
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
  /// The marks that were renewed for expired tombstones, by the id of the log.
  private var rechecks: [UInt64: (end: UInt64, period: UInt64)] = [:]
  /// The ids of the logs whose last pass has left out new records, until the next look at them.
  var unfinished: Set<UInt64> = []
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

  /// The nanoseconds between two checks of a log's tombstones, if all have expired before and had to stay; otherwise 0.
  func recheckPeriod(of log: NamedLog) -> UInt64 {
    guard let recheck = rechecks[log.id], recheck.end == log.compaction.tombstones.last?.end else {
      return 0
    }
    return recheck.period
  }

  /// Doubles that period if the new mark only renews the last one. A check reads the whole topic, and a value may stay for ever.
  mutating func noteMark(end: UInt64, of log: NamedLog, _ settings: CompactionSettings) {
    guard end == log.compaction.tombstones.last?.end else { return }
    let period: UInt64 = max(2 * recheckPeriod(of: log), settings.quietTime / 4)
    rechecks[log.id] = (end: end, period: min(period, settings.interval))
  }

  mutating func forgetRechecks(of log: NamedLog) { rechecks[log.id] = nil }

  /// Ends a round, and forgets the logs that have nothing left to compact.
  mutating func finish(_ logs: LogTable) {
    unfinished = unfinished.filter { logs[id: $0] != nil }
    delays = delays.filter { logs[id: $0.key]?.awaitsCompaction == true }
    rechecks = rechecks.filter { logs[id: $0.key]?.awaitsCompaction == true }
    limitedLogs = delays.values.filter { $0.fitsAt != nil }.map(\.name).sorted()
  }
}
