import ClusterProtocol
import LogState
import Raft

/// What only the leader's memory has of a group of Kafka clients: waiting requests and timers.
struct KafkaRound {
  /// Ids of requests, by member: joins while the group is joining, syncs while it is syncing.
  var waiting: SortedMap<String, UInt64> = SortedMap()
  /// The members that have not asked for their assignment in this generation.
  var unsynced: SortedMap<String, Void> = SortedMap()
  /// The topics that members have named since the rebalance began.
  var topics: SortedMap<String, Void> = SortedMap()
  /// By when all members must have joined, or have asked for their assignment.
  var deadline = Instant.never
  /// Their ends, for the members that do not wait: a connection sends no heartbeat behind a waiting request.
  private var sessions: SortedMap<String, Instant> = SortedMap()
  /// No session ends earlier. A heartbeat does not raise this.
  private var sessionsDue: Instant = .never

  /// No timer ends earlier.
  var due: Instant { min(deadline, sessionsDue) }

  /// Gives all members their full time again.
  mutating func restartTimers(of group: KafkaGroup, at now: Instant) {
    (sessions, sessionsDue) = (SortedMap(), .never)
    for member in group.members where waiting[member.id] == nil {
      renew(member, at: now)
      if group.phase == .syncing { unsynced[member.id] = () }
    }
    if group.phase == .joining || !unsynced.isEmpty { setDeadline(of: group, at: now) }
  }

  mutating func setDeadline(of group: KafkaGroup, at now: Instant) {
    deadline = now + UInt64(group.members.lazy.map(\.rebalanceMs).max() ?? 0) * 1_000_000
  }

  mutating func renew(_ member: KafkaMemberState, at now: Instant) {
    guard waiting[member.id] == nil else { return }
    let end: Instant = now + UInt64(member.sessionMs) * 1_000_000
    (sessions[member.id], sessionsDue) = (end, min(sessionsDue, end))
  }

  /// Starts and stops the sessions of members that have come or gone, or whose place in `waiting` has changed.
  mutating func follow(_ ids: [String], of group: KafkaGroup, at now: Instant) {
    for id in ids {
      guard let member = group.members[id], waiting[id] == nil else {
        sessions[id] = nil
        continue
      }
      if sessions[id] == nil { renew(member, at: now) }
    }
  }

  /// The members whose sessions have ended. The caller must remove them.
  mutating func takeExpired(at now: Instant) -> [String] {
    let ends: [Instant] = sessions.values
    sessionsDue = ends.filter { $0 > now }.min() ?? .never
    return zip(sessions.keys, ends).filter { $1 <= now }.map(\.0)
  }
}
