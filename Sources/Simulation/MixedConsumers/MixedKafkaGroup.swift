package import ClusterProtocol
package import GroupCoordinator
import KafkaWire
package import LogState
import Raft

/// Consumers of both of Kafka's group protocols in one group. They leave, die, freeze, lose answers, ignore partitions, and
/// come back with another protocol. No two members may use one partition, and a commit must fail once another has used its partition.
package struct MixedKafkaGroup {
  /// It must not change during the run.
  package struct Topic {
    var name: String
    var partitions: [UInt64]
    var logs: LogTable

    package init(
      name: String = GroupSource.defaultLog, partitions: [UInt64] = [0], logs: LogTable = .init()
    ) {
      self.name = name
      self.partitions = partitions
      self.logs = logs
    }

    func assignment(of partitions: [UInt64]) -> [UInt8] {
      ConsumerAssignment(topics: logs.topics(of: partitions)).bytes
    }
  }

  package typealias Call = (number: UInt64, request: KafkaGroupRequest)

  package static let name: String = "mixed"
  /// All in nanoseconds.
  private static let requestTimeout: UInt64 = 1_500_000_000
  private static let pause: UInt64 = 40_000_000
  private static let longestAbsence: UInt64 = 1_000_000_000

  package private(set) var breach: String?
  /// How often a partition has changed hands.
  package private(set) var handovers: Int = 0
  /// The ids in the committed state. A process that has lost its membership cannot know that at once.
  package var members: Set<String> = []
  private let topic: Topic
  private var random: SeededRandom
  private var consumers: [MixedConsumer] = []
  /// The last user of each partition.
  private var users: [UInt64: KafkaMemberClaim] = [:]
  /// The latest identities whose partitions have gone to others.
  private var former: [KafkaMemberClaim] = []
  private var lastNumber: UInt64 = 0

  package init(seed: UInt64, topic: Topic = Topic()) {
    (self.topic, random) = (topic, SeededRandom(seed: seed ^ 0x6D69_7865_6400))
    for instance in ["", "", "a", "b"] {
      lastNumber += 1
      consumers.append(newConsumer(instance))
    }
  }

  /// Whether the group has exactly these consumers, and they use all partitions in even shares.
  package var isSettled: Bool {
    let least: Int = topic.partitions.count / consumers.count
    return members == Set(consumers.map(\.claim.id))
      && consumers.flatMap(\.used).sorted() == topic.partitions
      && consumers.allSatisfy { $0.isWorking && (least...least + 1).contains($0.used.count) }
  }

  package mutating func step(hasFaults: Bool, at now: UInt64) -> [Call] {
    var calls: [Call] = []
    func add(_ action: KafkaGroupRequest.Action, as claim: KafkaMemberClaim) {
      calls.append(
        (lastNumber, KafkaGroupRequest(Self.name, subject: "consumer", as: claim, action)))
    }
    for place in consumers.indices {
      lastNumber += 1
      var consumer: MixedConsumer = consumers[place]
      if !hasFaults { consumer.ignored = [] }
      if hasFaults, random.oneIn(60) {
        let fault: Int = random.below(4)
        if fault < 2 { add(consumer.leave(), as: consumer.claim) }
        if fault < 3 { consumer = newConsumer(consumer.claim.instance) }
        consumer.due = now + random.below(fault < 3 ? Self.longestAbsence / 5 : Self.longestAbsence)
      } else if hasFaults, random.oneIn(30), let claim = former.randomElement(using: &random) {
        add(.commit([]), as: claim)
      } else if consumer.due <= now {
        if consumer.awaited != nil { consumer.answered(nil) }
        (consumer.awaited, consumer.due) = (lastNumber, now + Self.requestTimeout)
        add(consumer.action(lastNumber, isSlow: hasFaults && random.oneIn(2)), as: consumer.claim)
      }
      consumers[place] = consumer
    }
    return calls
  }

  /// Takes the next committed entry.
  package mutating func follow(_ entry: CursorsEntry) {
    for change in entry.kafkaGroups where change.name == Self.name {
      members = members.subtracting(change.left).union(change.members.map(\.id))
    }
  }

  package mutating func answered(
    _ call: Call, _ outcome: KafkaGroupOutcome?, hasFaults: Bool, at now: UInt64
  ) {
    if case .commit = call.request.action, outcome == .each([]) {
      breach = breach ?? "not fenced: \(call.request.claim)"
    }
    if outcome == .assigned([]) { breach = breach ?? "no assignment: \(call.request.claim)" }
    guard let place = consumers.firstIndex(where: { $0.awaited == call.number }) else { return }
    (consumers[place].awaited, consumers[place].due) = (nil, now + Self.pause)
    consumers[place].answered(hasFaults && random.oneIn(8) ? nil : outcome)
    let claim: KafkaMemberClaim = consumers[place].claim
    guard members.contains(claim.id) else { return }
    for partition in consumers[place].used.sorted() {
      let owners: [String] = consumers.filter { $0.used.contains(partition) }.map(\.claim.id)
        .filter(members.contains)
      if owners.count > 1 { breach = breach ?? "two owners: \(owners) use partition \(partition)" }
      guard let last = users.updateValue(claim, forKey: partition), last.id != claim.id else {
        continue
      }
      former = former.suffix(3) + [last]
      handovers += 1
    }
  }

  /// Most are classic, so that the group often goes back to that protocol.
  private mutating func newConsumer(_ instance: String) -> MixedConsumer {
    let kinds: [MixedConsumer.Kind] = MixedConsumer.Kind.allCases + [.cooperative]
    return MixedConsumer(
      kinds[random.below(kinds.count)], number: lastNumber, instance: instance, of: topic)
  }
}
