package import ClusterProtocol
package import LogState
package import Raft
import CommitLog
import Protobuf

/// A request of a client or operator to the group, other than an append or a read.
package enum Command: Sendable {
  /// Create a producer id. A named producer that exists gets its next epoch.
  case initProducer(subject: String, name: String)
  /// Move the log's start forward. No effect if the log already starts there or later.
  case moveStart(LogStart)
  /// Change the default log's settings. A value of 0 leaves that setting unchanged.
  case changeRetention(LogSettings)
  case changeCursor(CursorChange)
  case changeLog(LogRequest)
  case changeMembers(MembershipChange)
  /// Raise the feature level to the highest that all members support, without the usual delay.
  case finishUpgrade
  /// Remove the segments before the log's start from this server's disk. Answered when none of them is left.
  case removeBeforeStart

  /// Whether a full disk refuses the command. The others can lead to free space.
  var needsRoom: Bool {
    switch self {
    case .initProducer: true
    case .changeCursor(let change): change.nextOffset != nil
    case .changeLog(let request): if case .create = request.action { true } else { false }
    default: false
    }
  }
}

/// A command that is answered when the entry `index` is committed. Not nested in `Replica`: the runtime instantiates
/// types nested in a generic type for each specialization.
struct Waiter {
  var id: UInt64
  var index: UInt64
  var outcome: CommandOutcome
}

extension Replica {
  /// Executes a command or rejects it. The effect `resolved` reports the outcome.
  package func request(_ command: Command, id: UInt64, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      do throws(CommandRefusal) {
        guard let outcome = try begin(command, id) else { return }
        // Even a command without effect waits: the earlier entry that made it unnecessary may still be uncommitted.
        waiters.append(Waiter(id: id, index: latest.tail.nextIndex - 1, outcome: outcome))
        resolveWaiters(...committedIndex) { $0.outcome }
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
      retention.wait(id)
      retention.due = now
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
    case .removeBeforeStart, .changeMembers: preconditionFailure("\(command) is handled by begin")
    case .initProducer(let subject, let name):
      let next = latest.producers.next(
        subject: subject, name: name, index: latest.tail.nextIndex, in: latest.histories)
      propose(
        .producers, ProducerEntry(id: next.id, epoch: next.epoch, subject: subject, name: name))
      return .producer(id: next.id, epoch: next.epoch)
    case .moveStart(let start):
      guard start.offset <= committedEnd else { throw .raft(.notReady) }
      require(start.index <= committedIndex, "the log cannot start after the commit index")
      proposeStart(start)
    case .changeRetention(let change):
      var new = latest.settings
      guard change.retainForCursors == 0 || supports(.cursors),
        !change.needsNamedLogs || supports(.logs)
      else { throw .featureLevel }
      do throws(LogRefusal) { try new.merge(change) } catch { throw .log(error) }
      propose(.settings, new)
    case .changeCursor(let change):
      guard supports(.cursors) else { throw .featureLevel }
      cursorQueue.add(change, id)
      return nil
    case .changeLog(let request):
      guard supports(.logs), !request.setsIdleTime || latest.featureLevel >= FeatureLevel.streams
      else { throw .featureLevel }
      logQueue.append((id, request))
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

  /// Answers the commands that wait for the commit of these entries.
  func resolveWaiters(
    _ entries: some RangeExpression<UInt64>, _ outcome: (Waiter) -> CommandOutcome
  ) {
    for waiter in waiters where entries.contains(waiter.index) {
      effects.append(.resolved(id: waiter.id, outcome(waiter)))
    }
    waiters.removeAll { entries.contains($0.index) }
  }
}
