import Raft

/// What can happen to one request of the store.
package enum RequestFault: String, CaseIterable, Codable, Sendable {
  case refused, lostAnswer, damagedRead, damagedWrite
  /// A PUT or DELETE takes effect up to 3 s after its client has given up.
  case late
  /// The request or its answer takes up to 1 s.
  case slow
}

/// A fault of the store, or an operator's use of the bucket.
package enum BucketFault: Codable, Equatable, Sendable {
  case requests(RequestFault, oneIn: Int)
  /// Ends all faults of single requests.
  case heal
  /// One node cannot reach the store; without a target, none can.
  case outage(Target?, for: UInt64)
  /// Damages a stored pack, in runs whose servers keep all records.
  case rot
  /// Starts a second cluster from a restore point.
  case drill
  case takeOver
  /// The first cluster tries to take over again.
  case takeBack
  /// The first cluster's operator asks for a restore point.
  case save(isForced: Bool)
  /// The second cluster's operator discards the kept points.
  case discard
}

extension PlanWriter {
  /// Adds the store's faults to those that the plan has.
  mutating func bucket() {
    time = Plan.second
    var commands: SeededRandom = random.fork()
    for _ in 0..<3 { add(.bucket(.save(isForced: commands.oneIn(2))), after: commands.below(end)) }
    if commands.oneIn(2) { add(.bucket(.discard), after: end - commands.below(end / 4) - time) }
    if random.oneIn(2) {
      let (drill, takeOver): (UInt64, UInt64) = (end / 4 + random.below(end / 2), ms(100...1_500))
      add(.bucket(.drill), after: drill)
      if random.oneIn(2) { add(.bucket(.takeOver), after: drill + takeOver) }
      if random.oneIn(3) { add(.bucket(.takeBack), after: drill + takeOver + ms(0...2_500)) }
    }
    while !isDone {
      switch random.below(8) {
      case 0: add(.bucket(.outage(nil, for: ms(100...2_000))))
      case 1: add(.bucket(.outage(anyTarget(), for: ms(100...3_000))))
      case 2: add(.bucket(.rot))
      default:
        let fault: RequestFault = RequestFault.allCases[random.below(RequestFault.allCases.count)]
        add(.bucket(.requests(fault, oneIn: 2 + random.below(12))))
        add(.bucket(.heal), after: ms(300...2_500))
      }
      wait(100...1_200)
    }
    if random.oneIn(2) { plan.steps.removeAll(where: \.fault.takesSpaceForGood) }
    if random.oneIn(3) {
      // A node misses entries that the others evict, and returns without the store. Then a majority needs it.
      time = Plan.second
      let (node, away): (Int, UInt64) = (random.below(nodes), ms(2_000...3_000))
      let rest: UInt64 = 3 * Plan.second
      guard time + away + rest < end else { return }
      add(.crash(.node(node), power: false, downFor: away))
      add(.bucket(.outage(.node(node), for: rest)), after: away)
      add(.crash(.node((node + 1) % nodes), power: false, downFor: rest), after: away)
    }
  }
}

extension Fault {
  /// Whether it fills a disk with something that cannot be evicted.
  var takesSpaceForGood: Bool {
    switch self {
    case .growState, .takeSpace: true
    default: false
    }
  }
}
