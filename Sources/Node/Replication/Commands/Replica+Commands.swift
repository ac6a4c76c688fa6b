import ClusterProtocol
import LogState
import Maintenance
import Mutants
package import Raft
import CommitLog

extension Replica {
  /// Executes a command or rejects it. The effect `resolved` reports the outcome.
  package func request(_ command: Command, id: UInt64, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      do throws(CommandRefusal) {
        guard let outcome = try begin(command, id) else { return }
        // Even a command without effect waits: the earlier entry that made it unnecessary may still be uncommitted.
        answerWhenCommitted([(id, outcome)])
      } catch {
        effects.append(.resolved(id: id, .refused(error)))
      }
    }
  }

  /// Appends the entry for a command, unless the command would change nothing.
  ///
  /// - Returns: the outcome to report when all entries now in the log are committed; nil if a later event reports it.
  private func begin(_ command: Command, _ id: UInt64) throws(CommandRefusal) -> CommandOutcome? {
    switch command {
    case .removeBeforeStart: maintenance.awaitRemoval(id, at: now)
    case .changeLog(let request): try coordinate(request, id: id)
    case .changeCursor(let change): try coordinate(change, id: id)
    case .coordinated(let request): try coordinate(request, id: id)
    case .changeMembers(let change):
      guard core.role == .leader else { throw .raft(.notLeader(core.leader)) }
      try changeMembers(change)
      return .done
    default:
      try requireWritable()
      return try write(command)
    }
    return nil
  }

  /// Throws if this server cannot append entries for commands now.
  package func requireWritable() throws(CommandRefusal) {
    try requireLeadership()
    guard !lacksMajorityWithSpace else { throw .diskFull }
  }

  /// The part of `requireWritable` that does not depend on the other servers.
  func requireLeadership() throws(CommandRefusal) {
    guard core.role == .leader else { throw .raft(.notLeader(core.leader)) }
    guard !diskQueue.isBlocked else { throw .diskFull }
    guard core.canPropose else { throw .raft(.transferring) }
  }

  /// The part of `begin` for commands that need a writable log.
  private func write(_ command: Command) throws(CommandRefusal) -> CommandOutcome {
    switch command {
    case .removeBeforeStart, .changeMembers, .changeLog, .changeCursor, .coordinated:
      preconditionFailure("\(command) is handled by begin")
    case .initProducer(let subject, let name):
      try requireRoom()
      let next = latest.producers.next(
        subject: subject, name: name, index: latest.tail.nextIndex, in: latest.histories)
      propose(
        .producers, ProducerEntry(id: next.id, epoch: next.epoch, subject: subject, name: name))
      return .producer(id: next.id, epoch: next.epoch)
    case .newProducerID:
      try requireRoom()
      // The entry changes nothing. Its commit uses up its number.
      propose(.groups, LogChanges())
      return .producer(id: latest.histories.number(of: latest.position.index), epoch: 0)
    case .moveStart(let start):
      guard start.offset <= committedEnd else { throw .raft(.notReady) }
      require(start.index <= committedIndex, "the log cannot start after the commit index")
      proposeStart(start)
    case .changeRetention(let change):
      guard !change.setsCompaction else { throw .log(.defaultNotCompacted) }
      var new = latest.settings
      do throws(LogRefusal) { try new.merge(change) } catch { throw .log(error) }
      propose(.settings, new)
    case .finishUpgrade:
      let level = commonLevel
      if level > latest.featureLevel {
        propose(.level, LevelEntry(level))
      } else if latest.featureLevel != settings.featureLevel {
        throw .featureLevel
      }
    }
    return .done
  }

  /// Appends an entry that moves the default log's start, unless it would change nothing. Entries that a named log needs
  /// stay, as judged by committed starts only.
  func proposeStart(_ start: LogStart) {
    var start = start
    if !Mutant.removesWhatOtherLogsNeed.isOn {
      start.index = min(start.index, applied.logs.lastUnneeded)
    }
    if latest.isChanged(by: start) || Mutant.logStartMovesBack.isOn { propose(.logStart, start) }
  }

  /// Reports these outcomes when all entries that are now in the log are committed.
  package func answerWhenCommitted(_ outcomes: [(id: UInt64, outcome: CommandOutcome)]) {
    let last: LogPosition = .init(term: core.hard.term, index: latest.tail.nextIndex - 1)
    for (id, outcome) in outcomes { waiters.add(id, outcome, after: last) }
    effects += waiters.committed(through: committedIndex)
  }

  /// Whether a command waits for its entry.
  package var hasWrittenCommands: Bool { !waiters.isEmpty }

  /// After a loss of leadership, only committed commands wait on, and only while this disk can still store them (rule 23).
  func failUncertainCommands() {
    let commit: UInt64 = diskQueue.isHealthy ? core.commit : 0
    // The message that ends a leadership may also replace entries, and commit the new ones.
    effects += waiters.lostLeadership(term: core.hard.term) {
      $0.index <= commit && core.log.contains($0)
    }
  }
}
