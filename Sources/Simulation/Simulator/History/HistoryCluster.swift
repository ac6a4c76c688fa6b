import ClusterProtocol
import CommitLog
import Maintenance
import QueueCoordinator
import ReplicaSetup
import Replication
import LogState
import Raft
import SimulatedDisk

/// Replicas on data folders that the operator's tools can work on. Disks and network take no time, and do not fail.
final class HistoryCluster {
  typealias Node = Replica<SimulatedDisk>

  static let path = "/data"
  /// Leader epochs count seconds. No operator is faster.
  static let downtime: UInt64 = 10 * Plan.second

  private(set) var nodes: [Node] = []
  /// Simulated time in nanoseconds.
  private let time = SimulatedClock()
  let wallClock: WallClock
  /// For the servers that start from now on, if they have a store. Nil lets each one choose.
  var evicts: Bool?
  var checkedBytesPerDay: UInt64 = 0
  /// As in `ReplicaSettings`.
  var ownWriteGrace: UInt64?
  var pacePeriod: UInt64?
  /// Gets the entries of the servers that start from now on.
  var archive: EntryArchive?
  var queueLimits = QueueLimits()
  private(set) var events = 0
  private let store: StoreClient?
  private var random: SeededRandom
  private var effects: [(node: Node, effect: ReplicaEffect)] = []
  private var lastRequest: UInt64 = 0
  private var callers: [UInt64: (CommandOutcome) -> Void] = [:]

  init(random: SeededRandom, store: StoreClient? = nil) {
    self.store = store
    self.random = random
    wallClock = WallClock(time)
  }

  var now: UInt64 { time.now }
  var instant: Instant { Instant(nanoseconds: now + Plan.second) }

  /// The options of a new process.
  func options() -> CommitLog.Options {
    var options = CommitLog.Options()
    (options.segmentBytes, options.indexBytes, options.reserveStep) = (32 << 10, 12 * 256, 8 << 10)
    options.clock = { [wallClock] in wallClock.now }
    options.decoder = LineBatch()
    if let store {
      options.store = store
      options.codec = RunLengthCodec()
    }
    let identity = LogIdentity(clusterID: newID(), storageID: newID(), logInstanceID: newID())
    options.newIdentity = { identity }
    return options
  }

  private func newID() -> UniqueID { UniqueID(high: random.next(), low: random.next()) }

  private func member(_ id: NodeID, isLearner: Bool = false) -> Member {
    var member = Member(id, name: "n\(id.low)", address: "n\(id.low):1", isLearner: isLearner)
    member.wantsVote = isLearner
    return member
  }

  // MARK: Servers

  /// Starts the only server of a new cluster, or adds a server to the running one.
  func addServer() throws {
    let (disk, id, identity) = (SimulatedDisk(), newID(), nodes.first?.engine.identity)
    let cluster = InitialCluster(
      clusterID: "\(identity?.clusterID ?? newID())",
      logID: "\(identity?.logInstanceID ?? newID())",
      time: wallClock.now, members: nodes.isEmpty ? [member(NodeID(id))] : [])
    try disk.makeFolder(Self.path)
    try BootstrapFile(in: Self.path, disk: disk).write(
      BootstrapState(nodes.isEmpty ? .forming : .joining, id, cluster))
    try start(disk)
    guard nodes.count > 1 else { return }
    let learner = member(NodeID(id), isLearner: true)
    _ = try request(.changeMembers(.add(learner, featureLevel: FeatureLevel.current)))
    try wait(for: "a new voter") { nodes.allSatisfy { $0.core.membership.isVoter(learner.id) } }
  }

  /// Ends all servers, and starts one on each of these disks.
  func replaceServers(by disks: [SimulatedDisk]) throws {
    nodes = []
    time.set(now + Self.downtime)
    for disk in disks { try start(disk) }
    _ = try leader()
  }

  private func start(_ disk: SimulatedDisk) throws {
    var settings = Node.Settings()
    settings.useCoordinators(queues: queueLimits)
    settings.log = options()
    (settings.ownWriteGrace, settings.pacePeriod) = (ownWriteGrace, pacePeriod)
    (settings.maintenance.retentionInterval, settings.maintenance.packAfter) = (0, nil)
    settings.maintenance.heldBackGrace = Plan.second / 2
    if store != nil {
      settings.maintenance.retentionInterval = Plan.second / 4
      settings.maintenance.localBytes =
        evicts ?? !random.oneIn(2) ? DiskMark(share: 1, maxBytes: 1) : nil
      settings.maintenance.checkedBytesPerDay = checkedBytesPerDay
    }
    let folder = ClusterFolder(Self.path, disk: disk, options: settings.log)
    var state = try folder.state { member($0) }
    if state.phase != .member { state = try folder.complete(state) }
    nodes.append(
      try Node(
        Self.path, disk: disk, settings: settings,
        initialMembers: state.initialCluster?.members ?? [],
        isNew: false, random: random.fork(), at: instant))
    guard let archive, let node = nodes.last else { return }
    node.onEntry = { [unowned node] entry, isApplied in
      if !isApplied { archive.noteAppended(entry.header, by: node) }
    }
  }

