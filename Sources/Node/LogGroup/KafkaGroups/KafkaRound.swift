import ClusterProtocol
import LogState
import Raft

/// What only the leader's memory has of a group of Kafka clients: waiting requests and timers.
struct KafkaRound {
  /// Ids of requests, by member: joins while the group is joining, syncs while it is syncing.
  var waiting: [String: UInt64] = [:]
  /// The members that have not asked for their assignment in this generation.
  var unsynced: Set<String> = []
  /// By when all members must have joined, or have asked for their assignment.
  var deadline = Instant.never
  /// Of the members that do not wait: a connection sends no heartbeat behind a waiting request.
  private(set) var sessions = Deadlines<String>()
  /// No timer ends earlier. A heartbeat does not move this.
  private(set) var due = Instant.never

  /// Gives all members their full time again.
  mutating func restartTimers(of group: KafkaGroup, at now: Instant) {
    sessions = Deadlines()
    if group.phase == .syncing { unsynced = Set(group.members.map(\.id)).subtracting(waiting.keys) }
    if group.phase == .joining || !unsynced.isEmpty { setDeadline(of: group, at: now) }
    follow(group, at: now)
  }

  mutating func setDeadline(of group: KafkaGroup, at now: Instant) {
    deadline = now + UInt64(group.members.lazy.map(\.rebalanceMs).max() ?? 0) * 1_000_000
  }

  mutating func renew(_ member: KafkaMemberState, at now: Instant) {
    guard waiting[member.id] == nil else { return }
    sessions.restart(member.id, milliseconds: UInt64(member.sessionMs), at: now)
  }

  /// Starts and stops sessions after a change of the members or of `waiting`.
  mutating func follow(_ group: KafkaGroup, at now: Instant) {
    let timed = group.members.filter { waiting[$0.id] == nil }
    sessions.keep(timed.map { ($0.id, UInt64($0.sessionMs)) }, at: now)
    due = min(deadline, sessions.next)
  }
}
