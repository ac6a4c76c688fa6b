import ClusterProtocol
import GroupCoordinator
import Replication
import LogState
import Raft

/// The users of two topics, which an operator creates, grows, deletes and creates again: a Kafka producer, a Kafka group with
/// one member for each topic, and a native group for each. Retention deletes nearly every record that they do not hold.
struct TopicClients {
  enum Request {
    case append(AppendBatch)
    /// With the number under which a Kafka consumer awaits the answer.
    case command(Command, number: UInt64 = 0)
  }

  static let topics: [String] = ["topic.a", "topic.b"]
  static let group: String = "topic.readers"
  static let cursor: String = "kafka:" + group
  static let subject: String = "topics"
  /// Time between two calls of `step`, in nanoseconds.
  static let interval: UInt64 = 20_000_000
  private static let maxPartitions: UInt32 = 4

  var checker: TopicChecker = TopicChecker()
  var random: SeededRandom
  private var producers: [PartitionProducer] = topics.flatMap { topic in
    (0..<maxPartitions).map { PartitionProducer(LogTable.name(ofPartition: $0, of: topic)) }
  }
  private var consumers: [KafkaConsumer] = [nil, "static"].map(KafkaConsumer.init(instance:))
  private var lastNumber: UInt64 = 0

  init(seed: UInt64) { random = SeededRandom(seed: seed ^ 0x746F_7069_6373) }

  static func owns(_ log: String) -> Bool { log.hasPrefix("topic.") }

  /// Returns the requests for a server that has applied `state`. Without faults, the groups only finish their work.
  mutating func step(_ state: ReplicatedState, hasFaults: Bool, at now: UInt64) -> [Request] {
    var requests: [Request] = []
    for place in producers.indices where hasFaults && random.oneIn(6) {
      let losesAnswer: Bool = random.oneIn(8)
      requests.append(.append(producers[place].request(losesAnswer: losesAnswer, &checker)))
    }
    for (place, topic) in Self.topics.enumerated() {
      if let action = change(of: state.logs[topic], hasFaults: hasFaults) {
        requests.append(.command(.changeLog(LogRequest(topic, action))))
      }
      if let request = consume(place, state, hasFaults: hasFaults, at: now) {
        requests.append(.command(.kafkaGroup(request), number: lastNumber))
      }
      if random.oneIn(12), hasFaults || !checker.isSettled {
        let request: GroupRequest = GroupRequest(
          topic, subject: Self.subject, Self.work(on: topic, state))
        requests.append(.command(.group(request)))
      }
    }
    return requests
  }

  mutating func answered(_ number: UInt64, _ outcome: CommandOutcome, at now: UInt64) {
    guard let place = consumers.firstIndex(where: { $0.awaited == number }) else { return }
    let result: KafkaGroupOutcome? = outcome.answer(as: KafkaGroupOutcome.self)
    consumers[place].answered(result, at: now)
  }

  private mutating func change(of first: NamedLog?, hasFaults: Bool) -> LogRequest.Action? {
    var settings: LogSettings = LogSettings(retentionBytes: -1, retentionMs: -1)
    (settings.retentionRecords, settings.retainForCursors) = (2, 1)
    settings.partitions = (first?.partitions ?? UInt32(random.below(2))) + 1
    guard first != nil else { return random.oneIn(8) ? .create(settings, ifNotExists: true) : nil }
    guard hasFaults, random.oneIn(60) else { return nil }
    return settings.partitions > Self.maxPartitions || random.oneIn(4) ? .delete : .update(settings)
  }

  /// As librdkafka does, a member commits only in partitions from which it has got records.
  private mutating func consume(
    _ place: Int, _ state: ReplicatedState, hasFaults: Bool, at now: UInt64
  ) -> KafkaGroupRequest? {
    if hasFaults, random.oneIn(150) { consumers[place].due = now + random.below(2 * Plan.second) }
    guard consumers[place].due <= now else { return nil }
    lastNumber += 1
    let topic: String = Self.topics[place]
    let request: KafkaGroupRequest = consumers[place].request(
      lastNumber, offset: nil, at: now, &random)
    var action: KafkaGroupRequest.Action = request.action
    if case .join(var join) = action {
      (join.topics, join.member.protocols[0].metadata) = ([topic], Array(topic.utf8))
      action = .join(join)
    } else if case .heartbeat = action, let first = state.logs[topic] {
      let read: [NamedLog] = state.logs.partitions(of: first).filter {
        $0.offsets.upperBound > state.cursors[Self.cursor, of: $0.id]?.nextOffset ?? 0
          && (!hasFaults || random.oneIn(8))
      }
      if !read.isEmpty {
        action = .commit(read.map { KafkaOffset($0.name, next: $0.offsets.upperBound) })
      }
    }
    return KafkaGroupRequest(Self.group, subject: Self.subject, as: request.claim, action)
  }

  /// The native worker joins if it has lost its slot or its group, and otherwise passes all committed records.
  static func work(on topic: String, _ state: ReplicatedState) -> GroupRequest.Action {
    let end: UInt64 = GroupPosition.of(index: state.position.index + 1)
    guard let slot = state.groups[topic]?.slots[0], slot.owner != 0 else {
      var definition: GroupDefinition = GroupDefinition(logs: [topic])
      (definition.slots, definition.isPartitioned, definition.position) = (1, true, end)
      definition.settings.sessionMs = 1_000
      return .join(GroupJoin(definition, memberName: "worker"))
    }
    let step: SlotStep = SlotStep(slot: 0, epoch: slot.epoch, from: slot.position, to: end)
    return .commit(GroupCommit(member: slot.owner, steps: [step]))
  }
}
