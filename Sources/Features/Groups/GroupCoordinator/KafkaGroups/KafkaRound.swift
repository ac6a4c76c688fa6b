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
  var targets: KafkaTargets = .init()
  /// Whether classic members may still have their assignments from the server. A new leader assumes so during a rebalance.
  var mayMixGenerations: Bool = false
  /// When the server's log last said that a limit keeps partitions from this group.
  var lastWarning: Instant?
  /// By when members must have released partitions. Their sessions end then at the latest.
  private var releases: SortedMap<String, Instant> = .init()
  /// While the server assigns: the number of the connection on which each member has last joined or reported.
  private var connections: SortedMap<String, UInt64> = .init()
  /// Their ends, for the members that do not wait: a connection sends no heartbeat behind a waiting request.
  private var sessions: SortedMap<String, Instant> = SortedMap()
  /// No session ends earlier. A heartbeat does not raise this.
  private var sessionsDue: Instant = .never

  /// No timer ends earlier.
  var due: Instant { min(deadline, sessionsDue, targets.due) }

  /// Gives all members their full time again.
  mutating func restartTimers(of group: KafkaGroup, at now: Instant) {
    (sessions, releases, sessionsDue) = (SortedMap(), SortedMap(), .never)
    if group.phase == .joining || group.phase == .syncing { mayMixGenerations = true }
    if group.serverAssigns { targets.schedule(at: now) }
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
    let end: Instant = min(
      now + UInt64(member.sessionMs) * 1_000_000, releases[member.id] ?? .never)
    (sessions[member.id], sessionsDue) = (end, min(sessionsDue, end))
  }

  /// Renews a session, but for no longer than the rebalance timeout while the member holds more than its target.
  mutating func awaitRelease(by member: KafkaMemberState, anew: Bool, at now: Instant) {
    if member.consumer?.holdsSurplus != true {
      releases[member.id] = nil
    } else if anew || releases[member.id] == nil {
      releases[member.id] = now + UInt64(member.rebalanceMs) * 1_000_000
    }
    renew(member, at: now)
  }

  /// A delayed request would release partitions that the member has got since, or undo its newer settings.
  mutating func admit(_ connection: ConnectionStamp?, of member: String) throws(KafkaGroupRefusal) {
    guard let connection else { return }
    guard connection.number >= connections[member] ?? 0 else { throw .staleConnection }
    connections[member] = connection.number
  }

  /// Starts and stops the sessions of members that have come or gone, or whose place in `waiting` has changed.
  mutating func follow(_ ids: [String], of group: KafkaGroup, at now: Instant) {
    for id in ids {
      guard let member = group.members[id], waiting[id] == nil else {
        sessions[id] = nil
        releases[id] = nil
        connections[id] = nil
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
