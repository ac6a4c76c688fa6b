import ClusterProtocol
import CommitLog
import LogState
import Raft

/// Connects the `KafkaCoordinator` to Raft and the disk.
extension Replica {
  /// Queues a request, unless it is a heartbeat that can be answered at once.
  func begin(_ request: KafkaGroupRequest, id: UInt64) throws(CommandRefusal) {
    guard core.role == .leader else { throw .raft(.notLeader(core.leader)) }
    if let outcome = kafkaCoordinator.hear(request, latest.kafkaGroups, at: now),
      core.hasCommittedInTerm
    {
      return effects.append(.resolved(id: id, .kafkaGroup(outcome)))
    }
    try requireWritable()
    guard supports(.groups) else { throw .featureLevel }
    // Every answer costs an entry, so only a request that deletes something may use the reserve.
    let deletes =
      switch request.action {
      case .delete: latest.kafkaGroups[request.name]?.phase == .empty
      case .deleteOffsets(let logs):
        logs.compactMap { $0 == GroupSource.defaultLog ? 0 : latest.logs[$0]?.id }
          .contains { latest.cursors[KafkaGroupName.cursorPrefix + request.name, of: $0] != nil }
      default: false
      }
    if !deletes { try requireRoom() }
    kafkaCoordinator.add(request, id: id)
  }

  /// Time at which `writeKafkaGroups` has something to do.
  var kafkaGroupsDue: Instant {
    diskQueue.isBusy ? .never : kafkaCoordinator.hasRequests ? now : kafkaCoordinator.due
  }

  func stopKafkaGroups() {
    for id in kafkaCoordinator.stop() {
      effects.append(.resolved(id: id, .kafkaGroup(.failed(.interrupted))))
    }
  }

  private var hasKafkaGroupWork: Bool {
    if kafkaCoordinator.hasRequests { return true }
    if kafkaCoordinator.isStarted {
      return kafkaCoordinator.due <= now || !latest.kafkaGroups.isEmpty
    }
    return core.role == .leader && (!latest.kafkaGroups.isEmpty || latest.sequences.count > 0)
  }

  /// Appends the entry for expired timers and queued requests, when the disk can write it.
  func writeKafkaGroups() {
    guard hasKafkaGroupWork else { return }
    // Without room no rebalance can end, so all members keep their partitions.
    if core.canPropose, !diskQueue.isBlocked, space.admitsCommand(own: room, core) {
      kafkaCoordinator.start(latest.kafkaGroups, at: now, mutant: core.mutant)
    } else {
      stopKafkaGroups()
    }
    guard mayWriteQueue(orRefuse: { kafkaCoordinator.takeAll() }), kafkaGroupsDue <= now else {
      return
    }
    let clock: UInt64 =
      core.mutant == .offsetsExpireByTimeOfDay
      ? settings.log.clock() : idleClock.time(at: now, after: latest, settings.sequenceLimits)
    var writer = KafkaGroupWriter(after: latest, settings, clock: clock, mutant: core.mutant)
    let (answers, parked) = kafkaCoordinator.write(&writer, at: now)
    effects += parked.map { .parked(id: $0) }
    // Even refusals get an entry. Its commit proves that they rest on the current state, and not on a deposed leader's.
    if !answers.isEmpty || writer.entry != CursorsEntry() { propose(.cursors, writer.entry) }
    guard core.mutant != .generationBeforeCommit else {
      return effects += answers.map { .resolved(id: $0.id, .kafkaGroup($0.outcome)) }
    }
    answerWhenCommitted(answers.map { ($0.id, .kafkaGroup($0.outcome)) })
  }
}
