import ClusterProtocol
import Replication
import LogState
import Raft

/// What the leader knows of consumer groups beyond the replicated state: timers, and requests that wait for the disk. It
/// does no I/O and reads no clock. A new leader starts all timers anew, so a failover moves no slot.
package final class GroupCoordinator: Coordinator {
  private struct Timers {
    var sessions = MemberSessions()
    var slots = SlotTimers()
    /// No timer ends earlier. A heartbeat does not move this.
    var due = Instant.never
  }

  /// Least time between two checks of the timers, in nanoseconds.
  private static let checkInterval: UInt64 = 20_000_000
  /// The longest one. If a check is late by as much, this server has stood still, and members could not reach it.
  private static let maxInterval: UInt64 = 1_000_000_000
  /// Size in bytes at which a write takes no more requests.
  private static let maxWriteBytes: UInt64 = 16 << 20

  /// By the name of the group; only of groups with a running timer.
  private var timers: [String: Timers] = [:]
  private var queue: [(id: UInt64, request: GroupRequest)] = []
  /// Whether `timers` covers all groups.
  private var isStarted = false
  /// When `checkTimers` must be called next.
  private(set) var due = Instant.never
  /// When `noticeRemovals` has last searched.
  private var lastSearch: Instant?
  private let limits: GroupLimits

  package init(_ limits: GroupLimits) { self.limits = limits }

  var hasRequests: Bool { !queue.isEmpty }
  var nextBytes: UInt64 { queue.first?.request.recordBytes ?? 0 }

  func isReady(on host: any CoordinatorHost) -> Bool {
    hasRequests
      && (nextBytes == 0 || host.answer(to: SpaceRequest(.add, bytes: nextBytes)) != .later)
  }

  // MARK: Timers

  func updateTimers(on host: any CoordinatorHost) {
    guard hasRequests || due != .never || host.hasGroups else { return }
    // Without room no member can commit, and the reserve is for deletions.
    guard host.takesCommands else { return stop() }
    start(host.latest.groups, at: host.now, time: host.logTime)
    noticeRemovals(in: host.latest, at: host.now)
  }

  /// Starts the timers of all groups, unless they run.
  func start(_ groups: GroupTable, at now: Instant, time: @autoclosure () -> UInt64) {
    if now.since(due) > Self.maxInterval { stop() }
    guard !isStarted else { return }
    isStarted = true
    for group in groups.all { follow(group.name, group, at: now, time: time()) }
  }

  /// Makes the groups due whose failing records compaction has removed. No timer may be running for those records.
  private func noticeRemovals(in state: ReplicatedState, at now: Instant) {
    guard state.groups.totals.suspects > 0 else { return }
    if let lastSearch, now.since(lastSearch) < Self.maxInterval { return }
    lastSearch = now
    for group in state.groups.all where !group.slotsAtRemovedRecords(in: state.logs).isEmpty {
      timers[group.name, default: Timers()].due = now
      due = min(due, now)
    }
  }

  func stop(on host: any CoordinatorHost) { stop() }

  func stop() {
    if isStarted { (timers, isStarted, due) = ([:], false, .never) }
  }

  /// Has the entries written that follow from expired timers.
  func checkTimers(_ writer: inout GroupWriter, at now: Instant) {
    guard due <= now else { return }
    for (name, own) in timers.filter({ $0.value.due <= now }).sorted(by: { $0.key < $1.key }) {
      if let group = writer.groups[name] {
        let late = own.slots.releases.expired(at: now).map { group.slots[Int($0)].owner }
        writer.expire(
          own.sessions.expired(at: now) + late, resuming: own.slots.resumable(at: now),
          in: group)
      }
      follow(name, writer.groups[name], at: now, time: writer.logTime)
    }
    let next = timers.values.lazy.map(\.due).min()
    due = next.map { min(max($0, now + Self.checkInterval), now + Self.maxInterval) } ?? .never
  }

  private func follow(
    _ name: String, _ group: ConsumerGroup?, at now: Instant, time: UInt64
  ) {
    var own = timers.removeValue(forKey: name) ?? Timers()
    guard let group else { return }
    own.sessions.follow(group.members, at: now)
    own.slots.follow(group, at: now, time: time)
    own.due = min(own.sessions.due, own.slots.due)
    guard own.due != .never else { return }
    timers[name] = own
    due = min(due, own.due, now + Self.maxInterval)
  }

  // MARK: Requests

  func begin(_ request: GroupRequest, id: UInt64, on host: any CoordinatorHost)
    throws(CommandRefusal)
  {
    if let outcome = hear(request, host.applied.groups, at: host.now), host.hasCommittedInTerm {
      return host.emit(.resolved(id: id, .coordinated(CoordinatorAnswer(outcome))))
    }
    try host.requireWritable()
    if try host.admit(request.space(in: host.latest.groups), for: request, id: id) {
      add(request, id: id)
    }
  }

  /// Renews the session of the member that makes a request. Returns the answer if it is a heartbeat that changes nothing.
  /// - Parameter committed: the groups as of the last applied entry.
  private func hear(_ request: GroupRequest, _ committed: GroupTable, at now: Instant)
    -> GroupOutcome?
  {
    guard let group = committed[request.name], let member = request.member.flatMap(group.member),
      member.belongs(to: request.subject)
    else { return nil }
    timers[group.name]?.sessions.renew(member, at: now)
    guard case .heartbeat(_, let busyMs) = request.action,
      busyMs <= group.settings.processingLimitMs
    else { return nil }
    return GroupOutcome(group: group, member: member.id)
  }

  func add(_ request: GroupRequest, id: UInt64) { queue.append((id, request)) }

  func takeAll() -> [UInt64] { exchange(&queue, with: []).map(\.id) }

  func write(on host: any CoordinatorHost) {
    var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
    host.proposeEntries { (builder: EntryBuilder) -> [PendingEntry] in
      var writer: GroupWriter = GroupWriter(builder, after: host.latest, limits: limits)
      checkTimers(&writer, at: host.now)
      if isReady(on: host) {
        outcomes = write(
          &writer, maxBytes: host.window,
          admits: { host.answer(to: SpaceRequest(.add, bytes: $0)) != .no }, at: host.now)
      }
      return writer.finish(provingLeadership: !outcomes.isEmpty)
    }
    host.answerWhenCommitted(outcomes)
  }

  /// Has the next requests written. Returns the outcomes, which hold once the writer's entries are committed.
  /// - Parameters:
  ///   - maxBytes: of records. Only a single request makes a larger write.
  ///   - admits: whether the disks have room for so many bytes of records.
  func write(
    _ writer: inout GroupWriter, maxBytes: UInt64, admits: (UInt64) -> Bool, at now: Instant
  ) -> [(id: UInt64, outcome: CommandOutcome)] {
    var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
    var sum: UInt64 = 0
    for (id, request) in queue {
      let bytes = request.recordBytes
      guard outcomes.isEmpty || sum + bytes <= min(maxBytes, Self.maxWriteBytes) else { break }
      guard bytes == 0 || admits(sum + bytes) else {
        outcomes.append((id, .refused(.diskFull)))
        // The member cannot release its slots. If it counted as hung, its records would be blamed.
        if let group = writer.groups[request.name], let member = request.member {
          timers[group.name]?.slots.restartReleases(of: member, in: group, at: now)
        }
        continue
      }
      sum += bytes
      let before: ConsumerGroup? = writer.groups[request.name]
      do throws(GroupRefusal) {
        outcomes.append((id, .coordinated(CoordinatorAnswer(try writer.write(request)))))
      } catch {
        outcomes.append((id, .refused(.coordinated(CoordinatorAnswer(error)))))
      }
      let group = writer.groups[request.name]
      if isStarted, group?.generation != before?.generation {
        if case .setSession(let id, _) = request.action, let group, let member = group.member(id) {
          timers[group.name]?.sessions.renew(member, at: now)
          if member.sessionMs > before?.member(id)?.sessionMs ?? 0 {
            timers[group.name]?.slots.restartReleases(of: id, in: group, at: now)
          }
        }
        follow(request.name, group, at: now, time: writer.logTime)
      }
    }
    queue.removeFirst(outcomes.count)
    return outcomes
  }
}
