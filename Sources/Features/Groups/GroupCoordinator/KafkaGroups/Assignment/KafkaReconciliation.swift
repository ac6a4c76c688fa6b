import ClusterProtocol
import KafkaWire
import LogState
import Raft

/// One step of a group whose partitions the server assigns (KIP-848), on a copy of the group. No request waits for another
/// member, and a member whose target stays the same notices nothing. Members of the classic protocol take part by joining again.
struct KafkaReconciliation: KafkaStep {
  private(set) var group: KafkaGroup
  private(set) var round: KafkaRound
  private(set) var answers: [Answer] = []
  private(set) var namedTopics: SortedMap<String, Void>?
  private(set) var work: Int = 0
  private let logs: LogTable
  private let now: Instant
  private let scope: KafkaTargets.Scope

  init(
    _ group: KafkaGroup, _ round: KafkaRound, _ logs: LogTable, at now: Instant,
    assigning scope: KafkaTargets.Scope
  ) {
    (self.group, self.round, self.logs) = (group, round, logs)
    (self.now, self.scope) = (now, scope)
  }

  private mutating func heartbeat(_ beat: KafkaHeartbeat, _ request: KafkaGroupRequest, id: UInt64)
    throws(KafkaGroupRefusal)
  {
    let claim: KafkaMemberClaim = request.claim
    var member: KafkaMemberState
    if claim.generation == KafkaHeartbeat.joinEpoch {
      member = try enter(beat, request)
    } else {
      member = try group.consumer(claim, of: request.subject)
      if claim.generation < 0 || request.reports { try round.admit(beat.connection, of: member.id) }
      if claim.generation < 0 {
        leave(member, restarts: claim.generation == KafkaHeartbeat.restartEpoch)
        return answers.append((id, .done))
      }
      if beat.hasSettings {
        member = put(beat.applied(to: member), replacing: member, matched: beat.matched)
      }
    }
    // A new session begins with the answer that has its interval.
    let times: KafkaGroupSettings = group.settings.inForce(
      defaultSessionMs: beat.newMember.sessionMs > 0 ? beat.newMember.sessionMs : member.sessionMs)
    member.sessionMs = times.sessionMs
    var state: KafkaConsumerState = member.consumer ?? .init()
    let joins: Bool = claim.generation == KafkaHeartbeat.joinEpoch
    let isCurrent: Bool = joins || claim.generation == state.epoch
    let hasReleased: Bool =
      joins || beat.owned.map { state.report($0, isCurrent: isCurrent) } == true
    // A member that has missed an answer gets it again, so it is never more than one epoch behind.
    if isCurrent { advance(&state, of: member) }
    if hasReleased || state.assigned != member.consumer?.assigned {
      state.beginEpoch(in: &group, fences: hasReleased)
    }
    if joins { state.previousEpoch = state.epoch }
    store(member, with: state, hasReleased: hasReleased)
    let isKnown: Bool =
      claim.generation == state.epoch && beat.owned == nil && state.unconfirmed.isEmpty
    let share = KafkaShare(
      epoch: Int32(clamping: state.epoch), partitions: isKnown ? nil : state.assigned,
      intervalMs: times.heartbeatMs)
    answers.append((id, .share(share)))
  }

  mutating func join(_ join: KafkaJoin, _ request: KafkaGroupRequest, id: UInt64, isPromised: Bool)
    throws(KafkaGroupRefusal)
  {
    var (member, old) = try group.joiner(join, request, isPromised: isPromised)
    guard join.protocolType == group.protocolType,
      let subscription = ClassicSubscription(of: member, logs)
    else {
      throw .noCommonProtocol
    }
    try round.admit(join.connection, of: member.id)
    if old?.id != member.id { member.consumer = KafkaConsumerState() }
    member.consumer?.topics = subscription.topics
    member.consumer?.target = old?.consumer?.target ?? []
    member = put(member, replacing: old)
    // The group must be able to go back to the classic protocol.
    guard member.protocols.contains(where: { group.members.allSupport($0.name) }) else {
      throw .noCommonProtocol
    }
    answerJoin(of: member, owning: subscription.owned, id: id)
  }

