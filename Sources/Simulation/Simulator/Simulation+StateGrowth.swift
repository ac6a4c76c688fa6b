import ClusterProtocol
import CommitLog
import GroupCoordinator
import Replication
import LogState
import Protobuf
import Raft
import SimulatedDisk

/// A table of the replicated state that clients can grow.
package enum StateKind: String, CaseIterable, Codable, Sendable {
  case partitions, cursors, groups, producers, offsets, members, sequences

  static let log: String = "hoard"
  static let topic: String = "hoards"
  /// What has grown goes with these logs. Members expire, and producers are few.
  static let logs: [String] = [log, topic]
}

/// A producer that does not care about its answers.
private final class Hoarder: AppendCaller {
  let subject: String = String(repeating: "x", count: 200)
  let hasUnanswered: Bool = false
  var cut: LogFailure?

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {}
  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {}
}

/// State that grows while the disks fill, and the reserve that has to follow it.
extension Simulation {
  mutating func growState(_ kind: StateKind) {
    guard let leader, let replica = nodes[leader].replica, nodes[leader].pausedUntil <= now else {
      return
    }
    clock.set(now)
    noteStateGrowth()
    let creation: LogRequest = LogRequest(StateKind.log, .create(LogSettings(), ifNotExists: true))
    for command in [.changeLog(creation)]
      + (0..<4).compactMap({ command(kind, $0, replica.latest) })
    where nodes[leader].replica === replica {
      submit(command, id: workload.newOperation(.moveStart), to: replica)
    }
    // The checks of simulated Kafka producers know all ids. Their runs grow that table by themselves.
    if kind == .sequences, sequences == nil, nodes[leader].replica === replica {
      carryOut(leader, replica.append(batchOfNewProducers(), at: instant))
    }
    endTurn(leader)
  }

  /// Whether the plan has grown the state, and the disks may be too full for commands.
  var hasStateStoppedCommands: Bool {
    leader.map { mayLackSpace($0, for: \.commands) } == true
      && plan.steps.contains { if case .growState = $0.fault { true } else { false } }
  }

  private func batchOfNewProducers() -> AppendBatch {
    let batch: AppendBatch = AppendBatch()
    batch.isSequenced = true
    for id: UInt64 in now..<now + 4 {
      batch.add(
        [Record(value: Array(repeating: 0, count: 8))], log: StateKind.log,
        wantsInlineFailure: true,
        condition: .init(producer: ProducerStamp(id: id, epoch: 0, sequence: 0)), for: Hoarder())
    }
    return batch
  }

  private func command(_ kind: StateKind, _ number: UInt64, _ state: ReplicatedState) -> Command? {
    let text: String = String(repeating: "x", count: 200)
    let unique: String = "hoard-\(state.position.index)-\(number)"
    switch kind {
    case .partitions:
      var settings: LogSettings = LogSettings()
      settings.labels["text"] = text
      settings.partitions = (state.logs[StateKind.topic]?.partitions ?? 0) + UInt32(number) + 1
      return .changeLog(
        LogRequest(
          StateKind.topic, number == 0 ? .create(settings, ifNotExists: true) : .update(settings)))
    case .cursors:
      var change: CursorChange = CursorChange(name: unique, nextOffset: 0)
      (change.log, change.metadata) = (StateKind.log, text)
      return .changeCursor(change)
    case .groups:
      let definition: GroupDefinition = GroupDefinition(logs: [StateKind.log])
      return .group(GroupRequest(unique, subject: text, .create(definition, ifNotExists: true)))
    case .producers:
      return .initProducer(subject: text, name: "hoard-\(state.position.index % 3)-\(number)")
    case .offsets:
      let offset: KafkaOffset = KafkaOffset(StateKind.log, next: 0, metadata: text + text + text)
      return .kafkaGroup(
        KafkaGroupRequest(
          "hoard-\(state.position.index % 16)-\(number)", subject: "", .commit([offset])))
    case .members:
      var member: KafkaMemberState = KafkaMemberState()
      var offer: KafkaMemberProtocol = KafkaMemberProtocol()
      (offer.name, offer.metadata) = ("range", Array(text.utf8))
      (member.id, member.protocols) = (unique, [offer])
      (member.sessionMs, member.rebalanceMs) = (1_000, 1_000)
      return .kafkaGroup(
        KafkaGroupRequest("hoard", subject: "", .join(KafkaJoin(member, protocolType: "connect"))))
    case .sequences: return nil
    }
  }

  /// Checks a node that has just measured its disk. Its bound on the state must hold, and with space to spare, the reserve must take
  /// a checkpoint of the measured state.
  mutating func checkStateIsCovered(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    guard hasFiniteDisks, let most = replica.ledger.mostStateBytes else { return }
    let bytes: Int = replica.latest.serialized().count
    // Numbers such as the last index grow by a few bytes without a change in an entry.
    if bytes > most + 64 {
      oracle.fail("the state of n\(node + 1) has \(bytes) bytes, but is taken for at most \(most)")
    }
    let held: UInt64 = replica.engine.reserve.held.checkpoint
    // A full follower may size its reserve for the leader's state, until it has reached that.
    let isAhead: Bool = nodes[node].learnedIndex > replica.applied.position.index
    if nodes[node].disk.space(of: replica.engine.folder).free > Self.fullBytes, !isAhead,
      held + replica.ledger.debt < 2 * bytes
    {
      oracle.fail("n\(node + 1) has reserved \(held) bytes for a state of \(bytes)")
    }
  }
}
