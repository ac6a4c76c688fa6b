import Raft

/// A set of faults for a run. Each profile aims at certain rules of `docs/internals/raft-rules.md`.
package enum Profile: String, CaseIterable, Codable, Sendable {
  case calm, net, crash, disk, leader, all
  /// Simultaneous candidates, leaders that fail as soon as they win, and late responses of earlier terms.
  case elections
  /// Leaders whose last entries are on few disks: figure 8 of the Raft paper, repeated.
  case figure8
  /// Leaders that fail right after an acknowledgement, followed by linearizable reads from the next leader.
  case reads
  /// Nodes that lose the end of their log while other nodes with the same entries are unreachable.
  case torn
  /// A minority that is down for long, while the remaining nodes lose power during their writes.
  case gone
  /// Retention of a few seconds, with wall clocks that jump and drift.
  case clocks
  /// Damaged files on one running node.
  case rot
  /// Responses to a leader that arrive in a later term of the same leader.
  case late
  /// Membership changes while links fail.
  case members
  /// Connections that break, and leaders whose process ends: only then may there be an election, and it must be quick.
  case links
  /// A moving log start, so that a node that was down needs a snapshot.
  case trims
  /// Restores, recoveries and accepted losses under living clients: `HistorySimulation`.
  case history
  /// Small, unequal disks that fill up, another program that takes their space, and an operator who deletes logs.
  case space
  /// A consumer group whose workers fail, under the faults of another profile: `GroupClients`.
  case groups
  /// Kafka's idempotent producers, under the faults of another profile: `SequenceClients`.
  case producers
  /// Partitioned logs that come, grow and go under groups and producers, with the faults of another profile: `TopicClients`.
  case topics
  /// Compacted logs and all their readers, under the faults of another profile: `KeyedClients`.
  case compaction
  /// The same with transactional producers: `TransactionClients`.
  case transactions
  /// The clients of `compaction` or `transactions`, with a bucket whose store fails: `SimulatedBucket`.
  case bucket
  /// Empty, copied and restored clusters on one prefix of a bucket, which loses objects: `PrefixSimulation`.
  case prefix
  /// Leaders with a slow, stalling or full disk or a slow link, which fail between an answer and their own write.
  case slow
  /// Hanging disks and stopping servers, during changes of the members and of the leader.
  case sick
  /// Queues with their producers, workers and operator, under the faults of another profile: `QueueClients`.
  case queues
  /// A backlog of jobs that workers must finish while the disks stay full: `Backlog`.
  case drain
  /// Queues on servers that all restart, a minority with wrong clocks. Delays and windows are judged by the true time.
  case skew
  /// Guards, ids and histories, under the faults of another profile: `GuardClients`.
  case guards
  /// An idle cursor fills all disks, or those of a minority that then cannot catch up: `HoldClients`.
  case holds

  var hasQueues: Bool { self == .queues || self == .drain || self == .skew }
  var hasKeyedLogs: Bool { self == .compaction || self == .transactions || self == .bucket }

  /// Whether it adds clients, which need the latest feature level, to the faults of another profile.
  var addsClients: Bool {
    self == .groups || self == .producers || self == .topics || self == .guards || self == .holds
      || hasQueues
      || hasKeyedLogs
  }

  /// Whether it has no faults of its own, and runs under those of another profile.
  var borrowsFaults: Bool { addsClients && ![.drain, .skew, .holds].contains(self) }

  /// Whether it can run under the faults of `other`.
  package func mayBorrow(_ other: Profile) -> Bool {
    if other == .history { return self == .transactions || self == .queues || self == .guards }
    return borrowsFaults && !other.addsClients && other != .prefix && other != .sick
  }

  /// The profiles that seeds draw.
  package static let withFaults: [Profile] = allCases.filter { $0 != .calm }

  /// The count of a verdict that shows this profile at work.
  package var count: String {
    switch self {
    case .calm: "acknowledged requests"
    case .net, .crash, .disk, .leader, .all, .elections, .figure8, .gone, .late, .links:
      "new leaders"
    case .reads: "linearizable reads"
    case .torn: "starts in doubt"
    case .clocks: "log start moves"
    case .rot: "repairs"
    case .members: "membership changes"
    case .trims: "snapshots"
    case .history: "returns to earlier states"
    case .space: "writes refused for space"
    case .groups: "group outputs"
    case .producers: "Kafka batches"
    case .topics: "partition trims"
    case .compaction: "removed records"
    case .transactions: "transactions"
    case .bucket: "restores"
    case .prefix: "take-overs"
    case .slow: "trials"
    case .sick: "removals judged"
    case .queues, .drain, .skew: "jobs"
    case .guards: "guarded writes judged"
    case .holds: "holds judged"
    }
  }
}