  mutating func sync(_: [String: [UInt8]], _ request: KafkaGroupRequest, id: UInt64)
    throws(KafkaGroupRefusal)
  {
    let member: KafkaMemberState = try group.currentMember(request.claim, of: request.subject)
    // A takeover can precede a member's first assignment, and Java's client refuses one without bytes.
    let assignment = ConsumerAssignment(topics: logs.topics(of: member.consumer?.assigned ?? []))
    work += member.consumer?.assigned.count ?? 0
    answers.append((id, .assigned(assignment.bytes)))
  }

  /// A heartbeat of either protocol. A classic member is asked to join again if that would take it closer to its target.
  mutating func heartbeat(_ request: KafkaGroupRequest, id: UInt64) throws(KafkaGroupRefusal) {
    if case .consumerHeartbeat(let beat) = request.action {
      return try heartbeat(beat, request, id: id)
    }
    let member: KafkaMemberState = try group.currentMember(request.claim, of: request.subject)
    var state: KafkaConsumerState = member.consumer ?? .init()
    advance(&state, of: member)
    round.awaitRelease(by: member, anew: false, at: now)
    answers.append(
      (id, state == member.consumer && !state.holdsSurplus ? .done : .failed(.rebalancing)))
  }

  mutating func leave(_ claims: [KafkaMemberClaim], id: UInt64) {
    let (leaving, results) = group.leavers(claims)
    remove(leaving.sorted())
    answers.append((id, .each(results)))
  }

  mutating func checkTimers() {
    remove(round.takeExpired(at: now))
    assignIfDue()
  }

  mutating func finish() {
    guard !group.members.isEmpty else { return group.clear() }
    guard group.serverAssigns else { return }
    guard group.members.classicCount < group.members.count else { return goBack(to: .joining) }
    if group.phase != .assigning {
      group.phase = group.members.reconcilingCount > 0 ? .reconciling : .stable
    }
    round.follow(group.editedMembers, of: group, at: now)
  }

  // MARK: Membership

  /// Adds a member, or lets one begin anew. A client drops all its partitions before it joins.
  private mutating func enter(_ beat: KafkaHeartbeat, _ request: KafkaGroupRequest)
    throws(KafkaGroupRefusal) -> KafkaMemberState
  {
    let claim: KafkaMemberClaim = request.claim
    if !group.serverAssigns { try takeOver() }
    let old: KafkaMemberState? = group.members[claim.id] ?? group.members[instance: claim.instance]
    if let old, old.id == claim.id {
      guard old.subject.utf8.elementsEqual(request.subject.utf8), !old.isClassic else {
        throw .unknownMember
      }
      guard old.instance.utf8.elementsEqual(claim.instance.utf8) else { throw .fencedInstance }
    } else if let old, !old.isClassic, old.consumer?.isAway != true {
      throw .unreleasedInstance
    }
    try round.admit(beat.connection, of: claim.id)
    var member: KafkaMemberState = beat.applied(to: beat.newMember)
    (member.id, member.instance, member.subject) = (claim.id, claim.instance, request.subject)
    member.consumer?.target = old?.consumer?.target ?? []
    return put(member, replacing: old, matched: beat.matched)
  }

  /// Converts a classic group, in any phase.
  private mutating func takeOver() throws(KafkaGroupRefusal) {
    let (waiting, wasJoining): (SortedMap<String, UInt64>, Bool) = (
      round.waiting, group.phase == .joining
    )
    try group.adoptAssignments(logs)
    round = KafkaRound()
    round.restartTimers(of: group, at: now)
    for (name, id) in zip(waiting.keys, waiting.values) {
      if wasJoining, let member = group.members[name],
        let subscription = ClassicSubscription(of: member, logs)
      {
        answerJoin(of: member, owning: subscription.owned, id: id)
      } else {
        answers.append((id, .failed(.rebalancing)))
      }
    }
  }

  /// The members keep their epochs until the next rebalance ends, so that they can commit what they give up.
  private mutating func goBack(to phase: KafkaGroup.Phase) {
    (group.serverAssigns, group.phase) = (false, phase)
    group.protocolName = phase == .stable ? group.preferredProtocol ?? "" : ""
    round = KafkaRound()
    round.restartTimers(of: group, at: now)
  }

  /// Whether all members are classic, and have what a new computation would give them.
  private var needsNoServer: Bool {
    group.members.classicCount == group.members.count && group.members.reconcilingCount == 0
      && group.phase != .assigning && round.targets.due == .never
      && !round.targets.areOutdated(by: logs)
  }

