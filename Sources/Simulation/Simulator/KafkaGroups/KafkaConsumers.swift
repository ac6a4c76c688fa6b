import ClusterProtocol
import GroupCoordinator
import MixedConsumers
import Replication
import Raft

/// The members of a group of Kafka clients. They leave, die, freeze and restart, and some of their commits arrive late.
struct KafkaConsumers {
  struct Call {
    let number: UInt64
    let request: KafkaGroupRequest
    /// Of the server that gets it.
    let term: UInt64
    let sent: UInt64
  }

  /// Time between two calls of `step`, in nanoseconds.
  static let interval: UInt64 = 20_000_000

  var checker = KafkaGroupChecker()
  /// Index of the last entry that `checker` has seen.
  var followed: UInt64 = 0
  var random: SeededRandom
  private var job: KafkaBatchJob
  private var mixed: MixedKafkaGroup?
  private var consumers = [nil, nil, "a", "b"].map(KafkaConsumer.init(instance:))
  /// The latest identities under which consumers have worked.
  private var former: [KafkaMemberClaim] = []
  private var lastNumber: UInt64 = 0

  init(_ draws: Draws) {
    let seed: UInt64 = draws.seed
    random = SeededRandom(seed: seed ^ 0x6B61_666B_6100)
    job = KafkaBatchJob(seed: seed)
    mixed = draws.has(.mixedKafkaGroup) ? MixedKafkaGroup(seed: seed) : nil
  }

  /// How often a partition of the mixed group has changed hands.
  var handovers: Int { mixed?.handovers ?? 0 }

  private var working: [KafkaMemberClaim] { consumers.filter(\.isWorking).map(\.claim) }

  /// Whether the group has exactly these consumers, each has committed in its generation, and the job's offset has expired.
  var isSettled: Bool {
    !job.hasOffset && mixed?.isSettled != false && checker.group.members.count == consumers.count
      && consumers.allSatisfy {
        $0.hasCommitted && $0.claim.generation == checker.group.head.generation
      }
  }

  /// Returns the requests for a leader of `term`.
  mutating func step(term: UInt64, offset: UInt64, hasFaults: Bool, at now: UInt64) -> [Call] {
    var calls: [Call] = []
    for place in consumers.indices {
      lastNumber += 1
      var request: KafkaGroupRequest?
      if hasFaults, random.oneIn(250) {
        request = harm(place, at: now)
      } else if hasFaults, random.oneIn(80), let claim = former.randomElement(using: &random) {
        request = consumers[place].commit(offset, lastNumber, as: claim)
      } else if consumers[place].due <= now {
        let commits = !consumers[place].hasCommitted || hasFaults && random.oneIn(6)
        request = consumers[place].request(
          lastNumber, offset: commits ? offset : nil, at: now, &random)
      }
      if let request {
        calls.append(Call(number: lastNumber, request: request, term: term, sent: now))
      }
    }
    if hasFaults, let request = job.request(offset: offset, at: now) {
      calls.append(Call(number: 0, request: request, term: term, sent: now))
    }
    for (number, request) in mixed?.step(hasFaults: hasFaults, at: now) ?? [] {
      calls.append(Call(number: number, request: request, term: term, sent: now))
    }
    return calls
  }

  /// Checks the next committed entry.
  mutating func follow(_ entry: CursorsEntry, term: UInt64, at now: UInt64) {
    checker.follow(entry, term: term, working: working, at: now)
    mixed?.follow(entry)
    if let breach = job.follow(entry, at: now) { checker.fail(breach) }
  }

  mutating func answered(_ call: Call, _ outcome: CommandOutcome, hasFaults: Bool, at now: UInt64) {
    guard call.request.name != KafkaBatchJob.group else { return }
    let result: KafkaGroupOutcome? = outcome.answer(as: KafkaGroupOutcome.self)
    guard call.request.name != MixedKafkaGroup.name else {
      mixed?.answered((call.number, call.request), result, hasFaults: hasFaults, at: now)
      if let breach = mixed?.breach { checker.fail(breach) }
      return
    }
    if let result { checker.answered(call, result) }
    if case .assigned? = result { former = former.suffix(11) + [call.request.claim] }
    guard let place = consumers.firstIndex(where: { $0.awaited == call.number }) else { return }
    consumers[place].answered(hasFaults && random.oneIn(20) ? nil : result, at: now)
  }

  private mutating func harm(_ place: Int, at now: UInt64) -> KafkaGroupRequest? {
    let (old, kind) = (consumers[place], random.below(4))
    switch kind {
    case 0, 1: consumers[place] = KafkaConsumer(instance: old.claim.instance)
    case 2: consumers[place].rejoin()
    default: break
    }
    consumers[place].due = now + random.below(Plan.second)
    guard kind == 0, !old.claim.id.isEmpty else { return nil }
    checker.leaving.insert(old.claim.id)
    return old.leave
  }
}
