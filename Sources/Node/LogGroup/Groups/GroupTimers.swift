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
  private static let maxPauseMs: UInt64 = 30_000

  private(set) var pauses = Deadlines<UInt32>()
  private(set) var releases = Deadlines<UInt32>()

  var due: Instant { min(pauses.next, releases.next) }

  mutating func follow(_ group: ConsumerGroup, at now: Instant) {
    let first = UInt64(group.settings.retryMs)
    func pause(_ slot: GroupSlotState) -> UInt64 {
      max(first, min(Self.maxPauseMs, first << min(16, Int(slot.attempts) - 1)))
    }
    pauses.keep(group.slots.filter(\.isPaused).map { ($0.slot, pause($0)) }, at: now)
    let limit = Self.releaseMs(group)
    releases.keep(group.slots.filter(\.mustRelease).map { ($0.slot, limit) }, at: now)
  }

  mutating func restartReleases(of member: UInt64, in group: ConsumerGroup, at now: Instant) {
    for slot in group.slots where slot.mustRelease && slot.owner == member {
      releases.restart(slot.slot, milliseconds: Self.releaseMs(group), at: now)
    }
  }

  private static func releaseMs(_ group: ConsumerGroup) -> UInt64 {
    UInt64(group.settings.processingLimitMs) + UInt64(group.settings.sessionMs)
  }
}
