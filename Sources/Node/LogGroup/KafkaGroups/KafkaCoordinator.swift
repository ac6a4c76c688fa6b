import ClusterProtocol
import LogState
import Raft

/// The leader's coordinator for groups of Kafka clients. It does no I/O and reads no clock. A new leader starts all
/// timers anew, so a failover causes no rebalance.
struct KafkaCoordinator {
  /// Least time between two checks of the timers, in nanoseconds.
  private static let checkInterval: UInt64 = 20_000_000
  /// The longest one while there are members. If a check is late by as much, they could not reach this server.
  private static let maxInterval: UInt64 = 1_000_000_000
  /// Between two searches for abandoned groups, unless offsets expire sooner.
  private static let sweepInterval: UInt64 = 60_000_000_000
  /// Beyond so many unused ids, clients join without getting theirs first.
  private static let maxPromised = 10_000

  /// By name, of the groups with members.
  private var rounds: [String: KafkaRound] = [:]
  /// The ids that were given out, and until when they are kept.
  private var promised: [String: Instant] = [:]
  private var queue: [(id: UInt64, request: KafkaGroupRequest)] = []
  private var timersDue = Instant.never
  private var sweepDue = Instant.never
  private let sweepInterval: UInt64

  init(_ limits: GroupLimits) {
    let retention = limits.offsetRetention == 0 ? .max : limits.offsetRetention
    sweepInterval = max(Self.checkInterval, min(Self.sweepInterval, retention))
  }

  var hasRequests: Bool { !queue.isEmpty }
  var isStarted: Bool { sweepDue != .never }
  /// When `write` must be called even without requests.
  var due: Instant { min(timersDue, sweepDue) }

  /// Starts the timers of all groups, unless they run.
  mutating func start(_ groups: KafkaGroupTable, at now: Instant, mutant: RaftMutant?) {
    guard !isStarted || now.since(timersDue) > Self.maxInterval else { return }
    (timersDue, sweepDue) = (.never, min(sweepDue, now + sweepInterval))
    for var group in groups.all where group.phase != .empty {
      if mutant == .failoverEndsSessions, var first = Array(group.members).first {
        first.sessionMs = 0
        group.put(first)
      }
      var round = rounds[group.name] ?? KafkaRound()
      round.restartTimers(of: group, at: now)
      keep(round, of: group, at: now)
    }
  }

  /// Stops all timers. Returns the ids of the requests that have waited for other members, or need room on the disk.
  mutating func stop() -> [UInt64] {
    guard isStarted || hasRequests else { return [] }
    let ids = rounds.values.flatMap(\.waiting.values) + queue.filter(\.request.needsRoom).map(\.id)
    queue.removeAll(where: \.request.needsRoom)
    (rounds, promised, timersDue, sweepDue) = ([:], [:], .never, .never)
    return ids.sorted()
  }

  /// Renews the session of the member that makes a request. Returns the answer if it is a valid heartbeat.
  mutating func hear(
    _ request: KafkaGroupRequest, _ groups: KafkaGroupTable, at now: Instant
  ) -> KafkaGroupOutcome? {
    guard let group = groups[request.name] else { return nil }
    var claim = request.claim
    if case .join = request.action { claim.generation = group.generation }
    guard let member = try? group.currentMember(claim, of: request.subject) else { return nil }
    rounds[group.name]?.renew(member, at: now)
    guard case .heartbeat = request.action else { return nil }
    return group.phase == .joining ? .failed(.rebalancing) : .done
  }

  mutating func add(_ request: KafkaGroupRequest, id: UInt64) { queue.append((id, request)) }

  /// Removes the requests that wait for the disk, and returns their ids.
  mutating func takeAll() -> [UInt64] { exchange(&queue, with: []).map(\.id) }

  /// Handles expired timers and the next requests.
  /// - Returns: the answers, which hold once the writer's entry is committed, and the requests that now wait for others.
  mutating func write(
    _ writer: inout KafkaGroupWriter, at now: Instant
  ) -> (answers: [KafkaRebalance.Answer], parked: [UInt64]) {
    var answers = timersDue <= now ? checkTimers(&writer, at: now) : []
    if sweepDue <= now {
      sweepDue = now + sweepInterval
      promised = promised.filter { $0.value > now }
      writer.deleteAbandoned()
      writer.storeTimeIfNeeded()
    }
    var taken: [UInt64] = []
    for (id, request) in queue where !writer.isFull {
      taken.append(id)
      do throws(KafkaGroupRefusal) {
        answers += try handle(request, id: id, &writer, at: now)
      } catch {
        answers.append((id, .failed(error)))
      }
    }
    queue.removeFirst(taken.count)
    let answered = Set(answers.map(\.id))
    return (answers, taken.filter { !answered.contains($0) })
  }

  private mutating func handle(
    _ request: KafkaGroupRequest, id: UInt64, _ writer: inout KafkaGroupWriter, at now: Instant
  ) throws(KafkaGroupRefusal) -> [KafkaRebalance.Answer] {
    var group: KafkaGroup = try writer.group(of: request)
    let claim: KafkaMemberClaim = request.claim
    if case .join(let join) = request.action {
      if join.takesIDFirst, claim.id.isEmpty, claim.instance.isEmpty,
        promised.count < Self.maxPromised
      {
        promised[join.member.id] = now + Self.sweepInterval
        return [(id, .idRequired(join.member.id))]
      }
      try writer.subscribe(&group, to: join.topics)
    }
    var step = KafkaRebalance(
      group, rounds[group.name] ?? KafkaRound(), at: now, mutant: writer.mutant)
    switch request.action {
    case .heartbeat:
      _ = try group.currentMember(claim, of: request.subject)
      return [(id, group.phase == .joining ? .failed(.rebalancing) : .done)]
    case .commit(let offsets): return [(id, .each(try writer.commit(offsets, request)))]
    case .deleteOffsets(let logs): return [(id, .each(try writer.deleteOffsets(of: logs, request)))]
    case .delete(let logs):
      try writer.delete(group.name, withOffsetsIn: logs)
      return [(id, .done)]
    case .join(let join):
      try step.join(
        join, request, id: id, isPromised: promised.removeValue(forKey: claim.id) != nil)
    case .sync(let assignments): try step.sync(assignments, request, id: id)
    case .leave(let claims): step.leave(claims, id: id)
    }
    step.finish()
    // A request to leave must not create the group.
    if writer.groups[group.name] != nil || !step.group.members.isEmpty {
      try writer.admit(writer.group(after: step))
    }
    keep(step.round, of: step.group, at: now)
    return step.answers
  }

  private mutating func checkTimers(
    _ writer: inout KafkaGroupWriter, at now: Instant
  ) -> [KafkaRebalance.Answer] {
    var answers: [KafkaRebalance.Answer] = []
    for (name, round) in rounds.filter({ $0.value.due <= now }).sorted(by: { $0.key < $1.key }) {
      guard !writer.isFull, let group = writer.groups[name] else { continue }
      var step = KafkaRebalance(group, round, at: now, mutant: writer.mutant)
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

  private mutating func keep(_ round: KafkaRound, of group: KafkaGroup, at now: Instant) {
    rounds[group.name] = group.phase == .empty ? nil : round
    if group.phase != .empty { timersDue = min(timersDue, round.due, now + Self.maxInterval) }
  }
}
