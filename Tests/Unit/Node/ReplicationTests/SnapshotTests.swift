import ClusterProtocol
import LogState
import Maintenance
import Raft
import CommitLog
import Replication
import SimulatedDisk
import TestReplicas
import Testing

/// A leader that has removed its first entries, and a server that joins. Messages arrive at once
/// and in order.
private final class Pair {
  typealias Node = Replica<SimulatedDisk>

  let leader: Node
  private(set) var follower: Node
  private(set) var followerDisk: SimulatedDisk
  private(set) var now = Instant(nanoseconds: 1_000_000_000)
  private(set) var outcomes: [UInt64: CommandOutcome] = [:]
  private(set) var imageParts = 0
  /// Whether a snapshot has replaced the follower's log.
  private(set) var wasInstalled = false
  private var letters: [(packet: Packet, toFollower: Bool)] = []
  private var last: UInt64 = 0

  static let members = [
    Member(NodeID(low: 1), name: "n1", address: "", isLearner: false),
    Member(NodeID(low: 2), name: "n2", address: "", isLearner: true),
  ]

  static func node(
    _ number: UInt64, _ disk: SimulatedDisk, initialMembers: [Member], isNew: Bool,
    at now: Instant
  ) throws(CommitLogError) -> Node {
    var settings = Node.Settings()
    settings.log.segmentBytes = 4096
    settings.log.indexBytes = 1200
    settings.log.reserveStep = 4096
    settings.log.retention = Retention(bytes: 3000)
    settings.appendBytes = 256
    let identity = LogIdentity(
      clusterID: UniqueID(high: 1, low: 1), storageID: UniqueID(high: 0, low: number),
      logInstanceID: UniqueID(high: 1, low: 3))
    settings.log.newIdentity = { identity }
    return try Node(
      "/data", disk: disk, settings: settings, initialMembers: initialMembers, isNew: isNew,
      random: SeededRandom(seed: number), at: now)
  }

  init() throws(CommitLogError) {
    leader = try Pair.node(
      1, SimulatedDisk(), initialMembers: [Pair.members[0]], isNew: true, at: now)
    followerDisk = SimulatedDisk()
    follower = try Pair.node(2, followerDisk, initialMembers: [], isNew: true, at: now)
    now = leader.deadline
    carryOut(leader.tick(at: now), of: leader)
  }

  func stamp(_ name: String = "p") -> ProducerStamp? {
    last += 1
    carryOut(leader.request(.initProducer(subject: "s", name: name), id: last, at: now), of: leader)
    guard case .producer(let id, let epoch)? = outcomes[last] else { return nil }
    return ProducerStamp(id: id, epoch: epoch, sequence: 0)
  }

  @discardableResult
  func propose(_ value: String, stamp: ProducerStamp? = nil) -> AppendOutcome? {
    let call = NotingCall(as: "s")
    let batch = AppendBatch(
      [Record(value: Array(value.utf8))], condition: .init(producer: stamp), for: call)
    carryOut(leader.append(batch, at: now), of: leader)
    return call.outcomes.first
  }

  func trim() throws(CommitLogError) {
    let applied = leader.applied.tail.nextIndex - 1
    while try leader.disk.checkpointer.removeSegment(
      applied: applied,
      { (mayGo) throws(CommitLogError) in
        try leader.engine.applyRetention(now: leader.engine.options.clock(), mayGo)
      }) != nil
    {}
    let first = leader.engine.firstIndex
    carryOut(leader.handle(.compacted(through: first - 1), at: now), of: leader)
  }

  /// Damages all checkpoints of the running leader.
  func damageCheckpoints() {
    let disk = leader.engine.disk
    for name in (try? disk.names(in: leader.engine.folder)) ?? [] where name.hasSuffix("checkpoint")
    {
      let file = leader.engine.folder + "/" + name
      disk.setBytes(disk.bytes(of: file).map { ~$0 }, of: file)
    }
  }

  func join() {
    last += 1
    carryOut(leader.request(.changeMembers(.set(Pair.members)), id: last, at: now), of: leader)
  }

  /// Restarts the follower with what its disk has kept.
  func restartFollower(_ disk: SimulatedDisk) throws(CommitLogError) {
    letters.removeAll()
    followerDisk = disk
    follower = try Pair.node(2, disk, initialMembers: [], isNew: false, at: now)
    carryOut(leader.handle(.disconnected(NodeID(low: 2)), at: now), of: leader)
  }

