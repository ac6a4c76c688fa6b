import ClusterProtocol
import LogState
package import Raft
import CommitLog
import Protobuf

extension Replica {
  /// Executes a command or rejects it. The effect `resolved` reports the outcome.
  package func request(_ command: Command, id: UInt64, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      do throws(CommandRefusal) {
        try requireRoom(forStateOf: command)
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
    case .removeBeforeStart:
      retention.wait(id, at: now)
      return nil
    case .group(let request):
      try begin(request, id: id)
      return nil
    case .kafkaGroup(let request):
      try begin(request, id: id)
      return nil
    case .changeMembers(let change):
      guard core.role == .leader else { throw .raft(.notLeader(core.leader)) }
      try changeMembers(change)
    default:
      try requireWritable()
      if command.needsRoom { try requireRoom() }
      return try write(command, id)
    }
    return .done
  }

  /// Throws if this server cannot append entries for commands now.
  func requireWritable() throws(CommandRefusal) {
    guard core.role == .leader else { throw .raft(.notLeader(core.leader)) }
    guard !diskQueue.isBlocked else { throw .diskFull }
    guard core.canPropose else { throw .raft(.transferring) }
  }

  /// The part of `begin` for commands that need a writable log.
  private func write(_ command: Command, _ id: UInt64) throws(CommandRefusal) -> CommandOutcome? {
    switch command {
    case .removeBeforeStart, .changeMembers, .group, .kafkaGroup:
      preconditionFailure("\(command) is handled by begin")
    case .initProducer(let subject, let name):
      let next = latest.producers.next(
        subject: subject, name: name, index: latest.tail.nextIndex, in: latest.histories)
      propose(
        .producers, ProducerEntry(id: next.id, epoch: next.epoch, subject: subject, name: name))
      return .producer(id: next.id, epoch: next.epoch)
    case .newProducerID:
      guard latest.featureLevel >= FeatureLevel.sequences else { throw .featureLevel }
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
      guard change.retainForCursors == 0 || supports(.cursors),
        !change.needsNamedLogs || supports(.logs)
      else { throw .featureLevel }
      do throws(LogRefusal) { try new.merge(change) } catch { throw .log(error) }
      propose(.settings, new)
    case .changeCursor(let change):
      guard supports(.cursors), change.topic == nil || latest.featureLevel >= FeatureLevel.topics
      else { throw .featureLevel }
      cursorQueue.add(change, id)
      return nil
    case .changeLog(let request):
      guard supports(.logs), !request.setsIdleTime || latest.featureLevel >= FeatureLevel.streams,
        !request.setsPartitions || latest.featureLevel >= FeatureLevel.partitions,
        !request.setsCompaction || latest.featureLevel >= FeatureLevel.compaction
      else { throw .featureLevel }
      logQueue.add(request.limited(toLevel: latest.featureLevel), id)
      return nil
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

  /// Whether all members support entries of this kind.
  func supports(_ kind: FrameKind) -> Bool {
    kind.featureLevel.map { $0 <= latest.featureLevel } ?? false
  }

  /// Reports these outcomes when all entries that are now in the log are committed.
  func answerWhenCommitted(_ outcomes: [(id: UInt64, outcome: CommandOutcome)]) {
    for (id, outcome) in outcomes { waiters.add(id, outcome, index: latest.tail.nextIndex - 1) }
    effects += waiters.committed(through: committedIndex)
  }

  // MARK: Queued commands

  /// Whether the disk is free for an entry of queued commands. Refuses those of `takeAll` if this server cannot append.
  func mayWriteQueue(orRefuse takeAll: () -> [UInt64]) -> Bool {
    do throws(CommandRefusal) {
      try requireWritable()
      return !diskQueue.isBusy
    } catch {
      for id in takeAll() { effects.append(.resolved(id: id, .refused(error))) }
      return false
    }
  }

  func writeLogChanges() {
    guard !logQueue.isEmpty, mayWriteQueue(orRefuse: { logQueue.takeAll() }) else { return }
    let (entry, outcomes) = logQueue.takeEntry(
      after: latest, clock: time(at: now) ?? 0, limits: settings.subjectLimits)
    // Even refusals get an entry. Its commit proves that they rest on the current state, and not on a deposed leader's.
    propose(.logs, entry)
    answerWhenCommitted(outcomes)
  }

  func writeCursors() {
    guard !cursorQueue.isEmpty, mayWriteQueue(orRefuse: { cursorQueue.takeAll() }) else { return }
    let (entry, outcomes) = cursorQueue.takeEntry(
      after: latest,
      table: core.mutant == .cursorsJudgedByApplied ? applied.cursors : latest.cursors,
      limits: settings.subjectLimits)
    if !entry.cursors.isEmpty { propose(.cursors, entry) }
    // A refusal waits, too: the earlier change on which it rests may still be uncommitted.
    answerWhenCommitted(
      outcomes.map { id, outcome in
        guard case .cursor(let cursor) = outcome else { return (id, outcome) }
        return (id, .cursor(latest.cursors[cursor.name, of: cursor.log] ?? cursor))
      })
  }
}