  /// Waits for a leader.
  func leader() throws -> Node {
    func leads(_ node: Node) -> Bool { node.core.role == .leader && node.core.hasCommittedInTerm }
    try wait(for: "a leader") { nodes.contains(where: leads) }
    return nodes.filter(leads)[0]
  }

  private func wait(for what: String, _ isDone: () -> Bool) throws {
    let end = now + 20 * Plan.second
    while !isDone() {
      guard now < end else { throw Breach("the cluster does not get \(what)") }
      tick()
    }
  }

  // MARK: Events

  /// Lets 10 ms pass.
  func tick() {
    time.set(now + 10_000_000)
    for node in nodes where node.deadline <= instant { carryOut(node, node.tick(at: instant)) }
  }

  func request(_ command: Command) throws -> CommandOutcome? {
    var outcome: CommandOutcome?
    submit(command, to: try leader()) { outcome = $0 }
    try wait(for: "an answer") { outcome != nil }
    return outcome
  }

  func submit(_ command: Command, to node: Node, then caller: @escaping (CommandOutcome) -> Void) {
    lastRequest += 1
    callers[lastRequest] = caller
    carryOut(node, node.request(command, id: lastRequest, at: instant))
  }

  func append(_ value: [UInt8], to log: String?, as stamp: ProducerStamp?) throws -> ProduceOutcome
  {
    let (node, inbox, batch) = (try leader(), SimulatedCall.Inbox(), AppendBatch())
    let call = SimulatedCall(to: 0, incarnation: 0, inbox)
    batch.add(
      [Record(value: value)], log: log, condition: .init(producer: stamp, expectedOffset: nil),
      for: call)
    try submit(batch, to: node) { !inbox.answers.isEmpty }
    return inbox.answers[0].1
  }

  func submit(_ batch: AppendBatch, to node: Node) {
    carryOut(node, node.append(batch, at: instant))
  }

  func submit(_ batch: AppendBatch, to node: Node, until isAnswered: () -> Bool) throws {
    submit(batch, to: node)
    try wait(for: "an answer", isAnswered)
  }

  /// Carries out effects, and all that follow from them.
  func carryOut(_ node: Node, _ first: [ReplicaEffect]) {
    func add(_ node: Node, _ new: [ReplicaEffect]) {
      effects += (new + node.endTurn(at: instant)).map { (node, $0) }
    }
    add(node, first)
    while !effects.isEmpty {
      let (node, effect) = effects.removeFirst()
      events += 1
      switch effect {
      case .disk(let jobs):
        archive?.noteWrites(jobs, of: node)
        add(node, node.done(node.disk.perform(jobs), at: instant))
      case .send(let packet, let id):
        for other in nodes where other.id == id {
          add(other, other.receive(packet, from: node.id, at: instant))
        }
      case .readSnapshot(let id, let session):
        let snapshot = node.disk.readSnapshot(session: session, nil)
        add(node, node.read(snapshot, for: id, at: instant))
      case .readEntries(let read):
        add(node, node.finish(read, read.perform(node.engine), at: instant))
      case .readForCoordinator(let read):
        _ = read.perform(LogReader(node.engine, reach: .bucket), reach: .bucket)
        add(node, node.finish(read, at: instant))
      case .answer(let batch, let term): batch.answer(term: term)
      case .resolved(let id, let outcome): callers.removeValue(forKey: id)?(outcome)
      case .maintain(.retention(let run)) where store != nil:
        let result: Result<RetentionResult, CommitLogError> = Result { () throws(CommitLogError) in
          try node.disk.maintenance.applyRetention(run)
        }
        add(node, node.finish(.retention(result), at: instant))
      case .maintain(.packing(let run)) where store != nil:
        add(node, node.finish(.packing(node.disk.maintenance.pack(run)), at: instant))
      case .maintain(.bucket(let job)):
        add(node, node.finish(.bucket(node.disk.maintenance.perform(reading: job)), at: instant))
      default: break
      }
    }
  }
}
