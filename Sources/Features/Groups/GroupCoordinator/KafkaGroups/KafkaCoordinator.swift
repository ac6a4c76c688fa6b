import ClusterProtocol
import CommitLog
import Mutants
package import Replication
import LogState
package import Raft

/// The leader's coordinator for groups of Kafka clients. It does no I/O and reads no clock. A new leader starts all
/// timers anew, so a failover causes no rebalance.
package final class KafkaCoordinator: Coordinator {
  /// Least time between two checks of the timers, in nanoseconds.
  private static let checkInterval: UInt64 = 20_000_000
  /// The longest one while there are members. If a check is late by as much, they could not reach this server.
  private static let maxInterval: UInt64 = 1_000_000_000
  /// Between two searches for abandoned groups, unless offsets expire sooner.
  private static let sweepInterval: UInt64 = 60_000_000_000
  /// Beyond so many unused ids, clients join without getting theirs first.
  private static let maxPromised = 10_000
  /// Least time between two warnings about one group, in nanoseconds.
  private static let warningInterval: UInt64 = 60_000_000_000

  /// By name, of the groups with members.
  private var rounds: [String: KafkaRound] = [:]
  /// The ids that were given out, and until when they are kept.
  private var promised: [String: Instant] = [:]
  /// By the id of a static member: the number of the connection on which it has got that id from this server.
  private var arrivals: [String: (group: String, connection: UInt64)] = [:]
  /// The leader's, as of the last `write`.
  private var term: UInt64 = 0
  private var queue: [(id: UInt64, request: KafkaGroupRequest)] = []
  /// The fields of those that `write` has yet to emit.
  private var warnings: [[String: String]] = []
  private var timersDue = Instant.never
  private var sweepDue = Instant.never
  /// The logs as of the last search for outdated targets. Each creation or deletion changes one of the numbers.
  private var lastSearch: (count: Int, lastID: UInt64, time: Instant)?
  private let sweepInterval: UInt64
  private let limits: GroupLimits
  private let settings: ReplicaSettings

  package init(_ limits: GroupLimits, _ settings: ReplicaSettings) {
    (self.limits, self.settings) = (limits, settings)
    let retention = limits.offsetRetention == 0 ? .max : limits.offsetRetention
    sweepInterval = max(Self.checkInterval, min(Self.sweepInterval, retention))
  }

  package var hasRequests: Bool { !queue.isEmpty }
  private var isStarted: Bool { sweepDue != .never }
  package var due: Instant { min(timersDue, sweepDue) }

  package func updateTimers(on host: any CoordinatorHost) {
    let hasTimers: Bool = isStarted ? due <= host.now : host.hasKafkaProducers
    guard hasRequests || hasTimers || host.hasKafkaGroups else { return }
    // Without room no rebalance can end, so all members keep their partitions.
    guard host.takesCommands else { return stop(on: host) }
    start(host.latest.kafkaGroups, at: host.now)
  }

  /// Starts the timers of all groups, unless they run.
  private func start(_ groups: KafkaGroupTable, at now: Instant) {
    guard !isStarted || now.since(timersDue) > Self.maxInterval else { return }
    (timersDue, sweepDue) = (.never, min(sweepDue, now + sweepInterval))
    for var group in groups.all where group.phase != .empty {
      if Mutant.failoverEndsSessions.isOn, var first = Array(group.members).first {
        first.sessionMs = 0
        group.put(first)
      }
      var round = rounds[group.name] ?? KafkaRound()
      round.restartTimers(of: group, at: now)
      keep(round, of: group, at: now)
    }
  }

  /// Stops all timers. Interrupts the requests that have waited for other members, or need room on the disk.
  package func stop(on host: any CoordinatorHost) {
    guard isStarted || hasRequests else { return }
    let ids =
      rounds.values.flatMap(\.waiting.values) + queue.filter { !$0.request.isDeletion }.map(\.id)
    queue.removeAll { !$0.request.isDeletion }
    (rounds, promised, timersDue, sweepDue) = ([:], [:], .never, .never)
    lastSearch = nil
    for id in ids.sorted() { host.emit(.resolved(id: id, .kafkaGroup(.failed(.interrupted)))) }
  }

  /// Renews the session of the member that makes a request. Returns the answer if it is a valid heartbeat that needs no entry.
  private func hear(_ request: KafkaGroupRequest, on host: any CoordinatorHost)
    -> KafkaGroupOutcome?
  {
    guard let group = host.latest.kafkaGroups[request.name],
      let member = try? group.member(request.claim, of: request.subject)
    else { return nil }
    let isCurrent: Bool = request.claim.generation == group.epoch(of: member)
    let joins: Bool = if case .join = request.action { true } else { false }
    guard isCurrent || joins else { return nil }
    rounds[group.name]?.renew(member, at: host.now)
    guard request.isHeartbeat else { return nil }
    guard group.serverAssigns else {
      guard case .heartbeat = request.action else { return nil }
      return group.phase == .joining ? .failed(.rebalancing) : .done
    }
    if case .consumerHeartbeat(let beat) = request.action, request.reports {
      // The step's round is discarded. New settings are left to `write`, which limits its work.
      try? rounds[group.name]?.admit(beat.connection, of: member.id)
      guard beat.applied(to: member) == member,
        beat.matched == nil || beat.matched == group.matches.topics(of: member)
      else { return nil }
    }
    var step = KafkaReconciliation(
      group, rounds[group.name] ?? KafkaRound(), host.latest.logs, at: host.now, assigning: .nothing
    )
    // Such an answer repeats what the member has learned with its epoch, and so is committed.
    guard (try? step.heartbeat(request, id: 0)) != nil, step.group.editedMembers.isEmpty else {
      return nil
    }
    // A client says each thing once, so it must not only be in an entry that can get lost.
    if request.reports, host.applied.kafkaGroups[group.name]?.members[member.id] != member {
      return nil
    }
    rounds[group.name]?.awaitRelease(by: member, anew: false, at: host.now)
    return step.answers.first?.outcome
  }

  package func begin(_ request: KafkaGroupRequest, id: UInt64, on host: any CoordinatorHost)
    throws(CommandRefusal)
  {
    if let outcome = hear(request, on: host), host.hasCommittedInTerm {
      return host.emit(.resolved(id: id, .kafkaGroup(outcome)))
    }
    try host.requireWritable()
    let bytes: UInt64 = UInt64(request.stateBytes)
    var need: SpaceRequest =
      request.deletes(in: host.latest)
      ? .deletion : SpaceRequest(.advance, bytes: bytes, state: bytes)
    // The search is too slow for every commit.
    if host.answer(to: need) == .no, request.addsNothing(to: host.latest) { need.state = 0 }
    if try host.admit(need, for: request, id: id) { queue.append((id, request)) }
  }

  package func takeAll() -> [UInt64] { exchange(&queue, with: []).map(\.id) }

  package func write(on host: any CoordinatorHost) {
    term = host.latest.tail.lastTerm
    let clock: UInt64 = Mutant.offsetsExpireByTimeOfDay.isOn ? settings.log.clock() : host.idleTime
    var writer: KafkaGroupWriter = KafkaGroupWriter(
      after: host.latest, settings, limits: limits, clock: clock)
    let (answers, parked): ([KafkaStep.Answer], [UInt64]) = write(&writer, on: host)
    host.emit(writer.evictionWarning)
    for fields in exchange(&warnings, with: []) {
      host.emit(.warning("a limit keeps new partitions from a Kafka group", fields: fields))
    }
    for id in parked { host.emit(.parked(id: id)) }
    // Even refusals get an entry. Its commit proves that they rest on the current state, and not on a deposed leader's.
    if !answers.isEmpty || writer.entry != CursorsEntry() { host.propose(.cursors, writer.entry) }
    if Mutant.generationBeforeCommit.isOn {
      for (id, outcome) in answers { host.emit(.resolved(id: id, .kafkaGroup(outcome))) }
    } else {
      host.answerWhenCommitted(answers.map { ($0.id, .kafkaGroup($0.outcome)) })
    }
  }

  /// Handles expired timers and the next requests.
  /// - Returns: the answers, which hold once the writer's entry is committed, and the requests that now wait for others.
  private func write(
    _ writer: inout KafkaGroupWriter, on host: any CoordinatorHost
  ) -> (answers: [KafkaStep.Answer], parked: [UInt64]) {
    let now: Instant = host.now
    var answers = timersDue <= now ? checkTimers(&writer, at: now) : []
    if sweepDue <= now {
      sweepDue = now + sweepInterval
      promised = promised.filter { $0.value > now }
      arrivals = arrivals.filter { writer.groups[$0.value.group]?.members[$0.key] != nil }
      writer.deleteAbandoned(by: host.retention)
      writer.deleteRested()
      writer.storeTimeIfNeeded(by: host.retention)
    }
    var taken: [UInt64] = []
    // A request for which the writer makes room stays in the queue, and is repeated in the next entry.
    for (id, request) in queue where !writer.isFull {
      do throws(KafkaGroupRefusal) {
        let found: [KafkaStep.Answer] = try handle(request, id: id, &writer, at: now)
        if case .commit = request.action, writer.makeRoom(writer.shortage, for: request) { break }
        answers += found
      } catch {
        if writer.makeRoom(writer.shortage, for: request) { break }
        answers.append((id, .failed(error)))
      }
      taken.append(id)
    }
    queue.removeFirst(taken.count)
    let answered = Set(answers.map(\.id))
    return (answers, taken.filter { !answered.contains($0) })
  }

  private func handle(
    _ request: KafkaGroupRequest, id: UInt64, _ writer: inout KafkaGroupWriter, at now: Instant
  ) throws(KafkaGroupRefusal) -> [KafkaStep.Answer] {
    let group: KafkaGroup = try writer.group(of: request)
    switch request.action {
    case .heartbeat:
      guard !isReplaced(request.claim, in: group) else { throw .fencedInstance }
      _ = try group.currentMember(request.claim, of: request.subject)
      guard group.serverAssigns else {
        return [(id, group.phase == .joining ? .failed(.rebalancing) : .done)]
      }
      return try reconcile(request, id: id, in: group, assigning: .all, &writer, at: now)
    case .consumerHeartbeat(let beat):
      return try handle(beat, request, id: id, in: group, &writer, at: now)
    case .commit(let offsets): return [(id, .each(try writer.commit(offsets, request)))]
    case .deleteOffsets(let logs): return [(id, .each(try writer.deleteOffsets(of: logs, request)))]
    case .delete(let logs):
      try writer.delete(group.name, withOffsetsIn: logs)
      return [(id, .done)]
    case .configure(let edit):
      try writer.configure(group, edit)
      return [(id, .done)]
    case .join(let join): return try handle(join, request, id: id, in: group, &writer, at: now)
    case .sync(let assignments):
      var step: any KafkaStep = step(of: group, writer, at: now)
      try step.sync(assignments, request, id: id)
      return try admit(step, &writer, at: now)
    case .leave(let claims):
      var step: any KafkaStep = step(of: group, writer, at: now)
      step.leave(claims, id: id)
      return try admit(step, &writer, at: now)
    }
  }

  private func handle(
    _ beat: KafkaHeartbeat, _ request: KafkaGroupRequest, id: UInt64, in group: KafkaGroup,
    _ writer: inout KafkaGroupWriter, at now: Instant
  ) throws(KafkaGroupRefusal) -> [KafkaStep.Answer] {
    let old: KafkaMemberState? = group.members[request.claim.id]
    if request.addsMember, old != nil, beat.connection?.term ?? term != term {
      throw .staleConnection
    }
    try KafkaGroup.admit(namedTopics: beat.topics?.count ?? 0)
    do throws(KafkaGroupRefusal) {
      return try reconcile(request, id: id, in: group, assigning: .all, &writer, at: now)
    } catch {
      // This refusal ends a consumer, which the creation of a topic must not do.
      guard case .tooMany = error, let reduced = beat.withoutNewMatches(in: group, request)
      else { throw error }
      warn(of: error, in: group.name, at: now)
      let repeated = KafkaGroupRequest(
        request.name, subject: request.subject, as: request.claim, .consumerHeartbeat(reduced))
      return try reconcile(repeated, id: id, in: group, assigning: .nothing, &writer, at: now)
    }
  }

  /// Handles a heartbeat of either protocol for a group in which the server assigns.
  private func reconcile(
    _ request: KafkaGroupRequest, id: UInt64, in old: KafkaGroup,
    assigning scope: KafkaTargets.Scope,
    _ writer: inout KafkaGroupWriter, at now: Instant
  ) throws(KafkaGroupRefusal) -> [KafkaStep.Answer] {
    var group: KafkaGroup = old
    if case .consumerHeartbeat(let beat) = request.action {
      try writer.subscribe(&group, to: beat.heldTopics)
    }
    var step = KafkaReconciliation(
      group, rounds[group.name] ?? KafkaRound(), writer.logs, at: now, assigning: scope)
    try step.heartbeat(request, id: id)
    return try admit(step, &writer, at: now)
  }

  private func handle(
    _ join: KafkaJoin, _ request: KafkaGroupRequest, id: UInt64, in old: KafkaGroup,
    _ writer: inout KafkaGroupWriter, at now: Instant
  ) throws(KafkaGroupRefusal) -> [KafkaStep.Answer] {
    if old.serverAssigns, old.phase != .empty, join.protocolType == old.protocolType {
      try KafkaGroup.admit(
        namedTopics: max(join.topics.count, ClassicSubscription.topicCount(of: join.member)))
    }
    let claim: KafkaMemberClaim = request.claim
    let arrival: ConnectionStamp? =
      claim.id.isEmpty && !claim.instance.isEmpty ? join.connection : nil
    if let arrival { try check(arrival, replacing: old.members[instance: claim.instance]) }
    if join.takesIDFirst, claim.id.isEmpty, claim.instance.isEmpty,
      promised.count < Self.maxPromised
    {
      promised[join.member.id] = now + Self.sweepInterval
      return [(id, .idRequired(join.member.id))]
    }
    var group: KafkaGroup = old
    try writer.subscribe(&group, to: join.topics)
    var step: any KafkaStep = step(of: group, writer, at: now)
    try step.join(join, request, id: id, isPromised: promised[claim.id] != nil)
    let answers: [KafkaStep.Answer] = try admit(step, &writer, at: now)
    promised[claim.id] = nil
    if let arrival {
      if let replaced = old.members[instance: claim.instance] { arrivals[replaced.id] = nil }
      arrivals[join.member.id] = (group.name, arrival.number)
    }
    return answers
  }

  private func step(
    of group: KafkaGroup, _ writer: KafkaGroupWriter, at now: Instant,
    assigning scope: KafkaTargets.Scope = .all
  ) -> any KafkaStep {
    let round: KafkaRound = rounds[group.name] ?? KafkaRound()
    guard group.serverAssigns, group.phase != .empty else {
      return KafkaRebalance(group, round, at: now)
    }
    return KafkaReconciliation(group, round, writer.logs, at: now, assigning: scope)
  }

  /// Ends a step, and stores its group unless that exceeds a limit.
  private func admit(_ begun: any KafkaStep, _ writer: inout KafkaGroupWriter, at now: Instant)
    throws(KafkaGroupRefusal) -> [KafkaStep.Answer]
  {
    var step: any KafkaStep = begun
    step.finish()
    rounds[step.group.name]?.targets.keepPause(of: step.round.targets)
    // A request to leave must not create the group.
    if writer.groups[step.group.name] != nil || !step.group.members.isEmpty {
      try writer.admit(writer.group(after: step))
    }
    keep(step.round, of: step.group, at: now)
    return step.answers
  }

  /// A delayed join would fence the member that its own repeat has created. It is recognized as in `ConnectionOrder`.
  private func check(_ connection: ConnectionStamp, replacing old: KafkaMemberState?)
    throws(KafkaGroupRefusal)
  {
    guard let old else { return }
    let newest: UInt64 = arrivals[old.id]?.connection ?? 0
    guard connection.term == term, connection.number >= newest else { throw .staleConnection }
  }

  /// Whether a static member that has dropped its id has a successor. A client does not return to an older connection.
  private func isReplaced(_ claim: KafkaMemberClaim, in group: KafkaGroup) -> Bool {
    guard claim.id.isEmpty, let connection = claim.connection,
      let member = group.members[instance: claim.instance], let arrival = arrivals[member.id]
    else { return false }
    return connection < arrival.connection
  }

  private func checkTimers(
    _ writer: inout KafkaGroupWriter, at now: Instant
  ) -> [KafkaStep.Answer] {
    var answers: [KafkaStep.Answer] = []
    findOutdatedTargets(writer.logs, at: now)
    for name in rounds.filter({ $0.value.due <= now }).keys.sorted() {
      guard !writer.isFull, let group = writer.groups[name] else { continue }
      if group.serverAssigns, assignWithinLimits(group, &writer, at: now) { continue }
      var step: any KafkaStep = step(of: group, writer, at: now, assigning: .nothing)
      step.checkTimers()
      step.finish()
      writer.store(writer.group(after: step))
      keep(step.round, of: step.group, at: now)
      answers += step.answers
    }
    let next = rounds.values.lazy.map(\.due).min()
    timersDue =
      next.map { min(max($0, now + Self.checkInterval), now + Self.maxInterval) } ?? .never
    return answers
  }

  /// Checks a group's timers, and stores the targets that are due. Returns false if none fit.
  private func assignWithinLimits(
    _ group: KafkaGroup, _ writer: inout KafkaGroupWriter, at now: Instant
  ) -> Bool {
    // Both begin now, so that the pause after the first does not hold back the second.
    let steps: [any KafkaStep] = [
      step(of: group, writer, at: now), step(of: group, writer, at: now, assigning: .previous),
    ]
    var refusal: KafkaGroupRefusal?
    defer { warn(of: refusal, in: group.name, at: now) }
    for var attempt in steps {
      attempt.checkTimers()
      do throws(KafkaGroupRefusal) {
        _ = try admit(attempt, &writer, at: now)
        return true
      } catch {
        refusal = error
      }
    }
    return false
  }

  /// Reports a limit that no client learns of.
  private func warn(of refusal: KafkaGroupRefusal?, in name: String, at now: Instant) {
    guard case .tooMany(let limit)? = refusal else { return }
    if let last = rounds[name]?.lastWarning, now.since(last) < Self.warningInterval { return }
    rounds[name]?.lastWarning = now
    warnings.append(["group": name, "limit": limit])
  }

  private func findOutdatedTargets(_ logs: LogTable, at now: Instant) {
    if let last = lastSearch,
      (last.count, last.lastID) == (logs.count, logs.lastID)
        || now.since(last.time) < Self.maxInterval
    {
      return
    }
    lastSearch = (logs.count, logs.lastID, now)
    for name in rounds.filter({ $0.value.targets.areOutdated(by: logs) }).keys {
      rounds[name]?.targets.schedule(at: now)
    }
  }

  private func keep(_ round: KafkaRound, of group: KafkaGroup, at now: Instant) {
    rounds[group.name] = group.phase == .empty ? nil : round
    if group.phase != .empty { timersDue = min(timersDue, round.due, now + Self.maxInterval) }
  }
}