extension Plan {
  static let second: UInt64 = 1_000_000_000

  /// Plans faults for `nodes` voters over `duration` nanoseconds. The last 4 s have no faults.
  init(_ draws: Draws, nodes: Int, duration: UInt64, random: inout SeededRandom) {
    let profile: Profile = draws.faults
    var writer = PlanWriter(nodes: nodes, end: duration - 4 * Plan.second, random: random.fork())
    if writer.random.oneIn(5) { writer.plan.conditions.largestRecord = 256 << 10 }
    switch profile {
    case .calm, .history, .groups, .producers, .topics, .compaction, .transactions, .bucket,
      .prefix, .queues, .guards:
      break
    case .net, .crash, .disk, .leader, .all: writer.independentFaults(profile)
    case .elections: writer.elections()
    case .figure8: writer.figure8()
    case .reads: writer.reads()
    case .torn: writer.torn()
    case .gone: writer.gone()
    case .late: writer.late()
    case .rot: writer.rot()
    case .clocks: writer.clocks()
    case .members: writer.members()
    case .trims: writer.trims()
    case .links: writer.links()
    case .space: writer.space()
    case .slow: writer.slow(withTrials: draws.profile == .slow)
    case .sick: writer.sick()
    case .drain: writer.drain()
    case .skew: writer.skew()
    case .holds: writer.holds()
    }
    if ![.space, .slow, .sick, .drain, .skew, .holds].contains(profile) { writer.joins() }
    if draws.has(.bucket) { writer.bucket() }
    self = writer.plan
    for second in 0..<duration / (12 * Plan.second) {
      let node = writer.random.below(nodes)
      steps.append(Plan.Step(time: (12 * second + 7) * Plan.second, fault: .backUp(.node(node))))
    }
    steps.sort { $0.time < $1.time }
    // In some runs, leaders resend acknowledged entries when a follower reconnects: up to 64, or the whole log (as a
    // snapshot if its first entries are removed).
    if writer.random.oneIn(4) {
      conditions.repeatedEntries = writer.random.oneIn(2) ? 1 + writer.random.below(64) : 1 << 32
    }
  }
}

/// Builds a plan in the order of time.
struct PlanWriter {
  let nodes: Int
  /// Time in nanoseconds after which the plan has no faults.
  let end: UInt64
  var random: SeededRandom
  var plan = Plan(steps: [])
  /// Simulated time in nanoseconds at which the next fault is planned.
  var time: UInt64 = Plan.second / 2

  init(nodes: Int, end: UInt64, random: SeededRandom) {
    self.nodes = nodes
    self.end = end
    self.random = random
  }

  var isDone: Bool { time >= end }

  mutating func add(_ fault: Fault, after delay: UInt64 = 0) {
    let at = time + delay
    if at < end { plan.steps.append(Plan.Step(time: at, fault: fault)) }
  }

  mutating func wait(_ milliseconds: ClosedRange<UInt64>) { time += ms(milliseconds) }

  /// A random duration within a range of milliseconds, in nanoseconds.
  mutating func ms(_ milliseconds: ClosedRange<UInt64>) -> UInt64 {
    let low = milliseconds.lowerBound * 1_000_000
    return low + random.below((milliseconds.upperBound - milliseconds.lowerBound) * 1_000_000 + 1)
  }

  mutating func anyNode() -> Target { .node(random.below(nodes)) }

  mutating func anyTarget() -> Target {
    switch random.below(3) {
    case 0: .leader
    case 1: .follower(random.below(nodes - 1))
    default: anyNode()
    }
  }

  /// All nodes but one, as targets.
  func others(_ node: Int) -> [Target] { (0..<nodes).filter { $0 != node }.map { .node($0) } }
}

extension PlanWriter {
  /// Adds random faults that are independent of each other.
  mutating func independentFaults(_ profile: Profile) {
    if random.oneIn(3) { plan.conditions.appendBytes = 1 << (6 + random.below(7)) }
    if random.oneIn(4) { plan.conditions.electionTimeout = 300_000_000...330_000_000 }
    if profile == .all, random.oneIn(2) { smallSegments() }
    while !isDone {
      wait(50...1_250)
      add(randomFault(profile))
      if random.oneIn(4) { add(.heal, after: ms(0...1_000)) }
    }
  }

