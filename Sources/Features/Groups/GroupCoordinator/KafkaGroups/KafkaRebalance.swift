import ClusterProtocol
import KafkaWire
import LogState
import Mutants
import Raft

/// One step of Kafka's classic group protocol, on a copy of a group. Members' metadata and assignments are opaque,
/// except to `CooperativeOwners`.
///
/// Only a change of the phase or a timer visits all members, so a rebalance takes linear time.
struct KafkaRebalance: KafkaStep {
  private(set) var group: KafkaGroup
  private(set) var round: KafkaRound
  private(set) var answers: [Answer] = []
  /// The topics that all members together have named, if the step has begun a generation that each of them has joined.
  private(set) var namedTopics: SortedMap<String, Void>?
  let work: Int = 0
  /// The members that have begun or ceased to wait.
  private var moved: [String] = []
  private let now: Instant

  init(_ group: KafkaGroup, _ round: KafkaRound, at now: Instant) {
    (self.group, self.round, self.now) = (group, round, now)
  }

  mutating func join(
    _ join: KafkaJoin, _ request: KafkaGroupRequest, id: UInt64, isPromised: Bool
  ) throws(KafkaGroupRefusal) {
    let (member, old) = try group.joiner(join, request, isPromised: isPromised)
    if group.members.isEmpty {
      (group.protocolType, group.serverAssigns) = (join.protocolType, false)
    }
    put(member, replacing: old)
    guard group.protocolType == join.protocolType, !join.protocolType.isEmpty,
      member.protocols.contains(where: { group.members.allSupport($0.name) })
    else { throw .noCommonProtocol }
    if let old, keepsGeneration(old, member, join),
      old.protocols.map(\.name) == member.protocols.map(\.name)
        || group.preferredProtocol == group.protocolName
    {
      // A static leader that has restarted must know that it leads: in Java, only leaders look for new partitions (KIP-814).
      // `sync` ignores the assignments that it computes.
      return answers.append((id, generation(for: member.id)))
    }
    beginRebalance()
    for topic in join.topics where round.topics[topic] == nil { round.topics[topic] = () }
    wait(member.id, id)
  }

  mutating func sync(
    _ assignments: [String: [UInt8]], _ request: KafkaGroupRequest, id: UInt64
  ) throws(KafkaGroupRefusal) {
    let member = try group.currentMember(request.claim, of: request.subject)
    guard group.phase != .joining else { throw .rebalancing }
    round.unsynced[member.id] = nil
    if round.unsynced.isEmpty { round.deadline = .never }
    guard group.phase == .syncing else {
      // The server may have assigned since the member's join. Java's client refuses an assignment without bytes.
      let hasMissed: Bool = member.consumer != nil && member.assignment.isEmpty
      let bytes: [UInt8] = hasMissed ? ConsumerAssignment(topics: []).bytes : member.assignment
      return answers.append((id, .assigned(bytes)))
    }
    wait(member.id, id)
    guard member.id == group.leader else { return }
    group.phase = .stable
    let owners: CooperativeOwners? = round.mayMixGenerations ? CooperativeOwners(in: group) : nil
    for var member in group.members {
      let given: [UInt8] = assignments[member.id] ?? []
      member.assignment = owners?.restrict(given, of: member.id) ?? given
      group.put(member)
      answer(member.id, .assigned(member.assignment))
    }
  }

  mutating func leave(_ claims: [KafkaMemberClaim], id: UInt64) {
    let (leaving, results) = group.leavers(claims)
    remove(leaving)
    answers.append((id, .each(results)))
  }

  mutating func checkTimers() {
    remove(Set(round.takeExpired(at: now)))
    guard round.deadline <= now else { return }
    guard group.phase == .joining else { return remove(Set(round.unsynced.keys)) }
    // A static member stays until its session ends.
    let late = group.members.filter { round.waiting[$0.id] == nil && $0.instance.isEmpty }
    remove(Set(late.map(\.id)))
    if round.waiting.isEmpty { round.setDeadline(of: group, at: now) } else { beginGeneration() }
  }

  mutating func finish() {
    if group.phase == .joining {
      let needed = Mutant.rebalanceEndsEarly.isOn ? 1 : group.members.count
      if group.members.isEmpty {
        group.clear()
      } else if round.waiting.count >= needed {
        beginGeneration()
      }
    }
    if group.phase == .stable, round.unsynced.isEmpty { round.mayMixGenerations = false }
    round.follow(moved + group.editedMembers, of: group, at: now)
  }

