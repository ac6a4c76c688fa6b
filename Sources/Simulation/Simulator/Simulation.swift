import LogState
import Maintenance
import Raft
import Mutants
import CommitLog
import Replication
import SimulatedDisk

/// A simulated cluster in one thread: the server's own `Replica` on simulated disks, network and clocks. Runs are
/// deterministic: the same options give the same run.
package struct Simulation {
  let options: Options
  let draws: Draws
  let plan: Plan
  var verdict: Verdict
  let watcher: OracleRef
  var oracle: Oracle {
    get { watcher.oracle }
    nonmutating _modify { yield &watcher.oracle }
  }
  var queue = EventQueue()
  var network: Network
  var nodes: [SimulatedNode]
  var workload: Workload
  var named: NamedClients
  /// Nil outside the profile `producers`.
  var sequences: SequenceClients?
  /// Nil outside the profile `groups`.
  var group: GroupClients?
  var kafkaConsumers: KafkaConsumers?
  /// Nil outside the profile `topics`.
  var topics: TopicClients?
  /// Nil outside the profiles `compaction`, `transactions` and `bucket`.
  var keyed: KeyedClients?
  /// Nil without the feature `sweeps`.
  var sweeps: SweepChecker?
  /// Nil outside the profiles of the same names.
  let guards: GuardClients?
  let holds: HoldClients?
  /// Nil without the feature `transactions`.
  var transactions: TransactionClients?
  /// Nil unless the profile `hasQueues`.
  var queues: QueueClients?
  /// Nil without the feature `bucket`.
  let bucket: SimulatedBucket?
  /// Whether a node has sent a later snapshot than it should, because its earlier checkpoints were damaged.
  var hasLateSnapshots = false
  var now: UInt64 = 0
  var random: SeededRandom
  var diskRandom: SeededRandom
  /// Whether the plan has ended and all faults are repaired. Then the cluster must make progress.
  var isHealed = false
  let clock = SimulatedClock()
  /// For each node, the simulated time at which its full disk gets free space again; `.max` if the disk is not full.
  var spaceReturns: [UInt64]
  var progress = ProgressWatch()
  /// The last committed entry when `watchShortages` last ran.
  var watchedCommit: UInt64 = 0
  /// For each node, whether the durable end of its log was damaged and it has not started since.
  var damaged: [Bool]
  /// The only node whose files may be damaged while it runs; nil before the first damage.
  var rottenNode: Int?
  var trial: RunningTrial?
  var ambushes: [Ambush] = []
  let forwardInbox = ForwardInbox()
  /// Requests of other nodes that a leader has not answered.
  var openForwards: [Forward] = []
  /// Whether the answer that a node is just giving to a client came from the leader.
  var isForwardedAnswer = false
  /// When the process of the last leader ended; nil if it has not.
  var leaderEnded: UInt64?
  /// When its last message arrives.
  var lastOfEndedLeader: UInt64 = 0
  /// Whether the next leader must be elected soon after that.
  var mustBeQuick = false
  /// When the last node was started.
  private var lastStart: UInt64 = 0
  /// The highest feature level in the log of any node.
  var featureLevel: UInt32 = 0

  package init(_ options: Options) {
    var root = SeededRandom(seed: options.seed)
    // Each part of the simulation has its own random stream, so that removing a fault does not change the other parts.
    var planRandom = root.fork()
    let networkRandom = root.fork()
    diskRandom = root.fork()
    let workloadRandom = root.fork()
    random = root.fork()
    named = NamedClients(random: root.fork())
    let draws = Draws(options)
    let profile: Profile = draws.profile
    self.options = options
    self.draws = draws
    sequences =
      profile == .producers ? SequenceClients(seed: options.seed) : nil
    group = profile == .groups ? GroupClients(seed: options.seed) : nil
    queues = profile.hasQueues ? QueueClients(draws) : nil
    guards = profile == .guards ? GuardClients(draws) : nil
    holds = profile == .holds ? HoldClients() : nil
    var plan =
      options.plan
      ?? Plan(draws, nodes: options.nodes, duration: options.duration, random: &planRandom)
    if draws.has(.packs), options.plan == nil { plan.conditions.prepareForPacking(draws) }
    self.plan = plan
    verdict = Verdict(draws: draws, nodes: options.nodes)
    let total = options.nodes + plan.conditions.spares
    bucket = draws.has(.bucket) ? SimulatedBucket(draws, nodes: total) : nil
    network = Network(nodes: total, random: networkRandom)
    // Reports of fitness rely on the order within a stream.
    network.keepsOrder = profile == .sick
    nodes = (0..<total).map { [clock] in SimulatedNode($0, clock) }
    workload = Workload(random: workloadRandom)
    spaceReturns = Array(repeating: .max, count: total)
    damaged = Array(repeating: false, count: total)
    watcher = OracleRef(Oracle(initialMembers: Simulation.initialMembers(options.nodes, plan)))
  }

  /// Length in nanoseconds of the fault-free end of each run.
  static let quietEnd: UInt64 = 3_500_000_000

  /// Runs until the end or the first breach.
  package mutating func run() -> Verdict { Mutant.with(options.mutant) { runProfile() } }

  private mutating func runProfile() -> Verdict {
    if draws.has(.restores) { return HistorySimulation(options).run() }
    if verdict.profile == .prefix { return PrefixSimulation(options).run() }
    limitDisks()
    for node in nodes.indices { start(node) }
    for (place, step) in plan.steps.enumerated() { queue.add(.nemesis(place), at: step.time) }
    queue.add(.nemesis(-1), at: options.duration - Simulation.quietEnd)
    for producer in workload.producers.indices {
      queue.add(.producer(producer), at: 1_000_000 * UInt64(producer + 1))
    }
    for reader in 0..<plan.conditions.readers {
      queue.add(.reader(reader), at: 5_000_000 * UInt64(reader + 1))
    }
    for consumer in 0..<Simulation.consumers {
      queue.add(.consumer(consumer), at: 1_000_000_000 * UInt64(consumer + 1))
    }
    queue.add(.cursor(isSecond: false), at: 1_000_000_000)
    if draws.has(.users) { queue.add(.users(isSecond: false), at: 500_000_000) }
    if hasNamedLogs { queue.add(.namedLogs, at: 1_000_000_000) }
    if group != nil { queue.add(.group, at: 500_000_000) }
    if queues != nil { queue.add(.queues, at: 500_000_000) }
    startKafkaConsumers()
    startTopics()
    startKeyedLogs()
    if guards != nil { queue.add(.guards, at: 500_000_000) }
    if holds != nil { queue.add(.holds, at: 500_000_000) }
    startTransactions()
    tickBucket()
    if sequences != nil { queue.add(.sequences, at: 500_000_000) }
    queue.add(.progressCheck, at: Simulation.progressInterval)
    // A member that accepts its leader only in the last second has no time left to catch up.
    run(until: options.duration - Plan.second)
    let hadMemberIgnoringLeader = hasMemberIgnoringLeader
    run(until: options.duration)
    // Requests of the extra time below do not count toward the minimum load of a run.
    let counted = (verdict.proposed, verdict.acknowledged)
    if hadMemberIgnoringLeader || hasMemberIgnoringLeader {
      run(
        until: max(options.duration, options.duration - Simulation.quietEnd + nonMembersTimeout)
      )
      // A member with an old version learns only from the leader that it must be upgraded. Its restart begins the wait again.
      if hasMemberIgnoringLeader { run(until: lastStart + nonMembersTimeout) }
    }
    waitForBucket()
    // Another owner deletes objects that this cluster needs.
    let goesOn: Bool = bucket?.checker.hasChangedOwner != true
    if goesOn { waitForProgress() }
    (verdict.proposed, verdict.acknowledged) = counted
    if goesOn, oracle.breach == nil { checkEnd() }
    verdict.trims = oracle.starts.count
    verdict.breach = oracle.breach
    verdict.breachTime = now
    return verdict
  }

  private mutating func waitForProgress() {
    waitForGroup()
    waitForQueues()
    waitForKafkaConsumers()
    waitForSequences()
    waitForTopics()
    waitForTransactions()
    waitForCompaction()
    waitForSpace()
    waitForSweeps()
    waitForSlowReplication()
    waitForOwnWrite()
  }

  mutating func run(until end: UInt64) {
    while oracle.breach == nil, let first = queue.nextTime, first <= end,
      let (time, event) = queue.next()
    {
      now = time
      verdict.events += 1
      mix(time)
      watcher.oracle.now = time
      if let store = bucket?.store {
        clock.set(time)
        (store.now, store.isForbidden) = (time, !event.mayWaitForStore)
      }
      handle(event)
      bucket?.store.isForbidden = false
    }
  }

  func note(_ what: @autoclosure () -> String) {
    guard now >= options.traceFrom, let trace = options.trace else { return }
    trace("\(Double(now / 1_000) / 1_000_000) \(what())")
  }

  /// Adds a word to the trace hash (FNV-1a).
  mutating func mix(_ word: UInt64) {
    verdict.traceHash = (verdict.traceHash ^ word) &* 0x100_0000_01B3
  }

  private mutating func handle(_ event: EventQueue.Event) {
    switch event {
    case .arrives(let parcel): arrive(parcel)
    case .timer(let node, let incarnation): fire(node, incarnation)
    case .diskDone(let node, let incarnation): finishDiskWork(node, incarnation)
    case .nemesis(let place):
      if place < 0 { healAll() } else if !isHealed { inject(plan.steps[place].fault) }
    case .producer(let producer): produce(producer)
    case .reader(let reader): read(reader)
    case .consumer(let consumer): consume(consumer)
    case .cursor(let isSecond): commitCursor(isSecond: isSecond)
    case .namedLogs: useNamedLogs()
    case .sequences: useSequences()
    case .group: useGroup()
    case .topics: useTopics()
    case .queues: useQueues()
    case .keyedLogs: useKeyedLogs()
    case .guards: useGuards()
    case .holds: useHolds()
    case .users(let isSecond): changeUsers(isSecond: isSecond)
    case .transactions: useTransactions()
    case .bucketTick: tickBucket()
    case .bucket(let node, let incarnation, let event): handle(event, node, incarnation)
    case .readEntries(let node, let incarnation, let read): finish(read, node, incarnation)
    case .readForCoordinator(let node, let incarnation, let read):
      goOn(with: read, node, incarnation)
    case .compact(let node, let incarnation, let run): compact(node, incarnation, run)
    case .compacted(let node, let incarnation, let result): compacted(node, incarnation, result)
    case .kafkaConsumers: useKafkaConsumers()
    case .timeout(let operation): timeOut(operation)
    case .start(let node): if !nodes[node].isUp, !nodes[node].isUnrepairable { start(node) }
    case .crash(let node, let incarnation, let time): finishAmbush(node, incarnation, time)
    case .isolated(let node): if !isHealed { isolate(node) }
    case .progressCheck: checkProgress()
    case .powerCut(let node, let time): if !isHealed { crash(node, true, time) }
    case .changeRequested(let node, let incarnation, let change):
      if nodes[node].incarnation == incarnation { ask(for: change, of: node) }
    case .disconnected(let node, let incarnation, let other):
      disconnected(node, incarnation, from: other)
    case .removal(let removal): continueRemoval(removal)
    case .nemesisRestart(let node, let incarnation): restartFenced(node, incarnation)
    case .retention(let node, let incarnation, let result): retentionDone(node, incarnation, result)
    case .packed(let node, let incarnation, let result): packed(node, incarnation, result)
    case .fetch(let fetch): arrive(fetch)
    case .stateAnswered(let node, let incarnation, let state): learned(node, incarnation, state)
    case .discovery(let node, let incarnation): finishDiscovery(node, incarnation)
    case .forwarded(let forward): arrive(forward)
    case .forwardAnswered(let forward, let result): answered(forward, result)
    case .streams(let node, let incarnation): openMissingStreams(of: node, incarnation)
    case .link(let node, let incarnation, let event, let other):
      noted(node, incarnation, event, of: other)
    }
  }

  // MARK: Nodes

  var instant: Instant { Instant(nanoseconds: now + 1_000_000_000) }

  func id(_ node: Int) -> NodeID { nodes[node].id }
  func number(_ id: NodeID) -> Int { Int(id.low) - 1 }

  mutating func start(_ node: Int) {
    clock.set(now)
    lastStart = now
    // The node was down, although perhaps at none of the checks.
    progress.healthy.removeAll { $0 == node }
    chooseVersion(node)
    nodes[node].disk.faults.ignoresSync = options.ignoresSync
    nodes[node].disk.missesEvery = missesEvery
    nodes[node].disk.clock = settings(node).log.clock
    do throws(CommitLogError) {
      // A node that is not an initial member learns the membership from its log.
      nodes[node].replica = try Replica(
        "/data", disk: nodes[node].disk, settings: settings(node),
        initialMembers: isInitialMember(node) ? initialMembers() : [], isNew: nodes[node].isNew,
        random: random.fork(), at: instant)
    } catch {
      return startFailed(node, error)
    }
    checkDurableLog(node)
    watch(node)
    let wasInDoubt = nodes[node].wasInDoubt
    nodes[node].beginIncarnation()
    planUpgrade(node)
    noteDoubt(node, wasInDoubt: wasInDoubt)
    nodes[node].replica?.prepareSpace()
    startUploader(node)
    checkState(node)
    setTimer(node)
    openStreams(of: node)
  }

  /// Handles a failed start. If the simulator caused it, by damage, a disk error or a downgrade, the node is repaired
  /// and starts again, or stays down if its disk is beyond repair. Any other failure is a bug.
  private mutating func startFailed(_ node: Int, _ error: CommitLogError) {
    if case .laterVersion = error, nodes[node].isOldVersion {
      nodes[node].needsNewVersion = true
      return queue.add(.start(node: node), at: now + 50_000_000)
    }
    if case .io = error {
      // This is an injected disk error. The node starts again.
      nodes[node].disk = nodes[node].disk.afterPowerCut(.all, &diskRandom)
      nodes[node].mayBeTorn = true
      queue.add(.start(node: node), at: now + 50_000_000)
      return
    }
    if mayRot(node), case .corrupt(let file, let position, _, _) = error {
      if error.isMissingState {
        repairState(node)
        return queue.add(.start(node: node), at: now + 50_000_000)
      }
      if file.hasSuffix("hardstate") || file.hasSuffix("meta") {
        // A fault damaged one copy of the file and a power cut the other. The cluster continues without this node.
        nodes[node].isUnrepairable = true
        return
      }
      if repairFolder(node) { return queue.add(.start(node: node), at: now + 50_000_000) }
      if file.hasSuffix(".store"), position == 0 {
        // The header of the first segment is unreadable, so this disk cannot be repaired.
        nodes[node].isUnrepairable = true
        return
      }
    }
    guard damaged[node], case .corrupt = error else {
      return oracle.fail("n\(node + 1) does not start: \(error)")
    }
    damaged[node] = false
    nodes[node].disk.undoDamage()
    queue.add(.start(node: node), at: now + 1_000_000)
  }

  /// Reports every appended and applied entry of the node to the oracle.
  private mutating func watch(_ node: Int) {
    damaged[node] = false
    guard let replica = nodes[node].replica else { return }
    let (watcher, archive): (OracleRef, EntryArchive?) = (watcher, queues?.archive)
    replica.onEntry = { [unowned replica] entry, isApplied in
      if isApplied {
        watcher.oracle.noteApplied(node, entry, in: replica.core.hard.term)
      } else {
        // The core has appended all entries of a message before `onEntry` is called for the first of them.
        let before = replica.core.log.term(at: entry.header.index - 1)
        watcher.oracle.noteAppended(node, entry, behind: before)
        archive?.noteAppended(entry.header, by: replica)
      }
    }
  }

  /// Ends the process in the middle of its current disk work. With `power` the machine loses power too.
  mutating func stop(_ node: Int, power: Bool) {
    guard nodes[node].isUp else { return }
    if let work = nodes[node].diskWork.first, let replica = nodes[node].replica {
      nodes[node].mayBeTorn = true
      let calls = nodes[node].disk.calls
      nodes[node].disk.faults.powerOffAfter = calls + diskRandom.below(work.maxCalls)
      switch work {
      case .jobs(let jobs): _ = replica.disk.perform(jobs)
      case .repair, .snapshot: break
      case .pack(let run): _ = replica.disk.maintenance.pack(run)
      case .retention(let run): _ = try? replica.disk.maintenance.applyRetention(run)
      }
    }
    if isLeader(node) { leaderEnds(node) }
    closeStreams(of: node, power: power)
    loseForwards(to: node)
    nodes[node].isPowered = !power
    nodes[node].durableLog = durableLog(node)
    nodes[node].wasInDoubt = nodes[node].replica?.core.isInDoubt ?? false
    nodes[node].keyedReader = nil
    (nodes[node].uploader, nodes[node].uploadStep) = (nil, nil)
    nodes[node].replica = nil
    nodes[node].incarnation += 1
    note("n\(node + 1) stops")
    nodes[node].disk.processEnded()
    if power { cutPower(node) }
  }

  /// Cuts a machine's power: a random part of the unsynced writes is lost, including those of earlier processes.
  mutating func cutPower(_ node: Int) {
    let fate = CrashFate.allCases[diskRandom.below(4)]
    note("n\(node + 1) loses power; kept unsynced writes: \(fate)")
    nodes[node].disk = nodes[node].disk.afterPowerCut(fate, &diskRandom)
    nodes[node].mayBeTorn = true
  }

  mutating func setTimer(_ node: Int) {
    guard let replica = nodes[node].replica else { return }
    let time = now + replica.deadline.since(instant)
    guard time < nodes[node].timer || nodes[node].timer <= now else { return }
    nodes[node].timer = time
    queue.add(.timer(node: node, incarnation: nodes[node].incarnation), at: time)
  }

  private mutating func fire(_ node: Int, _ incarnation: Int) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    // Ignore this timer if another one has replaced it.
    guard nodes[node].timer == now else { return }
    if nodes[node].pausedUntil > now { nodes[node].timer = nodes[node].pausedUntil }
    if postpone(.timer(node: node, incarnation: incarnation), node) { return }
    nodes[node].timer = .max
    let (millisecond, last): (UInt64, _) = (now / 1_000_000, nodes[node].ticks)
    nodes[node].ticks = (millisecond, last.millisecond == millisecond ? last.count + 1 : 1)
    guard nodes[node].ticks.count < 10_000 else { return oracle.fail("n\(node + 1) spins") }
    if replica.deadline <= instant { carryOut(node, replica.tick(at: instant)) }
    endTurn(node)
  }

  /// Delays an event while the process is stopped (SIGSTOP). Delayed events arrive together when the process continues.
  mutating func postpone(_ event: EventQueue.Event, _ node: Int) -> Bool {
    guard nodes[node].pausedUntil > now else { return false }
    queue.add(event, at: nodes[node].pausedUntil)
    return true
  }

  private mutating func arrive(_ parcel: Parcel) {
    guard let replica = nodes[parcel.to].replica, id(parcel.to) == parcel.receiver else { return }
    if postpone(.arrives(parcel), parcel.to) { return }
    if refuses(parcel) { return }
    note("n\(parcel.from + 1) -> n\(parcel.to + 1) \(parcel.packet.message)")
    mix(UInt64(parcel.from) << 8 | UInt64(parcel.to))
    mix(UInt64(parcel.packet.frames.count))
    clock.set(now)
    if case .snapshot(let part) = parcel.packet.message {
      noteSnapshot(part, from: parcel.from, to: parcel.to)
    }
    if case .appendResponse(let answer) = parcel.packet.message,
      case .matches(let index) = answer.outcome, isLeader(parcel.to), index < replica.core.commit
    {
      ambush(.heardOfLoss, parcel.to)
      guard nodes[parcel.to].replica === replica else { return }
    }
    // The leader answers a conflict at once, also one that an acknowledgement has overtaken.
    if case .appendResponse(let answer) = parcel.packet.message, case .conflict = answer.outcome {
      noteAnswer(answer, from: parcel.sender, to: parcel.to)
    }
    carryOut(
      parcel.to, replica.receive(parcel.packet, from: parcel.sender, at: instant))
    if case .appendResponse(let answer) = parcel.packet.message {
      if answer.waivesNotice { verdict.count("waived notices") }
      noteAnswer(answer, from: parcel.sender, to: parcel.to)
    }
    endTurn(parcel.to)
  }

  mutating func endTurn(_ node: Int) {
    releaseCommands(node)
    guard let replica = nodes[node].replica else { return }
    let lastIndex: UInt64 = replica.core.log.lastIndex
    carryOut(node, replica.endTurn(at: instant))
    checkWindow(node, replica, after: lastIndex)
    if replica.hasOverdueRead, nodes[node].isUp {
      oracle.fail("n\(node + 1) has not answered a read that is ready")
    }
    check(node)
    setTimer(node)
    runUploader(node)
  }
}