  /// Lets time pass until `isDone`, for at most ten seconds.
  func run(until isDone: () -> Bool) {
    let end = Instant(nanoseconds: now.nanoseconds + 10_000_000_000)
    while !isDone(), now < end {
      now = Instant(nanoseconds: now.nanoseconds + 10_000_000)
      for node in [leader, follower] {
        if now >= node.deadline { carryOut(node.tick(at: now), of: node) }
        carryOut(node.endTurn(at: now), of: node)
      }
      deliver()
    }
  }

  private func deliver() {
    while !letters.isEmpty {
      let letter = letters.removeFirst()
      if case .snapshot = letter.packet.message, let body = beforeNextPart.take() { try? body() }
      let node = letter.toFollower ? follower : leader
      let sender = letter.toFollower ? leader.id : follower.id
      carryOut(node.receive(letter.packet, from: sender, at: now), of: node)
    }
  }

  private func carryOut(_ effects: [ReplicaEffect], of node: Node) {
    var effects = effects
    repeat {
      var next: [ReplicaEffect] = []
      for effect in effects {
        switch effect {
        case .disk(let jobs): next += node.done(node.disk.perform(jobs), at: now)
        case .readSnapshot(let reader, let session):
          next += node.read(node.disk.readSnapshot(session: session, nil), for: reader, at: now)
        case .send(let packet, let to):
          if case .snapshot = packet.message { imageParts += 1 }
          letters.append((packet, to == NodeID(low: 2)))
        case .answer(let batch, let term): batch.answer(term: term)
        case .resolved(let id, let outcome): outcomes[id] = outcome
        case .snapshotInstalled: wasInstalled = true
        default: break
        }
      }
      effects = next + node.endTurn(at: now)
    } while !effects.isEmpty
  }

  /// Called once, before the next snapshot chunk is delivered.
  var beforeNextPart: (() throws -> Void)?

  var hasCaughtUp: Bool { follower.committedEnd == leader.committedEnd }

  func values(of node: Node) throws(CommitLogError) -> [String] {
    let start = node.engine.offsets.lowerBound
    return try LogReader(node.engine, reach: .disk).read(
      from: start, maxRecords: 10_000, maxBytes: 1 << 20
    )
    .map { "\($0.offset) " + String(decoding: $0.value, as: UTF8.self) }
  }
}

@Suite struct SnapshotTests {
  /// A leader that has removed most of 600 records, and a producer whose entries are removed, too.
  private func trimmed() throws -> (Pair, ProducerStamp) {
    let pair = try Pair()
    let stamp = try #require(pair.stamp())
    pair.propose("first", stamp: stamp)
    for number in 0..<600 { pair.propose("\(number)") }
    try pair.trim()
    #expect(pair.leader.engine.firstIndex > 100)
    return (pair, stamp)
  }

  @Test func `a server that needs removed entries gets a snapshot, then the entries after it`()
    throws
  {
    let (pair, stamp) = try trimmed()
    pair.join()
    pair.run { pair.hasCaughtUp }
    #expect(pair.hasCaughtUp && pair.wasInstalled)
    #expect(pair.follower.engine.firstIndex == pair.leader.engine.firstIndex)
    #expect(pair.follower.engine.offsets == pair.leader.engine.offsets)
    #expect(try pair.values(of: pair.follower) == pair.values(of: pair.leader))
    #expect(pair.follower.latest.producers == pair.leader.latest.producers)
    #expect(pair.follower.latest.members.map(\.id) == Pair.members.map(\.id))
    #expect(pair.follower.latest.members == pair.leader.latest.members)
    _ = stamp
  }

  @Test func `a snapshot larger than a message is sent in chunks`() throws {
    let (pair, _) = try trimmed()
    for number in 0..<20 { pair.propose("\(number)", stamp: pair.stamp("p\(number)")) }
    for number in 0..<600 { pair.propose("\(number)") }
    try pair.trim()
    pair.join()
    pair.run { pair.hasCaughtUp }
    #expect(pair.hasCaughtUp)
    #expect(pair.imageParts > 2)
    #expect(pair.follower.latest.producers == pair.leader.latest.producers)
  }

  @Test func `a leader that cannot read its checkpoints still sends a complete snapshot`() throws {
    let (pair, _) = try trimmed()
    pair.damageCheckpoints()
    pair.join()
    pair.run { pair.hasCaughtUp }
    #expect(pair.hasCaughtUp && pair.wasInstalled)
    #expect(pair.follower.latest.producers == pair.leader.latest.producers)
  }

