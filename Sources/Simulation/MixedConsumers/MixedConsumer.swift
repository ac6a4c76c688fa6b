import ClusterProtocol
import GroupCoordinator
import KafkaWire
import LogState

/// One process in `MixedKafkaGroup`. It has one request at a time, and uses partitions for as long as its protocol allows.
struct MixedConsumer {
  enum Kind: CaseIterable {
    /// These two speak the classic protocol.
    case eager, cooperative
    /// These two speak that of KIP-848, and prefer this assignor.
    case uniform, range
  }

  private enum Stage {
    case joining
    case syncing([String: [UInt8]])
    case working
  }

  let kind: Kind
  private(set) var claim: KafkaMemberClaim
  private(set) var used: Set<UInt64> = []
  /// The number of the request whose answer it waits for.
  var awaited: UInt64?
  /// When it sends its next request.
  var due: UInt64 = 0
  /// It leaves these out of its assignments, as a client does that has no metadata for them.
  var ignored: Set<UInt64> = []
  private var stage: Stage = .joining
  /// The last assignment that it has got, and the last one that it has put into effect.
  private var given: Set<UInt64> = []
  private var finished: Set<UInt64> = []
  private var mustReport: Bool = false
  private let topic: MixedKafkaGroup.Topic

  init(_ kind: Kind, number: UInt64, instance: String, of topic: MixedKafkaGroup.Topic) {
    (self.kind, self.topic, claim) = (kind, topic, KafkaMemberClaim(instance: instance))
    if !isClassic { (claim.id, claim.generation) = ("c\(number)", KafkaHeartbeat.joinEpoch) }
    if number % 3 == 0 { ignored = Set(topic.partitions.filter { $0 % 2 == number % 2 }) }
  }

  var isClassic: Bool { kind == .eager || kind == .cooperative }
  var isWorking: Bool { if case .working = stage { used == given } else { false } }

  /// - Parameter isSlow: whether the application is still busy with the last assignment.
  mutating func action(_ number: UInt64, isSlow: Bool) -> KafkaGroupRequest.Action {
    guard isClassic else { return .consumerHeartbeat(heartbeat(isSlow: isSlow)) }
    switch stage {
    case .joining: return .join(join(number))
    case .syncing(let assignments): return .sync(assignments)
    case .working: return .heartbeat
    }
  }

  mutating func leave() -> KafkaGroupRequest.Action {
    guard !isClassic else { return .leave([claim]) }
    claim.generation =
      claim.instance.isEmpty ? KafkaHeartbeat.leaveEpoch : KafkaHeartbeat.restartEpoch
    return .consumerHeartbeat(KafkaHeartbeat())
  }

  /// - Parameter outcome: nil if the answer is lost.
  mutating func answered(_ outcome: KafkaGroupOutcome?) {
    switch outcome {
    case .share(let share):
      (claim.generation, stage, mustReport) = (share.epoch, .working, false)
      given = share.partitions.map { Set($0).subtracting(ignored) } ?? given
    case .idRequired(let id): claim.id = id
    case .joined(let new):
      (claim.id, claim.generation, stage) = (new.member, new.number, .syncing(assign(new.members)))
    case .assigned(let bytes):
      given = Set(topic.logs.ids(of: (try? ConsumerAssignment(bytes))?.topics ?? []))
      stage = used.isSubset(of: given) ? .working : .joining
    case .failed(.unknownMember), .failed(.fencedInstance), .failed(.fencedEpoch):
      claim =
        isClassic
        ? .init(instance: claim.instance)
        : .init(claim.id, instance: claim.instance, generation: KafkaHeartbeat.joinEpoch)
      (used, given, finished, stage) = ([], [], [], .joining)
    case .failed(.otherGeneration): (used, given, stage) = ([], [], .joining)
    case .failed(.rebalancing): stage = .joining
    case .done, .each: break
    case .failed, nil:
      mustReport = true
      if case .syncing = stage { stage = .joining }
    }
    used.formUnion(given)
  }

  private mutating func heartbeat(isSlow: Bool) -> KafkaHeartbeat {
    if !isSlow, used != given || finished != given {
      (used, finished, mustReport) = (given, given, true)
    }
    var beat = KafkaHeartbeat()
    if mustReport { beat.owned = finished.sorted() }
    guard case .joining = stage else { return beat }
    (beat.newMember, beat.topics, beat.assignor) = (Self.newMember, [topic.name], "\(kind)")
    return beat
  }

  private mutating func join(_ number: UInt64) -> KafkaJoin {
    if kind == .eager { given = [] }
    used = given
    var (member, way): (KafkaMemberState, KafkaMemberProtocol) = (Self.newMember, .init())
    // Version 1 of a subscription ends with the owned partitions, in the form that an assignment has for them.
    (way.name, way.metadata) = ("sticky", [0, 1])
    way.metadata += ConsumerSubscription(topics: [topic.name]).bytes.dropFirst(2)
    way.metadata += topic.assignment(of: used.sorted()).dropFirst(2).dropLast(4)
    (member.id, member.protocols) = ("m\(number)", [way])
    var join = KafkaJoin(member, protocolType: KafkaGroup.consumerType)
    (join.takesIDFirst, join.mayResume) = (true, { _, _, _ in false })
    return join
  }

  /// As a classic leader. A partition that must move goes to nobody at first (KIP-429).
  private func assign(_ members: [KafkaMemberState]) -> [String: [UInt8]] {
    let owned: [[UInt64]] = members.map {
      topic.logs.ids(of: (try? ConsumerSubscription.owned(in: $0.protocols[0].metadata)) ?? [])
    }
    var assignments: [String: [UInt8]] = [:]
    for (rank, member) in members.enumerated() {
      let share: [UInt64] = stride(from: rank, to: topic.partitions.count, by: members.count).map {
        topic.partitions[$0]
      }
      assignments[member.id] = topic.assignment(
        of: share.filter { owned[rank].contains($0) || !owned.joined().contains($0) })
    }
    return assignments
  }

  /// Its rebalance timeout outlasts the run, and so cannot hide a handover that is stuck.
  private static var newMember: KafkaMemberState {
    var member = KafkaMemberState()
    (member.sessionMs, member.rebalanceMs) = (600, 3_600_000)
    return member
  }
}