  /// Returns the member with its new target.
  private mutating func put(
    _ new: KafkaMemberState, replacing old: KafkaMemberState?, matched: [String]? = nil
  ) -> KafkaMemberState {
    var member: KafkaMemberState = new
    let before: [String]? = old.map { group.topics(of: $0) }
    // They may also be those of other members.
    let changesMatches: Bool = matched.map { $0 != group.matches.topics(of: new) } ?? false
    if let old, old.id != new.id { group.remove(member: old.id) }
    group.put(member)
    if let matched { group.setMatches(of: member, to: matched) }
    let topics: [String] = group.topics(of: member)
    // A classic member cannot name an assignor, so a change of the protocol is no new vote.
    let votes: Bool =
      new.isClassic == old?.isClassic && new.consumer?.assignor != old?.consumer?.assignor
    if let state = new.consumer, changesMatches || topics != before || votes {
      member.consumer?.target = state.target.within(topics, logs)
      group.put(member)
      group.phase = .assigning
      round.targets.schedule(at: now)
      // Beyond a limit, the step will be refused.
      if group.exceededLimit == nil { assignIfDue() }
    }
    return group.members[member.id] ?? member
  }

  private mutating func leave(_ leaver: KafkaMemberState, restarts: Bool) {
    guard restarts, !leaver.instance.isEmpty else { return remove([leaver.id]) }
    var state: KafkaConsumerState = leaver.consumer ?? .init()
    state.keepOnly([])
    state.isAway = true
    store(leaver, with: state, hasReleased: true)
  }

  /// Leaves the new targets to the timer, so that no limit keeps a member from leaving.
  private mutating func remove(_ ids: [String]) {
    guard !ids.isEmpty else { return }
    for id in ids { group.remove(member: id) }
    group.phase = .assigning
    round.targets.schedule(at: now)
  }

  // MARK: Partitions

  private mutating func assignIfDue() {
    guard round.targets.due <= now, group.members.classicCount < group.members.count else { return }
    if scope != .nothing {
      work += round.targets.update(&group, logs, addsPartitions: scope == .all, at: now)
    }
    guard scope == .all else {
      group.phase = .assigning
      return round.targets.postpone(at: now)
    }
    var named = SortedMap<String, Void>()
    for topic in round.targets.topics.keys.sorted() { named[topic] = () }
    namedTopics = named
  }

  private mutating func advance(_ state: inout KafkaConsumerState, of member: KafkaMemberState) {
    guard !state.isAtTarget else { return }
    // It may get back what it has just released.
    var released: KafkaMemberState = member
    released.consumer = state
    group.put(released)
    work += state.target.count + state.assigned.count
    state.advance(logs, topics: group.topics(of: member)) { !group.members.holds($0) }
  }

  private mutating func answerJoin(of joiner: KafkaMemberState, owning owned: [UInt64], id: UInt64)
  {
    var (member, state): (KafkaMemberState, KafkaConsumerState) = (
      joiner, joiner.consumer ?? .init()
    )
    let hasReleased: Bool = state.keepOnly(owned) || state.epoch == 0
    advance(&state, of: member)
    state.beginEpoch(in: &group, fences: hasReleased)
    // It takes its partitions before it joins again.
    state.unconfirmed = []
    // The classic protocol needs it after going back, when no limit may refuse its bytes.
    member.assignment = ConsumerAssignment(topics: logs.topics(of: state.assigned)).bytes
    store(member, with: state, hasReleased: hasReleased)
    guard !needsNoServer else {
      // A static member has replaced the last one of the new protocol. As the leader, it looks for new partitions.
      goBack(to: .stable)
      group.leader = member.id
      return answers.append((id, .joined(group.answer(toJoinOf: member.id, mayBeMixed: true))))
    }
    let generation = KafkaGeneration(
      number: group.generation, protocolName: member.protocols.first?.name ?? "", leader: "",
      member: member.id, members: [])
    answers.append((id, .joined(generation)))
  }

  /// A member's rebalance timeout starts when it learns which partitions to revoke.
  private mutating func store(
    _ old: KafkaMemberState, with state: KafkaConsumerState, hasReleased: Bool
  ) {
    let beginsRevoking: Bool = old.consumer?.revoking.isEmpty == true && !state.revoking.isEmpty
    var member: KafkaMemberState = old
    member.consumer = state
    group.put(member)
    round.awaitRelease(by: member, anew: hasReleased || beginsRevoking, at: now)
  }
}
