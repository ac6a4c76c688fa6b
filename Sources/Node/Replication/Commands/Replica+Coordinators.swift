import CommitLog
package import Jobs
package import LogState
package import Raft

/// What the coordinators wait for, so that a turn without work asks none of them.
struct CoordinatorWork {
  /// How often a leader lets all of them update their timers, in nanoseconds. It does not wake up for that.
  static let updateInterval: UInt64 = 20_000_000
  static let maxPostponed: Int = 10_000

  var hasRequests: Bool = false
  var due: Instant = .never
  var nextUpdate: Instant = .never
  /// The requests that have got *later* from the `SpaceLedger`, in their order.
  var postponed: [(id: UInt64, request: any Sendable, need: SpaceRequest)] = []

  mutating func add(_ coordinator: any Coordinator) {
    hasRequests = hasRequests || coordinator.hasRequests
    due = min(due, max(coordinator.due, coordinator.gathersUntil))
  }
}

extension Replica {
  func coordinate(_ request: any Sendable, id: UInt64) throws(CommandRefusal) {
    guard core.role == .leader else { throw .raft(.notLeader(core.leader)) }
    if !work.postponed.isEmpty { resumePostponed() }
    do throws(CommandRefusal) {
      for coordinator in coordinators {
        if try coordinator.accept(request, id: id, on: self) { return work.add(coordinator) }
      }
    } catch {
      // A timer must not run out for a client whose requests are refused.
      work.nextUpdate = now
      throw error
    }
    preconditionFailure("no coordinator takes \(request)")
  }

  /// Asks the ledger for the space of a request that `begin` has got. Throws on *no*. Returns false on *later*: the request
  /// then comes to `begin` again.
  package func admit(_ need: SpaceRequest, for request: any Sendable, id: UInt64)
    throws(CommandRefusal) -> Bool
  {
    if !work.hasRequests { space.ledger.queuesEmptied() }
    switch answer(to: need) {
    case .now:
      space.ledger.admit(need)
      return true
    case .later where work.postponed.count < CoordinatorWork.maxPostponed:
      work.postponed.append((id, request, need))
      work.nextUpdate = now
      return false
    case .later, .no: throw .diskFull
    }
  }

  private func resumePostponed() {
    guard let first = work.postponed.first, answer(to: first.need) != .later else { return }
    var waiting: [(id: UInt64, request: any Sendable, need: SpaceRequest)] = []
    for (id, request, _) in exchange(&work.postponed, with: []) {
      do throws(CommandRefusal) { try coordinate(request, id: id) } catch {
        effects.append(.resolved(id: id, .refused(error)))
      }
      waiting += exchange(&work.postponed, with: [])
    }
    work.postponed = waiting
  }

  /// Time at which `runCoordinators` has something to write.
  var coordinatorsDue: Instant {
    guard case let next = nextSend, next < .never else { return .never }
    // A timer that cannot write would be due again at once.
    let isWritable: Bool = core.canPropose && !diskQueue.isBlocked && !lacksMajorityWithSpace
    var due: Instant = isWritable ? work.due : .never
    if work.hasRequests {
      for coordinator in coordinators where coordinator.isReady(on: self) {
        due = min(due, max(now, coordinator.gathersUntil))
      }
    }
    return max(due, next)
  }

  /// - Parameters:
  ///   - maySend: as of the start of the turn, so that commands share a write with its records.
  ///   - hasRecords: whether this turn writes some.
  func runCoordinators(maySend: Bool, hasRecords: Bool) {
    let updatesAll: Bool = work.nextUpdate <= now
    guard updatesAll || work.hasRequests || work.due <= now else { return }
    if updatesAll {
      if !work.hasRequests { space.ledger.queuesEmptied() }
      let isShort: Bool =
        answer(to: SpaceRequest(.advance)) != .now
        || coordinators.contains { $0.hasRequests && !$0.isReady(on: self) }
      space.ledger.noteShortage(isShort, at: now)
      resumePostponed()
      work.nextUpdate = now + CoordinatorWork.updateInterval
    }
    (work.hasRequests, work.due) = (false, .never)
    for coordinator in coordinators {
      if updatesAll || coordinator.hasRequests || coordinator.due <= now {
        run(coordinator, maySend: maySend && (hasRecords || coordinator.gathersUntil <= now))
      }
      work.add(coordinator)
    }
  }

  private func run(_ coordinator: any Coordinator, maySend: Bool) {
    coordinator.updateTimers(on: self)
    do throws(CommandRefusal) {
      try requireWritable()
      guard maySend, coordinator.due <= now || coordinator.isReady(on: self) else { return }
      coordinator.write(on: self)
    } catch {
      for id in coordinator.takeAll() { effects.append(.resolved(id: id, .refused(error))) }
    }
  }

  func tellCoordinators(ofChanged logs: [UInt64]) {
    guard core.role == .leader else { return }
    for coordinator in coordinators {
      coordinator.applied(changing: logs, on: self)
      work.add(coordinator)
    }
  }

  /// Takes the result of the effect `readForCoordinator`.
  package func finish(_ read: any CoordinatorRead, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      for coordinator in coordinators {
        coordinator.finish(read, on: self)
        work.add(coordinator)
      }
    }
  }

  func stopCoordinators() {
    for coordinator in coordinators { coordinator.stop(on: self) }
    for (id, _, _) in exchange(&work.postponed, with: []) {
      effects.append(.resolved(id: id, .refused(.raft(.notLeader(core.leader)))))
    }
    space.ledger.noteShortage(false, at: now)
    work.due = .never
    work.nextUpdate = core.role == .leader ? now : .never
  }
}

extension Replica: CoordinatorHost {
  package var hasGroups: Bool { !states.latest.groups.isEmpty }
  package var hasKafkaGroups: Bool { !states.latest.kafkaGroups.isEmpty }
  package var hasKafkaProducers: Bool {
    states.latest.sequences.count > 0 || states.latest.logs.hasTransactionalIDs
  }
  package var hasOpenTransactions: Bool { states.latest.logs.hasOpenTransactions }
  package var hasQueues: Bool { !states.latest.queues.isEmpty }
  package var hasCommittedInTerm: Bool { core.hasCommittedInTerm }
  /// The append time of the next entry, in nanoseconds since 1970.
  package var logTime: UInt64 { max(time(at: now) ?? 0, latest.tail.lastLogTime) }
  package var jobClock: JobClock { clock.jobClock(at: now, voters: core.membership.voters) }
  /// As in `IdleClock`.
  package var idleTime: UInt64 { idleClock.time(at: now, after: latest, settings.sequenceLimits) }

  /// Drops what `RecentRemovals` has of the erasures up to this entry, whose sweep is finished.
  package func forgetErasedTerms(through entry: UInt64) {
    recentTerms.removals.forget(through: entry)
  }

  /// Appends the entries of a builder, which may have records.
  package func proposeEntries(_ build: (EntryBuilder) -> [PendingEntry]) {
    let frames: FrameBatch = diskQueue.emptyBatch()
    extend(buildEntries(in: frames, build))
    submit(frames)
  }

  /// The builder ends here: with its references to the tables, `extend` would copy them.
  @inline(never)
  private func buildEntries(in frames: FrameBatch, _ build: (EntryBuilder) -> [PendingEntry])
    -> [PendingEntry]
  {
    build(entryBuilder(frames))
  }
}