  /// Breaks connections, ends processes, and lets a proxy before the leader fail for less than an election timeout.
  mutating func links() {
    while !isDone {
      wait(300...900)
      switch random.below(5) {
      case 0:
        for place in 0..<nodes - 1 { add(.disconnect(.leader, .follower(place))) }
      case 1:
        let healing = ms(5...100)
        // A cut whose end is after the end of the plan would last.
        guard time + healing < end else { return }
        add(.cut(from: (0..<nodes - 1).map { .follower($0) }, to: [.leader], bothWays: false))
        add(.heal, after: healing)
      case 2: add(.disconnect(anyTarget(), anyTarget()))
      case 3: add(.crash(.leader, power: false, downFor: ms(1...5)))
      default: add(.crash(.leader, power: false, downFor: ms(100...600)))
      }
      wait(300...600)
    }
  }

  /// In some runs, more servers join.
  mutating func joins() {
    guard random.oneIn(3) else { return }
    plan.conditions.spares = max(plan.conditions.spares, 2)
    for second in 1..<max(2, end / Plan.second / 3) {
      let time = 3 * second * Plan.second + ms(0...1_000)
      if time < end {
        plan.steps.append(Plan.Step(time: time, fault: .change(.join(.outsider(random.below(2))))))
      }
    }
  }

  private mutating func randomFault(_ profile: Profile) -> Fault {
    let choices: [Fault] =
      switch profile {
      case .net: network()
      case .crash: crashes() + [.heal]
      case .disk: disks()
      case .leader: leaders()
      default:
        network() + crashes() + disks() + leaders()
          + [.tearAll(downFor: ms(20...1_500)), .trim(percent: random.below(101))]
      }
    return choices[random.below(choices.count)]
  }

  private mutating func network() -> [Fault] {
    let node = random.below(nodes)
    return [
      .cut(from: [.node(node)], to: others(node), bothWays: random.oneIn(2)), partition(),
      .isolate(.leader), .heal, .heal, .loss(oneIn: 2 + random.below(30)),
      .doubling(oneIn: 2 + random.below(20)), .lateness(oneIn: 5 + random.below(60)),
      .lateAnswers(oneIn: 2 + random.below(20)), .disconnect(anyTarget(), anyTarget()),
      .pause(.node(node), for: ms(20...1_500)), .pause(.leader, for: ms(20...1_500)),
    ]
  }

  private mutating func crashes() -> [Fault] {
    let (power, short) = (random.oneIn(2), ms(20...1_500))
    return [
      .crash(anyNode(), power: power, downFor: short),
      .crash(.leader, power: power, downFor: short), .crashAll(power: power, downFor: short),
      .crash(anyNode(), power: true, downFor: 1_000_000),
      .ambush(at: trigger(), .crash(power: power, downFor: short)),
      .ambush(at: trigger(), .killThenCutPower(after: ms(0...400), downFor: short)),
    ]
  }

  private mutating func disks() -> [Fault] {
    let (node, short) = (anyNode(), ms(20...1_500))
    return [
      .slowDisk(node, by: random.below(80_000_000 as UInt64)), .slowDisk(node, by: 0),
      .diskError(node, after: 1 + random.below(6)), .fullDisk(node, for: short),
      .crash(node, power: true, downFor: short), .damageTail(node, downFor: short),
      .damageTail(anyTarget(), downFor: short),
    ]
  }

  private mutating func leaders() -> [Fault] {
    let short = ms(20...1_500)
    return [
      .crash(.leader, power: random.oneIn(2), downFor: short), .isolate(.leader),
      .pause(.leader, for: short), .transfer(to: anyNode()), .heal,
      .ambush(at: trigger(), random.oneIn(2) ? .isolate : .crash(power: true, downFor: short)),
      .clock(anyNode(), by: Int64(random.below(7_200)) * 1_000_000_000 - 3_600_000_000_000),
    ]
  }

  mutating func trigger() -> Trigger {
    var all: [Trigger] = [.won, .committed, .acknowledged, .wrote]
    if plan.conditions.looksAfter > 0 { all += [.removed, .installing] }
    return all[random.below(all.count)]
  }

  private mutating func partition() -> Fault {
    var left: [Target] = []
    var right: [Target] = []
    for node in 0..<nodes {
      if random.oneIn(2) { left.append(.node(node)) } else { right.append(.node(node)) }
    }
    return .cut(from: left, to: right, bothWays: !random.oneIn(3))
  }
}
