import ClusterProtocol
import GroupCoordinator
import Replication
import LogState

/// Checks the committed entries of a group of Kafka clients, and the answers that its members get (rule 52).
struct KafkaGroupChecker {
  private(set) var breach: String?
  private(set) var group = ReplayedKafkaGroup()
  /// The metadata of all committed offsets.
  private(set) var commits: Set<String> = []
  /// Each member that a generation has had, by `key`.
  private var memberships: [String: KafkaMemberState] = [:]
  /// By term: a time before its beginning, and when each member has sent its last accepted heartbeat.
  private var termStarts: [UInt64] = []
  private var heartbeats: [String: UInt64] = [:]
  /// The members that have asked to leave.
  var leaving: Set<String> = []

  mutating func fail(_ text: String) { breach = breach ?? "Kafka group: \(text)" }

  mutating func note(highestTerm: UInt64, beganAfter time: UInt64) {
    while termStarts.count <= highestTerm { termStarts.append(time) }
  }

  /// - Parameter working: the consumers that use their assignment.
  mutating func follow(
    _ entry: CursorsEntry, term: UInt64, working: [KafkaMemberClaim], at now: UInt64
  ) {
    // An offset may have been accepted before or after each change in its entry.
    var entitled = committers
    for change in entry.kafkaGroups where change.name == ReplayedKafkaGroup.name {
      let before = group
      group.apply(change)
      guard !change.deletes else { continue }
      check(change, after: before, term: term, at: now)
      for (id, member) in group.members { memberships[Self.key(id, change.generation)] = member }
      entitled += committers
      for claim in working where claim.instance.isEmpty && claim.generation < change.generation {
        guard group.members[claim.id] != nil else { continue }
        fail(
          "two owners: generation \(change.generation) has \(claim.id), which still works in an earlier one"
        )
      }
    }
    for cursor in entry.cursors where cursor.name == ReplayedKafkaGroup.cursor {
      commits.insert(cursor.metadata)
      guard !entitled.contains(where: { cursor.metadata.hasPrefix($0 + " ") }) else { continue }
      fail(
        "not fenced: the commit \"\(cursor.metadata)\" is stored in generation \(group.head.generation)"
      )
    }
  }

  mutating func answered(_ call: KafkaConsumers.Call, _ outcome: KafkaGroupOutcome) {
    let claim = call.request.claim
    switch (call.request.action, outcome) {
    case (_, .joined(let new)) where memberships[Self.key(new.member, new.number)] == nil:
      fail("not committed: \(new.member) has learned generation \(new.number)")
    case (_, .assigned(let bytes)):
      guard let member = memberships[Self.key(claim.id, claim.generation)],
        member.assignment == bytes
      else { return fail("not committed: the assignment of \(claim)") }
      if bytes != KafkaConsumer.share(of: member, in: claim.generation) {
        fail("wrong assignment: \(claim) has got \"\(String(decoding: bytes, as: UTF8.self))\"")
      }
    case (.commit(let offsets), .each(let refusals)):
      guard commits.contains(offsets[0].metadata) != (refusals == [nil]) else { return }
      fail("not committed: \"\(offsets[0].metadata)\" has got \(refusals)")
    case (.heartbeat, .done): heartbeats[Self.key(claim.id, call.term)] = call.sent
    default: break
    }
  }

  private var committers: [String] {
    guard group.head.phase != KafkaGroup.Phase.syncing.rawValue else { return [] }
    return group.members.keys.map { Self.key($0, group.head.generation) }
  }

  private mutating func check(
    _ change: KafkaGroupChange, after before: ReplayedKafkaGroup, term: UInt64, at now: UInt64
  ) {
    if change.generation < before.head.generation {
      fail("generation \(change.generation) is used again")
    }
    let instances = group.members.values.map(\.instance).filter { !$0.isEmpty }
    if Set(instances).count < instances.count { fail("two owners: an instance has two members") }
    for id in change.left
    where !leaving.contains(id) && !instances.contains(before.members[id]?.instance ?? "") {
      let heard = heartbeats[Self.key(id, term)] ?? termStarts[min(Int(term), termStarts.count - 1)]
      guard now - heard < UInt64(KafkaConsumer.sessionMs) * 1_000_000 else { continue }
      fail("removed early: \(id), after \((now - heard) / 1_000_000) ms")
    }
  }

  private static func key(_ member: String, _ number: some BinaryInteger) -> String {
    "\(member) \(number)"
  }
}
