import ClusterProtocol
import LogState
import Raft

/// Running timers, by what they are for.
struct Deadlines<Key: Hashable & Comparable> {
  private var ends: [Key: Instant] = [:]

  var next: Instant { ends.values.min() ?? .never }

  /// Keeps only these timers. Those that do not run yet start now.
  mutating func keep(_ timers: [(key: Key, milliseconds: UInt64)], at now: Instant) {
    ends = Dictionary(timers.map { ($0.key, ends[$0.key] ?? now + $0.milliseconds * 1_000_000) }) {
      $1
    }
  }

  mutating func restart(_ key: Key, milliseconds: UInt64, at now: Instant) {
    ends[key] = now + milliseconds * 1_000_000
  }

  func expired(at now: Instant) -> [Key] { ends.filter { $0.value <= now }.keys.sorted() }
}

/// The sessions of a group's members, on the leader. Knows nothing of slots.
struct MemberSessions {
  private var deadlines = Deadlines<UInt64>()

  var due: Instant { deadlines.next }

  mutating func follow(_ members: [GroupMemberState], at now: Instant) {
    deadlines.keep(members.map { ($0.id, UInt64($0.sessionMs)) }, at: now)
  }

  mutating func renew(_ member: GroupMemberState, at now: Instant) {
    deadlines.restart(member.id, milliseconds: UInt64(member.sessionMs), at: now)
  }

  func expired(at now: Instant) -> [UInt64] { deadlines.expired(at: now) }
}

/// When the back-offs of a group's slots end, and by when slots must be released; on the leader.
struct SlotTimers {
  /// The time between two probes is this fraction of the outage so far, but at least `minProbeMs`.
  private static let probesPerOutage: UInt64 = 16
  private static let minProbeMs: UInt64 = 2_000

  private var pauses = Deadlines<UInt32>()
  /// In an outage, the slots take turns to end their back-off early. One success then resumes all.
  private var probe: Deadlines<UInt32> = Deadlines()
  private(set) var releases = Deadlines<UInt32>()

  var due: Instant { min(pauses.next, probe.next, releases.next) }

  func resumable(at now: Instant) -> [UInt32] { pauses.expired(at: now) + probe.expired(at: now) }

  /// Nil if time does not end the pause.
  private static func pauseMs(_ slot: GroupSlotState, _ settings: GroupSettings, _ time: UInt64)
    -> UInt64?
  {
    if slot.retryAt != 0 {
      let left: UInt64 = (max(slot.retryAt, time) - time) / 1_000_000
      return min(left + 1, UInt64(GroupSlotState.maxRetryAfterMs))
    }
    if slot.isRejected, settings.deadLetterLog.isEmpty { return nil }
    // Other records need the chance to succeed before this one kills the next worker.
    if slot.isIsolated, slot.owner == 0, settings.maxAttempts == 0 { return nil }
    let first = UInt64(settings.retryMs)
    return max(first, min(GroupSlotState.maxPauseMs, first << min(16, Int(slot.attempts) - 1)))
  }

  /// - Parameter time: the log time at `now`.
  mutating func follow(_ group: ConsumerGroup, at now: Instant, time: UInt64) {
    let settings: GroupSettings = group.settings
    let paused: [GroupSlotState] = group.slots.filter(\.isPaused)
    pauses.keep(
      paused.compactMap { slot in Self.pauseMs(slot, settings, time).map { (slot.slot, $0) } },
      at: now)
    let next: GroupSlotState? = paused.filter { $0.suggestsOutage(settings) && !$0.isIsolated }
      .min { $0.failedAt < $1.failedAt }
    let probeMs: UInt64 = max(
      Self.minProbeMs, UInt64(settings.retryMs), UInt64(next?.failingMs ?? 0) / Self.probesPerOutage
    )
    probe.keep(next.map { [($0.slot, probeMs)] } ?? [], at: now)
    releases.keep(
      group.slots.filter(\.mustRelease).map { ($0.slot, Self.releaseMs(of: $0, in: group)) },
      at: now)
  }

  mutating func restartReleases(of member: UInt64, in group: ConsumerGroup, at now: Instant) {
    for slot in group.slots where slot.mustRelease && slot.owner == member {
      releases.restart(slot.slot, milliseconds: Self.releaseMs(of: slot, in: group), at: now)
    }
  }

  private static func releaseMs(of slot: GroupSlotState, in group: ConsumerGroup) -> UInt64 {
    UInt64(group.settings.processingLimitMs)
      + UInt64(max(group.settings.sessionMs, group.member(slot.owner)?.sessionMs ?? 0))
  }
}