  private func keepsGeneration(
    _ old: KafkaMemberState, _ new: KafkaMemberState, _ join: KafkaJoin
  ) -> Bool {
    guard old.id == new.id else {
      let name = group.protocolName
      return group.phase == .stable
        && join.mayResume(
          old.metadata(for: name) ?? [], new.metadata(for: name) ?? [], old.assignment)
    }
    // The member has lost an answer. But a leader joins a stable group to assign anew, as for new partitions.
    return old.protocols == new.protocols
      && (group.phase == .syncing || group.phase == .stable && new.id != group.leader)
  }

  private mutating func put(_ member: KafkaMemberState, replacing old: KafkaMemberState?) {
    if let old, old.id != member.id {
      group.remove(member: old.id)
      answer(old.id, .failed(.fencedInstance))
      if round.unsynced[old.id].take() != nil { round.unsynced[member.id] = () }
      if group.leader == old.id { group.leader = member.id }
    }
    group.put(member)
  }

  private mutating func remove(_ ids: Set<String>) {
    guard !ids.isEmpty else { return }
    for id in ids.sorted() {
      group.remove(member: id)
      answer(id, .failed(.unknownMember))
    }
    beginRebalance()
  }

  private mutating func beginRebalance() {
    guard group.phase != .joining else { return }
    for member in group.members { answer(member.id, .failed(.rebalancing)) }
    (group.phase, round.unsynced) = (.joining, SortedMap())
    round.setDeadline(of: group, at: now)
  }

  private mutating func beginGeneration() {
    group.beginGeneration()
    (group.phase, group.protocolName) = (.syncing, group.preferredProtocol ?? "")
    let joined = group.members.map(\.id).filter { round.waiting[$0] != nil }
    // Connect's leader remembers earlier assignments, so it stays if it can.
    if !joined.contains(group.leader) { group.leader = joined[0] }
    if joined.count == group.members.count { namedTopics = round.topics }
    round.topics = SortedMap()
    for var member in group.members {
      round.unsynced[member.id] = ()
      guard member.consumer.take() != nil else { continue }
      group.put(member)
      round.mayMixGenerations = true
    }
    round.setDeadline(of: group, at: now)
    for member in joined { answer(member, generation(for: member)) }
  }

  private func generation(for member: String) -> KafkaGroupOutcome {
    let mayBeMixed: Bool = round.mayMixGenerations || group.members[member]?.consumer != nil
    return .joined(group.answer(toJoinOf: member, mayBeMixed: mayBeMixed))
  }

  private mutating func wait(_ member: String, _ id: UInt64) {
    answer(member, .failed(.rebalancing))
    round.waiting[member] = id
    moved.append(member)
  }

  private mutating func answer(_ member: String, _ outcome: KafkaGroupOutcome) {
    guard let id = round.waiting[member].take() else { return }
    answers.append((id, outcome))
    moved.append(member)
  }
}

extension KafkaGroup {
  /// The answer to a classic member's join.
  /// - Parameter mayBeMixed: whether members may still have their assignments from the server.
  func answer(toJoinOf member: String, mayBeMixed: Bool) -> KafkaGeneration {
    var shown: [KafkaMemberState] = member == leader ? Array(members) : []
    if !shown.isEmpty, mayBeMixed, let owners = CooperativeOwners(in: self) {
      shown = shown.map { owners.restate($0, inGeneration: generation - 1) }
    }
    return KafkaGeneration(
      number: members[member].map { Int32(clamping: epoch(of: $0)) } ?? generation,
      protocolName: protocolName, leader: leader, member: member, members: shown)
  }

  /// Of the protocols that all members support, the one that most of them prefer.
  var preferredProtocol: String? {
    let common = (Array(members).first?.protocols ?? []).map(\.name).filter(members.allSupport)
    var votes = common.map { _ in 0 }
    for member in members {
      let choice = member.protocols.lazy.compactMap { common.firstIndex(of: $0.name) }.first
      if let choice { votes[choice] += 1 }
    }
    return votes.max().flatMap { votes.firstIndex(of: $0) }.map { common[$0] }
  }
}