  /// Found by the simulator (profile trims, seeds 123 and 127): the outdated snapshot was sent
  /// again and again.
  @Test func `if the log's start passes a snapshot that is being sent, a newer one follows`() throws
  {
    let (pair, _) = try trimmed()
    pair.join()
    let first = pair.leader.engine.firstIndex
    pair.beforeNextPart = {
      for number in 0..<300 { pair.propose("later \(number)") }
      try pair.trim()
    }
    pair.run { pair.hasCaughtUp }
    #expect(pair.leader.engine.firstIndex > first + 100)
    #expect(pair.hasCaughtUp && pair.wasInstalled)
    #expect(pair.imageParts < 100)
    #expect(try pair.values(of: pair.follower) == pair.values(of: pair.leader))
  }

  /// Found by the simulator: the server stopped in this case.
  @Test func `a log start before the first segment refers to no entry`() throws {
    let (pair, _) = try trimmed()
    let start = pair.leader.engine.offsets.lowerBound
    let applied = pair.leader.applied.tail.nextIndex - 1
    let asked = pair.leader.disk.maintenance.starts.logStart(at: start / 2, applied: applied)
    #expect(asked.offset == start / 2 && asked.index == 0)
    #expect(throws: CommitLogError.offsetTruncated(offset: 1, start: start)) {
      try pair.leader.engine.lastIndex(before: 1, reach: .disk)
    }
  }

  @Test func `a server that was down while the log's start passed its end gets a snapshot, too`()
    throws
  {
    let pair = try Pair()
    for number in 0..<50 { pair.propose("early \(number)") }
    pair.join()
    pair.run { pair.hasCaughtUp }
    #expect(pair.hasCaughtUp && !pair.wasInstalled)
    let disk = pair.followerDisk.afterPowerCutOfNothing()
    for number in 0..<600 { pair.propose("\(number)") }
    try pair.trim()
    try pair.restartFollower(disk)
    pair.run { pair.hasCaughtUp }
    #expect(pair.hasCaughtUp && pair.wasInstalled)
    #expect(try pair.values(of: pair.follower) == pair.values(of: pair.leader))
    // The follower has all of that on its disk.
    try pair.restartFollower(pair.followerDisk.afterPowerCutOfNothing())
    #expect(pair.follower.engine.offsets == pair.leader.engine.offsets)
    #expect(pair.follower.latest.members.map(\.id) == Pair.members.map(\.id))
    #expect(pair.follower.latest.members == pair.leader.latest.members)
  }

  /// In every second case nothing is free on the disk at the next start. Found by the simulator: the
  /// server did not start then (seed 411165).
  @Test(arguments: 0..<60)
  func `a power cut while a snapshot replaces the log leaves the old log or the new one`(
    operation: Int
  ) throws {
    let pair = try Pair()
    let padding: String = String(repeating: " ", count: 450)
    for number in 0..<24 { pair.propose("early \(number)" + padding) }
    pair.join()
    pair.run { pair.hasCaughtUp }
    let before = pair.follower.engine.offsets
    let stopped = pair.followerDisk.afterPowerCutOfNothing()
    for number in 0..<32 { pair.propose("\(number)" + padding) }
    try pair.trim()
    try pair.restartFollower(stopped)
    try #require(pair.follower.engine.segmentCount >= 3)
    try #require(pair.leader.engine.offsets.lowerBound > before.upperBound)
    pair.follower.disk.meter.refillReserve()
    pair.followerDisk.faults.powerOffAfter = pair.followerDisk.calls + 8 + operation
    pair.run { pair.hasCaughtUp || pair.follower.core.isFenced }
    var random = SeededRandom(seed: UInt64(operation))
    let disk = pair.followerDisk.afterPowerCut(.coin, &random)
    if operation.isMultiple(of: 2) { disk.faults.capacity = disk.used }
    try pair.restartFollower(disk)
    disk.faults.capacity = nil
    let start = pair.follower.engine.offsets.lowerBound
    #expect(start == before.lowerBound || start == pair.leader.engine.offsets.lowerBound)
    pair.run { pair.hasCaughtUp }
    #expect(pair.hasCaughtUp)
    #expect(try pair.values(of: pair.follower) == pair.values(of: pair.leader))
  }

  @Test func `on a full disk a snapshot does not replace the log, and is sent again later`() throws
  {
    let pair = try Pair()
    for number in 0..<50 { pair.propose("early \(number)") }
    pair.join()
    pair.run { pair.hasCaughtUp }
    let disk = pair.followerDisk.afterPowerCutOfNothing()
    for number in 0..<600 { pair.propose("\(number)") }
    try pair.trim()
    try pair.restartFollower(disk)
    disk.faults.capacity = disk.used
    pair.run { false }
    #expect(!pair.wasInstalled && !pair.follower.core.isFenced)
    #expect(pair.follower.committedEnd == 50)
    disk.faults.capacity = nil
    pair.run { pair.hasCaughtUp }
    #expect(pair.hasCaughtUp && pair.wasInstalled)
  }
}
