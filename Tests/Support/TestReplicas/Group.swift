package import ClusterProtocol
import GroupCoordinator
import LogState
package import Raft
package import CommitLog
package import Maintenance
import ReplicaSetup
package import Replication
package import SimulatedDisk
import Synchronization

/// Simulated servers n1, n2 and so on, run as `ReplicaRunner` runs them: the disk gets all queued
/// jobs at once, messages arrive in order, and each server has its own clock.
package final class Group {
  package typealias Node = Replica<SimulatedDisk>

  private struct Letter {
    var from: Int
    var to: Int
    var packet: Packet
  }

  package final class Clock: Sendable {
    private let time = Atomic<UInt64>(1_790_000_000_000_000_000)
    package var now: UInt64 {
      get { time.load(ordering: .relaxed) }
      set { time.store(newValue, ordering: .relaxed) }
    }
  }

  package var now = Instant(nanoseconds: 1_000_000_000)
  package var disks: [SimulatedDisk]
  package let clocks: [Clock]
  /// Clocks that do not jump. A single server uses the earlier one of this clock and its wall
  /// clock.
  package let steadyClocks: [Clock]
  /// Servers whose messages are lost, in both directions.
  package var cutOff: Set<Int> = []
  /// Servers that do not answer when others ask for the leader.
  package var silent: Set<Int> = []
  /// Servers that run the previous version from their next start on.
  package var oldVersions: Set<Int>
  /// In nanoseconds.
  private let upgradeDelay: UInt64
  /// That of the nodes that are started from now on.
  package var retention: Retention
  private var groupLimits: GroupLimits = GroupLimits()
  private let initialMembers: Int
  private var nodes: [Node?]
  /// Jobs that each disk has not performed yet.
  private var jobs: [[DiskJob]]
  private var held: Set<Int> = []
  /// Time to read a snapshot, in nanoseconds. Snapshots are read one after the other, as on
  /// `maintenanceThread`.
  package var snapshotTime: UInt64 = 0
  package private(set) var snapshotsRead = 0
  private var reading: [(number: Int, reader: NodeID, session: UInt64, due: Instant)] = []
  /// The packing run and the request for packed records that each server waits for.
  private var packing: [Int: PackingRun] = [:]
  private var fetching: [Int: (indexes: ClosedRange<UInt64>, from: Int)] = [:]
  private var compacting: [Int: CompactionRun] = [:]
  private var retaining: [Int: RetentionRun] = [:]
  /// Whether the retention runs that servers start are performed. Otherwise only `applyRetention` runs any.
  package var runsRetention: Bool = false
  /// Changes each step of compaction before it runs.
  package var changeStep: (CompactionRun) -> CompactionRun = { $0 }
  package private(set) var fetches = 0
  /// Whether the nodes that are started from now on pack.
  package var mayPack = true
  /// The same for `storage.packAfter`.
  package var packAfter: UInt64?
  /// The same for the codec of packs.
  package var codec: (any BlockCodec)?
  package var ownWriteGrace: UInt64?
  /// The same for the highest feature level that they support.
  package var level: UInt32
  package var sequenceLimits = SequenceLimits()
  package var keyIndexBytes: Int = 256 << 20
  private let maxBytesForCursors: UInt64
  package var retainsWhenFull: Bool = false
  /// `storage.full`, for disks that have a `volume`.
  package static let fullBytes = 128 << 10
  package var entryReads: [(number: Int, read: EntryRead)] = []
  package var holdsEntryReads = false
  private var scans: [(node: Node, read: any CoordinatorRead)] = []
  /// Whether the reads of coordinators wait.
  package var holdsScans = false
  /// Called before a server's disk gets entries.
  package var onWrite: (Node, FrameBatch) -> Void = { _, _ in }
  /// Whether requests for packed records stay unanswered.
  package var holdsFetches = false
  /// The server whose answers to fetches are invalid.
  package var damagesPieces: Int?
  private var letters: [Letter] = []
  private var last: UInt64 = 0
  package private(set) var outcomes: [UInt64: CommandOutcome] = [:]
  private var random: SeededRandom

  package init(
    _ count: Int = 3, level: UInt32 = FeatureLevel.current, initialMembers: Int? = nil,
    retention: Retention = Retention(),
    seed: UInt64 = 5,
    oldVersions: Set<Int> = [], upgradeDelay: UInt64 = 600_000_000_000, offsetRetention: UInt64 = 0,
    maxBytesForCursors: UInt64 = RetentionDefaults.standard.maxBytesForCursors
  ) throws(CommitLogError) {
    self.oldVersions = oldVersions
    self.upgradeDelay = upgradeDelay
    self.retention = retention
    self.maxBytesForCursors = maxBytesForCursors
    groupLimits.offsetRetention = offsetRetention
    self.initialMembers = initialMembers ?? count
    random = SeededRandom(seed: seed)
    self.level = level
    disks = (0..<count).map { _ in SimulatedDisk() }
    clocks = (0..<count).map { _ in Clock() }
    steadyClocks = (0..<count).map { _ in Clock() }
    nodes = Array(repeating: nil, count: count)
    jobs = Array(repeating: [], count: count)
    for number in 1...count { try start(number, isNew: true) }
    run(milliseconds: 3_000) { self.leader != nil }
  }

  package subscript(number: Int) -> Node {
    guard let node = nodes[number - 1] else { preconditionFailure("n\(number) is down") }
    return node
  }

  /// The leader with the highest term, if it has committed an entry in that term.
  package var leader: Int? {
    let leaders = (1...nodes.count).filter {
      nodes[$0 - 1]?.core.role == .leader && self[$0].core.hasCommittedInTerm
    }
    return leaders.max { self[$0].core.hard.term < self[$1].core.hard.term }
  }

  package func start(_ number: Int, isNew: Bool = false) throws(CommitLogError) {
    var settings = Node.Settings()
    settings.useCoordinators(groups: groupLimits)
    settings.log.segmentBytes = 4096
    settings.log.indexBytes = 1200
    settings.log.reserveStep = 4096
    settings.log.retention = retention
    settings.appendBytes = 1024
    settings.upgradeDelay = upgradeDelay
    settings.maintenance.packs = mayPack
    settings.maintenance.packAfter = packAfter
    settings.ownWriteGrace = ownWriteGrace
    settings.log.codec = codec
    settings.maintenance.compaction.stepRecords = 4
    settings.maintenance.compaction.keyIndexBytes = keyIndexBytes
    settings.sequenceLimits = sequenceLimits
    settings.maintenance.retainsWhenFull = retainsWhenFull
    settings.maintenance.maxBytesForCursors = maxBytesForCursors
    settings.maintenance.freeSpace.full = DiskMark(share: 1, maxBytes: UInt64(Self.fullBytes))
    settings.featureLevel = level
    if oldVersions.contains(number) { settings.featureLevel = FeatureLevel.floor }
    let clock = clocks[number - 1]
    let steady = steadyClocks[number - 1]
    settings.log.clock = { min(clock.now, steady.now) }
    settings.wallClock = { clock.now }
    let identity = LogIdentity(
      clusterID: UniqueID(high: 1, low: 1), storageID: UniqueID(high: 0, low: UInt64(number)),
      logInstanceID: UniqueID(high: 1, low: 3))
    settings.log.newIdentity = { identity }
    nodes[number - 1] = try Node(
      "/data", disk: disks[number - 1], settings: settings,
      initialMembers: number <= initialMembers ? members(voters: initialMembers) : [], isNew: isNew,
      random: random.fork(), at: now)
    jobs[number - 1] = []
    (packing[number], fetching[number], compacting[number]) = (nil, nil, nil)
    retaining[number] = nil
    held.remove(number)
    for other in nodes.indices where other + 1 != number {
      guard let node = nodes[other] else { continue }
      carryOut(other + 1, node.handle(.disconnected(NodeID(low: UInt64(number))), at: now))
    }
  }

  /// Cuts a server's power, after its disk has performed `calls` more calls.
  package func cutPower(_ number: Int, _ fate: CrashFate = .none, calls: Int = 0) {
    disks[number - 1].faults.powerOffAfter = disks[number - 1].calls + calls
    _ = nodes[number - 1]?.disk.perform(jobs[number - 1])
    nodes[number - 1] = nil
    jobs[number - 1] = []
    disks[number - 1] = disks[number - 1].afterPowerCut(fate, &random)
    letters.removeAll { $0.from == number || $0.to == number }
  }

  /// Damages the byte before the last occurrence of `byte` in the server's newest store.
  package func damage(_ number: Int, at byte: UInt8) throws {
    let disk = disks[number - 1]
    let folder = try "/data/logs/" + (disk.names(in: "/data/logs").first ?? "")
    let store = try disk.names(in: folder).last { $0.hasSuffix(".store") } ?? ""
    var bytes = disk.bytes(of: folder + "/" + store)
    guard let place = bytes.lastIndex(of: byte) else { return }
    bytes[place - 1] ^= 1
    disk.setBytes(bytes, of: folder + "/" + store)
  }

  /// Stops a server's disk, so that its jobs are queued, or lets it go on.
  package func hold(_ number: Int, _ isHeld: Bool) {
    if isHeld { held.insert(number) } else { held.remove(number) }
  }

  /// Appends a record. The returned call has its outcome when a majority has the record.
  @discardableResult
  package func propose(_ node: Int, _ value: [UInt8], to log: String? = nil) -> NotingCall {
    let call = NotingCall()
    let batch = AppendBatch { _, _ in }
    batch.add([Record(value: value)], log: log, for: call)
    carryOut(node, self[node].append(batch, at: now))
    carryOut(node, self[node].endTurn(at: now))
    deliver()
    return call
  }

  /// Sends a request of the Durable Streams protocol for the log "s", and returns its outcome.
  @discardableResult
  package func write(_ node: Int, _ write: StreamWrite, _ values: [UInt8] = []) -> AppendOutcome? {
    let call = NotingCall()
    let batch = AppendBatch { _, _ in }
    batch.begin()
    for value in values { Record(value: [value]).withFields(batch.add) }
    batch.keep(write, bytes: 0, log: "s", for: call)
    carryOut(node, self[node].append(batch, at: now))
    carryOut(node, self[node].endTurn(at: now))
    deliver()
    return call.outcomes.first
  }

  package func members(voters: Int, learners: Int = 0, wantVotes: Bool = false) -> [Member] {
    (1...voters + learners).map {
      var member = Member(
        NodeID(low: UInt64($0)), name: "n\($0)", address: "", isLearner: $0 > voters)
      member.wantsVote = wantVotes && member.isLearner
      return member
    }
  }

  /// Changes the members. Without `delivers`, the messages to the others stay undelivered.
  package func change(
    _ node: Int, voters: Int, learners: Int = 0, wantVotes: Bool = false, delivers: Bool = true
  ) {
    last += 1
    let members = members(voters: voters, learners: learners, wantVotes: wantVotes)
    carryOut(node, self[node].request(.changeMembers(.set(members)), id: last, at: now))
    carryOut(node, self[node].endTurn(at: now))
    if delivers { deliver() }
  }

  package func configure(_ node: Int, _ settings: LogSettings) {
    last += 1
    carryOut(
      node,
      self[node].request(.changeRetention(settings), id: last, at: now))
    deliver()
  }

  /// Returns the outcome; nil if there is none yet.
  package func finishUpgrade(_ node: Int) -> CommandOutcome? { request(.finishUpgrade, of: node) }

  /// Returns the outcome; nil if there is none yet.
  package func change(_ node: Int, _ change: MembershipChange) -> CommandOutcome? {
    request(.changeMembers(change), of: node)
  }

  /// Returns the outcome; nil if there is none yet.
  package func request(_ command: Command, of node: Int) -> CommandOutcome? {
    last += 1
    carryOut(node, self[node].request(command, id: last, at: now))
    carryOut(node, self[node].endTurn(at: now))
    deliver()
    return outcomes[last]
  }

  /// Sends a command to the leader, and waits for longer than a command waits for space.
  @discardableResult
  package func awaitOutcome(of command: Command) -> CommandOutcome? {
    if let outcome = request(command, of: leader ?? 1) { return outcome }
    run(milliseconds: Self.longestWaitMs) { self.outcomes[self.last] != nil }
    return outcomes[last]
  }

  package func run(milliseconds: UInt64, until isDone: () -> Bool = { false }) {
    let end = now + milliseconds * 1_000_000
    while now < end, !isDone() {
      now = now + 5_000_000
      for clock in clocks + steadyClocks { clock.now += 5_000_000 }
      while let first = reading.first, first.due <= now {
        reading.removeFirst()
        readSnapshot(first.number, for: first.reader, first.session)
      }
      for number in 1...nodes.count {
        guard let node = nodes[number - 1] else { continue }
        if now >= node.deadline { carryOut(number, node.tick(at: now)) }
        if runsRetention, let run = retaining.removeValue(forKey: number) {
          let result = Result { () throws(CommitLogError) in
            try node.disk.maintenance.applyRetention(run)
          }
          node.measured(node.disk.meter.measure())
          carryOut(number, node.finish(.retention(result), at: now))
        }
        if let run = packing.removeValue(forKey: number) {
          let result = node.disk.maintenance.pack(run)
          node.measured(node.disk.meter.measure())
          carryOut(number, node.finish(.packing(result), at: now))
        }
        if let run = compacting.removeValue(forKey: number) {
          carryOut(number, node.finish(.compaction(node.disk.maintenance.compact(run)), at: now))
        }
        if !holdsFetches, let (indexes, other) = fetching.removeValue(forKey: number) {
          let donor = cutOff.isDisjoint(with: [number, other]) ? nodes[other - 1] : nil
          var pieces = donor.flatMap {
            try? $0.disk.maintenance.pieces(indexes, $0.facts(at: now).liveness, maxBytes: 256)
          }
          if other == damagesPieces { pieces?.bytes.append(0) }
          carryOut(number, node.finish(.fetch(pieces), at: now))
        }
        carryOut(number, node.endTurn(at: now))
      }
      deliver(until: isDone)
      if !holdsScans { finishScans() }
    }
  }

  private func finishScans() {
    while !scans.isEmpty {
      let (node, read) = scans.removeFirst()
      guard let place = nodes.firstIndex(where: { $0 === node }) else { continue }
      _ = read.perform(LogReader(node.engine, reach: .disk), reach: .disk)
      carryOut(place + 1, node.finish(read, at: now) + node.endTurn(at: now))
      deliver()
    }
  }

  /// Delivers the messages in order until `isDone`.
  package func deliver(until isDone: () -> Bool = { false }) {
    for number in 1...nodes.count { work(number) }
    while !letters.isEmpty, !isDone() {
      let letter = letters.removeFirst()
      guard !cutOff.contains(letter.from), !cutOff.contains(letter.to),
        let node = nodes[letter.to - 1]
      else { continue }
      let sender = NodeID(low: UInt64(letter.from))
      carryOut(letter.to, node.receive(letter.packet, from: sender, at: now))
      carryOut(letter.to, node.endTurn(at: now))
      work(letter.to)
    }
  }

  private func work(_ number: Int) {
    guard let node = nodes[number - 1], !held.contains(number) else { return }
    while !jobs[number - 1].isEmpty {
      let given = jobs[number - 1]
      jobs[number - 1] = []
      carryOut(number, node.done(node.disk.perform(given), at: now))
      carryOut(number, node.endTurn(at: now))
    }
  }

  package func carryOut(_ number: Int, _ effects: [ReplicaEffect]) {
    for effect in effects {
      switch effect {
      case .disk(let list):
        jobs[number - 1] = list
        for case .write(let frames, _, _) in list { onWrite(self[number], frames) }
      case .readForCoordinator(let read): scans.append((self[number], read))
      case .readSnapshot(let reader, let session):
        guard snapshotTime > 0 else {
          readSnapshot(number, for: reader, session)
          continue
        }
        let due = max(now, reading.last?.due ?? now) + snapshotTime
        reading.append((number, reader, session, due))
      case .send(let packet, let target):
        letters.append(Letter(from: number, to: Int(target.low), packet: packet))
      case .readEntries(let read):
        entryReads.append((number, read))
        if !holdsEntryReads { finishEntryReads() }
      case .maintain(.retention(let run)): retaining[number] = run
      case .maintain(.packing(let run)): packing[number] = run
      case .maintain(.compaction(let run)): compacting[number] = changeStep(run)
      case .maintain(.fetch(let indexes, let other)):
        fetching[number] = (indexes, Int(other.low))
        fetches += 1
      case .answer(let batch, let term): batch.answer(term: term)
      case .resolved(let id, let outcome): outcomes[id] = outcome
      case .askForState(let request, let other):
        let donor =
          cutOff.isDisjoint(with: [number, Int(other.low)]) ? nodes[Int(other.low) - 1] : nil
        let state = donor.flatMap {
          try? $0.disk.checkpointer.answer(request, applied: $0.applied.position.index)
        }
        carryOut(number, self[number].learned(state, at: now))
      case .askForLeader(let others):
        let answer = others.lazy.map { self.leaderFirst(of: Int($0.id.low)) }.first { !$0.isEmpty }
        carryOut(number, self[number].heard(of: answer, at: now))
      default: break
      }
    }
  }

  package func finishEntryReads() {
    for (number, read) in exchange(&entryReads, with: []) {
      carryOut(number, self[number].finish(read, read.perform(self[number].engine), at: now))
    }
  }

  /// What this server answers when another one asks for the leader; empty if it does not answer.
  private func leaderFirst(of number: Int) -> [Member] {
    guard !silent.contains(number), let node = nodes[number - 1] else { return [] }
    return node.latest.members.led(by: node.core.leader)
  }

  private func readSnapshot(_ number: Int, for reader: NodeID, _ session: UInt64) {
    snapshotsRead += 1
    let node = self[number]
    carryOut(
      number,
      node.read(
        node.disk.readSnapshot(
          session: session, node.livenessIfPacking, room: node.room(of: reader)), for: reader,
        at: now))
  }

  /// Runs retention, as a server does once a second, until there is nothing left to do.
  package func applyRetention(_ number: Int) throws(CommitLogError) {
    for _ in 0..<1_000 {
      retaining[number] = nil
      let node = self[number]
      let finding = try node.disk.maintenance.applyRetention(node.retentionRun(at: now))
      node.measured(node.disk.meter.measure())
      carryOut(number, node.finish(.retention(.success(finding)), at: now))
      switch finding {
      case .nothing: return
      case .removed: continue
      case .moveStarts(let start, let trims, _):
        guard !trims.isEmpty || start?.isBeyond(node.applied.start) == true else { return }
        carryOut(number, node.endTurn(at: now))
        deliver()
      }
    }
  }
}
