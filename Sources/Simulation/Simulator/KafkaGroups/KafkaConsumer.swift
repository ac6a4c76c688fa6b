import ClusterProtocol
import GroupCoordinator
import Replication
import Raft

/// One process of a Kafka client in a group. It has one request at a time.
struct KafkaConsumer {
  enum Stage {
    case joining
    /// With the assignments that it has computed as the leader.
    case syncing([String: [UInt8]])
    case working
  }

  static let sessionMs: UInt32 = 600
  private static let rebalanceMs: UInt32 = 900
  /// In nanoseconds.
  private static let requestTimeout: UInt64 = 1_500_000_000

  private(set) var claim: KafkaMemberClaim
  private var stage = Stage.joining
  /// The number of the request whose answer it waits for.
  private(set) var awaited: UInt64?
  /// Whether it has committed in its generation.
  private(set) var hasCommitted = false
  /// When it sends its next request.
  var due: UInt64 = 0

  init(instance: String?) { claim = KafkaMemberClaim(instance: instance) }

  var isWorking: Bool { if case .working = stage { true } else { false } }

  /// - Parameter offset: nil if it has nothing to commit.
  mutating func request(
    _ number: UInt64, offset: UInt64?, at now: UInt64, _ random: inout SeededRandom
  ) -> KafkaGroupRequest {
    (awaited, due) = (number, now + Self.requestTimeout)
    return switch stage {
    case .joining: request(.join(join(number, &random)), as: claim)
    case .syncing(let assignments): request(.sync(assignments), as: claim)
    case .working: offset.map { commit($0, number, as: claim) } ?? request(.heartbeat, as: claim)
    }
  }

  /// The metadata says who has made the commit.
  func commit(_ offset: UInt64, _ number: UInt64, as claim: KafkaMemberClaim) -> KafkaGroupRequest {
    let text = "\(claim.id) \(claim.generation) \(number)"
    return request(.commit([KafkaOffset("default", next: offset, metadata: text)]), as: claim)
  }

  var leave: KafkaGroupRequest { request(.leave([claim]), as: claim) }

  mutating func rejoin() { (stage, awaited, hasCommitted) = (.joining, nil, false) }

  /// - Parameter outcome: nil if the coordinator was not reached.
  mutating func answered(_ outcome: KafkaGroupOutcome?, at now: UInt64) {
    (awaited, due) = (nil, now + (isWorking || outcome == nil ? 80_000_000 : 0))
    switch outcome {
    case .idRequired(let id): claim.id = id
    case .joined(let new):
      (claim.id, claim.generation) = (new.member, new.number)
      stage = .syncing(
        Dictionary(new.members.map { ($0.id, Self.share(of: $0, in: new.number)) }) { $1 })
    case .assigned: stage = .working
    case .each(let refusals): hasCommitted = refusals == [nil]
    case .failed(.unknownMember), .failed(.fencedInstance):
      claim = KafkaMemberClaim(instance: claim.instance)
      rejoin()
    case .failed(.rebalancing), .failed(.otherGeneration): rejoin()
    case .done, .share, .failed, nil: if !isWorking { rejoin() }
    }
  }

  /// What a leader assigns. A static member keeps it when it restarts.
  static func share(of member: KafkaMemberState, in generation: Int32) -> [UInt8] {
    Array("\(member.instance.isEmpty ? member.id : member.instance) \(generation)".utf8)
  }

  private func request(_ action: KafkaGroupRequest.Action, as claim: KafkaMemberClaim)
    -> KafkaGroupRequest
  {
    KafkaGroupRequest(ReplayedKafkaGroup.name, subject: "consumer", as: claim, action)
  }

  private func join(_ number: UInt64, _ random: inout SeededRandom) -> KafkaJoin {
    var (member, way) = (KafkaMemberState(), KafkaMemberProtocol())
    // A cooperative consumer's subscription says what it has owned.
    (way.name, way.metadata) = (
      "range", random.oneIn(4) ? [UInt8(truncatingIfNeeded: claim.generation)] : []
    )
    (member.id, member.protocols) = ("m\(number)", [way])
    (member.sessionMs, member.rebalanceMs) = (Self.sessionMs, Self.rebalanceMs)
    var join = KafkaJoin(member, protocolType: "consumer")
    join.takesIDFirst = !random.oneIn(4)
    return join
  }
}
