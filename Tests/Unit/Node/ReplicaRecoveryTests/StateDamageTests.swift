import ClusterProtocol
import LogState
@testable import Maintenance
@testable import Replication
import Raft
import CommitLog
import SimulatedDisk
import TestReplicas
import Testing

/// Members and producers are known from entries that may have been removed. Whatever is damaged on
/// a disk, a server never continues with less than it knew.
@Suite struct StateDamageTests {
  private static let members = [
    Member(NodeID(low: 1), name: "n1", address: "", isLearner: false),
    Member(NodeID(low: 2), name: "n2", address: "", isLearner: true),
  ]
  /// A server that was alone at first, got a learner and a producer, and has removed the entries
  /// that say so.
  private func grown() throws -> Single {
    var single = try Single()
    let stamp = single.initProducer(as: "s", name: "p")
    #expect(single.propose(["first"], stamp: stamp, as: "s") != nil)
    single.carryOut(
      single.replica.request(.changeMembers(.set(Self.members)), id: 1_000, at: single.now))
    #expect(single.outcomes[1_000] == .done)
    for number in 0..<80 { _ = single.propose(["early \(number)"]) }
    try single.truncate()
    #expect(single.replica.engine.firstIndex > 50)
    return single
  }

  private func expectAll(_ replica: Replica<SimulatedDisk>, _ what: String = "") {
    #expect(replica.latest.members == Self.members, "\(what)")
    let producers = replica.latest.producers.producers.values
    #expect(producers.map(\.name) == ["p"] && producers.first?.nextSequence == 1, "\(what)")
  }

  @Test func `after damage to all its checkpoints, a running server writes a complete one`() throws
  {
    var single = try grown()
    for file in try single.disk.checkpoints() { single.disk.spoil(file) }
    for number in 0..<200 { _ = single.propose(["late \(number)"]) }
    try single.look()
    expectAll(try Single.open(single.disk.afterPowerCutOfNothing()))
  }

  @Test(arguments: [0, 1])
  func `a checkpoint is read from its intact copy, and the damaged copy is repaired`(copy: Int)
    throws
  {
    let single = try grown()
    let file = try #require(try single.disk.checkpoints().first)
    let good = single.disk.bytes(of: file)
    var bad = good
    bad[copy * good.count / 2 + 30] ^= 1
    let disk = single.disk.afterPowerCutOfNothing()
    disk.setBytes(bad, of: file)
    expectAll(try Single.open(disk))
    #expect(disk.bytes(of: file) == good)
  }

  @Test func `a checkpoint of an earlier version, with only one copy, is read`() throws {
    let disk = try grown().disk.afterPowerCutOfNothing()
    for file in try disk.checkpoints() {
      let copy = disk.bytes(of: file)
      var reader = LittleEndianReader(copy[12...])
      let length = Int(reader.number(UInt32.self))
      let body = [1, 0, 0, 0] + Array(copy[12..<16 + length])
      var start = LittleEndianWriter()
      start.add(CRC32C.checksum(body))
      disk.setBytes(copy[..<4] + start.bytes + body, of: file)
    }
    expectAll(try Single.open(disk))
  }

  @Test(arguments: [0, 70, nil])
  func `after damage to any file, a server starts with its complete state or names a file`(
    place: Int?
  ) throws {
    let files = try grown().disk.files(in: "/data")
    #expect(files.count > 6)
    for file in files {
      var single = try grown()
      single.disk.spoil(file, at: place)
      for number in 0..<40 { _ = single.propose(["late \(number)"]) }
      try? single.look()
      do {
        expectAll(try Single.open(single.disk.afterPowerCutOfNothing()), file)
      } catch {
        #expect("\(error)".contains("/data/"), "\(file)")
      }
    }
  }

  /// The disk of a stopped server whose checkpoints are all damaged, and a server that has the
  /// state.
  private func withoutState() throws -> (SimulatedDisk, good: Single) {
    var good = try grown()
    for number in 0..<20 { _ = good.propose(["late \(number)"]) }
    let disk = good.disk.afterPowerCutOfNothing()
    for file in try disk.checkpoints() { disk.spoil(file) }
    return (disk, good)
  }

  private func repair(_ disk: SimulatedDisk, from peer: Single) throws -> Bool {
    let log = try LogEngine.ofReplica("/data", disk: disk, options: peer.replica.settings.log)
    defer { try? log.close() }
    let applied = peer.replica.applied.position.index
    guard let state = try peer.replica.disk.checkpointer.answer(log.stateRequest, applied: applied)
    else {
      return false
    }
    return try log.install(state)
  }

  @Test func `a server without any checkpoint starts only after it got another server's state`()
    throws
  {
    let (disk, good) = try withoutState()
    do {
      _ = try Single.open(disk)
      Issue.record("the server has started without its state")
    } catch {
      #expect(error.isMissingState)
    }
    #expect(try repair(disk, from: good))
    let replica = try Single.open(disk)
    expectAll(replica)
    #expect(replica.engine.offsets == good.replica.engine.offsets)
    #expect(replica.latest.tail.nextOffset == good.replica.committedEnd)
  }

  @Test func `a state from beyond the log's end replaces the log`() throws {
    var (disk, good) = try withoutState()
    for number in 0..<200 { _ = good.propose(["later \(number)"]) }
    try good.truncate()
    #expect(try repair(disk, from: good))
    let replica = try Single.open(disk)
    expectAll(replica)
    #expect(replica.engine.firstIndex == good.replica.engine.firstIndex)
  }

  @Test func `a log whose end was cut keeps its producers, or gets them from another server`()
    throws
  {
    var single = try grown()
    for number in 0..<200 { _ = single.propose(["late \(number)"]) }
    try single.look()
    let disk = single.disk.afterPowerCutOfNothing()
    let engine = try LogEngine("/data", disk: disk, options: single.replica.settings.log)
    try engine.truncateSuffix(fromIndex: engine.tail.nextIndex - 100)
    try engine.close()
    let replica = try Single.open(disk.afterPowerCutOfNothing())
    expectAll(replica)
    #expect(replica.core.isInDoubt)
    // The checkpoints after the cut have the members, but not the state of producers before it.
    let end = replica.core.log.lastIndex
    for file in try disk.checkpoints() {
      let index = file.split(separator: "/").last.flatMap { UInt64($0.prefix(20)) }
      if let index, index <= end { disk.spoil(file) }
    }
    #expect(throws: CommitLogError.self) { try Single.open(disk) }
    #expect(try repair(disk, from: single))
    expectAll(try Single.open(disk))
  }
}

extension SimulatedDisk {
  fileprivate func files(in folder: String) throws -> [String] {
    try names(in: folder).flatMap { name in
      let path = "\(folder)/\(name)"
      return bytes(of: path).isEmpty ? try files(in: path) : [path]
    }
  }
}

extension Single {
  /// Removes all entries that can be removed.
  fileprivate mutating func truncate() throws(CommitLogError) {
    let applied = replica.applied.position.index
    let start = replica.disk.maintenance.starts.logStart(at: replica.committedEnd, applied: applied)
    carryOut(replica.request(.moveStart(start), id: 1_000_000 + applied, at: now))
    try look()
  }

  /// Runs retention until there is nothing left to do.
  func look() throws(CommitLogError) {
    while true {
      var look = replica.retentionRun(at: now)
      look.mayPropose = false
      guard case .removed = try replica.disk.maintenance.applyRetention(look) else { return }
    }
  }
}
