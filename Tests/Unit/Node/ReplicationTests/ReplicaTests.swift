import ClusterProtocol
import LogState
import Raft
import CommitLog
@testable import Maintenance
@testable import Replication
import SimulatedDisk
import TestReplicas
import Testing

@Suite struct ReplicaTests {
  private func appended(
    _ offset: UInt64, _ count: Int = 1, isDuplicate: Bool = false
  ) -> AppendOutcome {
    .appended(offset: offset, count: count, term: 1, isDuplicate: isDuplicate)
  }

  @Test func `offsets have no gaps, although there are control entries between the records`() throws
  {
    var single = try Single()
    #expect(single.propose(["a", "b"]) == appended(0, 2))
    _ = single.initProducer()
    #expect(single.propose(["c"]) == appended(2))
    #expect(try single.records() == ["a", "b", "c"])
    #expect(single.replica.core.log.lastIndex == 4)
  }

  @Test func `a request with a wrong expected offset is rejected with the next offset`() throws {
    var single = try Single()
    #expect(single.propose(["a"], expecting: 0) == appended(0))
    #expect(single.propose(["b"], expecting: 0) == .failed(.offsetMismatch(next: 1)))
    #expect(single.propose(["b"], expecting: 1) == appended(1))
    #expect(try single.records() == ["a", "b"])
  }

  @Test
  func `requests that arrive together share entries, and each is checked against those before`()
    throws
  {
    var single = try Single()
    let stamp = single.initProducer() ?? ProducerStamp(id: 0, epoch: 0, sequence: 0)
    func at(_ sequence: UInt64) -> ProducerStamp {
      ProducerStamp(id: stamp.id, epoch: stamp.epoch, sequence: sequence)
    }
    let before = single.replica.core.log.lastIndex
    let outcomes = single.propose(together: [
      ("a", nil, nil), ("b", nil, 1), ("lost", nil, 1), ("c", at(0), nil), ("d", at(1), nil),
      ("c", at(0), nil), ("early", at(7), nil), ("e", at(2), 4), ("f", nil, nil),
    ])
    #expect(
      outcomes == [
        appended(0), appended(1), .failed(.offsetMismatch(next: 2)), appended(2), appended(3),
        appended(2, isDuplicate: true), .failed(.producer(.gap(expected: 2))), appended(4),
        appended(5),
      ])
    #expect(
      single.replica.core.log.lastIndex == before + 3,
      "one entry for a and b, one for the producer's records, one for f")
    #expect(try single.records() == ["a", "b", "c", "d", "e", "f"])
    let again = single.propose(together: [("d", at(1), nil), ("g", at(3), nil)])
    #expect(again == [appended(3, isDuplicate: true), appended(6)])
  }

  @Test func `after a restart, the log has its new start and all committed entries`() throws {
    var single = try Single()
    for number in 0..<8 { _ = single.propose(["\(number)"]) }
    let replica = single.replica
    let start = replica.disk.maintenance.starts.logStart(
      at: 5, applied: replica.applied.tail.nextIndex - 1)
    single.carryOut(replica.request(.moveStart(start), id: 100, at: single.now))
    #expect(single.outcomes[100] == .done)
    _ = try replica.disk.maintenance.applyRetention(replica.retentionRun(at: single.now))
    #expect(replica.engine.offsets.lowerBound == 5)
    let opened = try Single.open(single.disk.afterPowerCutOfNothing())
    #expect(opened.engine.offsets.lowerBound == 5)
    #expect(opened.applied.start == replica.applied.start)
    #expect(opened.applied.tail.nextIndex == replica.applied.tail.nextIndex)
  }

  @Test func `after a retention run, an acknowledged record is never cut as a torn write`() throws {
    var single = try Single()
    for value in ["one", "two", "three"] { #expect(single.propose([value]) != nil) }
    let replica = single.replica
    _ = try replica.disk.maintenance.applyRetention(replica.retentionRun(at: single.now))
    var random = SeededRandom(seed: 1)
    let disk = single.disk.afterPowerCut(.none, &random)
    let store = try #require(
      try disk.names(in: replica.engine.folder).first { $0.hasSuffix(".store") })
    let path = replica.engine.folder + "/" + store
    var bytes = disk.bytes(of: path)
    let last = try #require(bytes.lastIndex { $0 != 0 })
    bytes[last] ^= 1
    disk.setBytes(bytes, of: path)
    #expect(throws: CommitLogError.self) { _ = try Single.open(disk) }
  }

  @Test func `repeats of an idempotent producer are not appended, even after a restart`() throws {
    var single = try Single()
    var stamp = single.initProducer() ?? ProducerStamp(id: 0, epoch: 0, sequence: 0)
    #expect(single.propose(["a", "b"], stamp: stamp) == appended(0, 2))
    #expect(single.propose(["a", "b"], stamp: stamp) == appended(0, 2, isDuplicate: true))
    var again = try Single(single.disk.afterPowerCutOfNothing(), isNew: false)
    #expect(
      again.propose(["a", "b"], stamp: stamp)
        == .appended(offset: 0, count: 2, term: 2, isDuplicate: true))
    stamp.sequence = 5
    #expect(
      again.propose(["z"], stamp: stamp) == .failed(.producer(.gap(expected: 2))))
    stamp.sequence = 2
    #expect(again.propose(["c"], stamp: stamp, as: "mallory") == .failed(.producer(.notYours)))
    #expect(
      again.propose(["c"], stamp: stamp)
        == .appended(offset: 2, count: 1, term: 2, isDuplicate: false))
    #expect(try again.records() == ["a", "b", "c"])
  }

  @Test func `a new epoch of a named producer fences the old one`() throws {
    var single = try Single()
    let old =
      single.initProducer(as: "alice", name: "orders")
      ?? ProducerStamp(id: 0, epoch: 0, sequence: 0)
    let new =
      single.initProducer(as: "alice", name: "orders")
      ?? ProducerStamp(id: 0, epoch: 0, sequence: 0)
    #expect(new.id == old.id && new.epoch == old.epoch + 1)
    #expect(
      single.propose(["a"], stamp: old, as: "alice")
        == .failed(.producer(.fenced(epoch: new.epoch))))
    #expect(single.propose(["a"], stamp: new, as: "alice") == appended(0))
  }

  @Test func `a full disk rejects records, and the server remains the leader`() throws {
    var single = try Single()
    #expect(single.propose(["a"]) == appended(0))
    single.disk.faults.capacity = single.disk.used
    var refused = false
    for _ in 0..<200 {
      guard case .failed(.diskFull)? = single.propose([String(repeating: "x", count: 100)]) else {
        continue
      }
      refused = true
      break
    }
    #expect(refused)
    #expect(single.replica.core.role == .leader)
  }

  @Test func `queued writes are synced together, even across segments`() throws {
    var single = try Single()
    let jobs = single.gather(100)
    #expect(jobs.count == 100)
    let syncs = single.disk.syncs
    let turn = single.replica.disk.perform(jobs)
    #expect(turn.left.isEmpty)
    #expect(turn.results.count == 100)
    // Each new segment syncs several files. With one sync for each write there would be 100 more.
    #expect(single.disk.syncs - syncs < 60)
    single.finish(turn)
    #expect(single.outcomes.count == 101)
    #expect(single.replica.applied.producers.producers.count == 101)
  }

  @Test func `writes that find the disk full wait in order, and are done when there is free space`()
    throws
  {
    var single = try Single()
    let jobs = single.gather(100)
    single.disk.faults.capacity = 0
    let turn = single.replica.disk.perform(jobs)
    // Some writes may still fit in the space that was reserved before.
    #expect(turn.results.count + turn.left.count == 101)
    #expect(!turn.left.isEmpty)
    single.disk.faults.capacity = nil
    let rest = single.replica.disk.perform(turn.left)
    #expect(rest.left.isEmpty)
    #expect(turn.results.count - 1 + rest.results.count == 100)
    #expect(single.replica.engine.tail.nextIndex == single.replica.latest.tail.nextIndex)
  }

  @Test
  func `a single server withdraws records that a full disk rejects, and reuses their offsets`()
    throws
  {
    var single = try Single()
    single.disk.faults.capacity = single.disk.used
    // Records that fit in the reserved space are still written.
    var written = 0
    while case .appended? = single.propose(["written"]) { written += 1 }
    #expect(written < 1_000)
    #expect(single.replica.latest.tail.nextOffset == UInt64(written))
    single.disk.faults.capacity = nil
    #expect(single.propose(["later"]) == appended(UInt64(written)))
    #expect(try single.records() == [String](repeating: "written", count: written) + ["later"])
  }

  @Test
  func `on a single server, an upgrade that a full disk rejects does not block later records`()
    throws
  {
    var single = try Single()
    #expect(single.propose(["a"]) == appended(0))
    single.disk.faults.capacity = single.disk.used
    single.carryOut(single.replica.request(.finishUpgrade, id: 9_000, at: single.now))
    #expect(single.outcomes[9_000] == .refused(.diskFull))
    single.disk.faults.capacity = nil
    #expect(single.propose(["b"]) == appended(1))
    #expect(single.replica.latest.featureLevel == FeatureLevel.floor)
    single.carryOut(single.replica.request(.finishUpgrade, id: 9_001, at: single.now))
    #expect(single.outcomes[9_001] == .done)
  }

  @Test func `when a single server starts, all entries on its disk are committed at once`() throws {
    var single = try Single()
    for number in 0..<5 { _ = single.propose(["\(number)"]) }
    let again = try Single(single.disk.afterPowerCutOfNothing(), isNew: false, worksDisk: false)
    #expect(again.replica.core.role == .leader)
    #expect(again.replica.committedEnd == 5)
  }

  @Test func `a vote is saved even if the log finds no free space`() throws {
    var single = try Single()
    let gathered = single.gather(100)
    single.disk.faults.capacity = 0
    let state = HardState(term: 7, vote: NodeID(low: 2))
    let jobs = gathered + [.save(state)]
    let turn = single.replica.disk.perform(jobs)
    guard case .saved? = turn.results.last else {
      Issue.record("\(turn)")
      return
    }
    #expect(turn.results.contains { if case .full = $0 { true } else { false } })
    #expect(!turn.left.isEmpty && turn.left.allSatisfy { !$0.isSave })
    let file = try HardStateFile(
      in: "/data/logs/\(single.replica.engine.identity.logInstanceID)", of: NodeID(low: 1),
      disk: single.disk, isNew: false)
    #expect(file.current == state)
  }

  @Test func `after a failed write, the server writes nothing more and steps down`() throws {
    var single = try Single()
    _ = single.propose(["first"])
    let jobs = single.gather(3)
    single.disk.faults.failingCall = single.disk.calls + 1
    let turn = single.replica.disk.perform(jobs)
    #expect(turn.left.isEmpty)
    guard case .failed? = turn.results.last else {
      Issue.record("\(turn)")
      return
    }
    let call = single.send([[1]])[0]
    single.finish(turn)
    #expect(single.replica.core.isFenced)
    #expect(single.replica.core.role != .leader)
    #expect(single.outcomes[2] == .unknown(term: 1, index: 4))
    guard case .failed(.fenced)? = call.outcomes.first else {
      Issue.record("\(call.outcomes)")
      return
    }
  }

  @Test func `after a failed save of a vote, no later entry is written`() throws {
    var single = try Single()
    _ = single.propose(["first"])
    let jobs = single.gather(1)
    let end = single.replica.engine.tail.nextIndex
    single.disk.faults.failingCall = single.disk.calls + 1
    // The log is not truncated, because the vote could not be saved.
    let turn = single.replica.disk.perform([.save(HardState(term: 2)), .truncate(from: end - 1)])
    guard case .failed? = turn.results.last else {
      Issue.record("\(turn)")
      return
    }
    single.disk.faults.failingCall = nil
    guard case .failed? = single.replica.disk.perform(jobs).results.first else {
      Issue.record("an entry was written after one that should have been removed")
      return
    }
    #expect(single.replica.engine.tail.nextIndex == end)
  }

  @Test func `after a restart, producers and members of removed entries are still known`() throws {
    var single = try Single(retention: 3000)
    let made = single.initProducer(as: "s", name: "p")
    let stamp = try #require(made)
    #expect(single.propose(["first"], stamp: stamp, as: "s") != nil)
    for number in 0..<300 { _ = single.propose(["\(number)"]) }
    #expect(try single.applyRetention() > 2)
    #expect(try single.applyRetention() == 0)
    for number in 0..<300 { _ = single.propose(["again \(number)"]) }
    // The next checkpoint continues from the one before.
    #expect(try single.applyRetention() > 2)
    let start = single.replica.engine.offsets.lowerBound
    #expect(start > 300)
    let end = single.replica.committedEnd
    var again = try Single(single.disk.afterPowerCutOfNothing(), isNew: false, retention: 3000)
    #expect(again.replica.engine.offsets.lowerBound == start)
    #expect(again.replica.latest.members.map(\.name) == ["n1"])
    #expect(
      again.propose(["first"], stamp: stamp, as: "s")
        == .appended(offset: 0, count: 1, term: 2, isDuplicate: true))
    let next = ProducerStamp(id: stamp.id, epoch: stamp.epoch, sequence: 1)
    #expect(
      again.propose(["second"], stamp: next, as: "s")
        == .appended(offset: end, count: 1, term: 2, isDuplicate: false))
  }

  @Test(arguments: 0..<40)
  func `a power cut during retention loses neither producers nor members`(operation: Int) throws {
    var single = try Single(retention: 3000)
    let made = single.initProducer(as: "s", name: "p")
    let stamp = try #require(made)
    for number in 0..<300 { _ = single.propose(["\(number)"]) }
    single.disk.faults.powerOffAfter = single.disk.calls + operation
    _ = try? single.applyRetention()
    var random = SeededRandom(seed: UInt64(operation))
    let disk = single.disk.afterPowerCut(.coin, &random)
    var again = try Single(disk, isNew: false, retention: 3000)
    #expect(
      again.propose(["next"], stamp: stamp, as: "s")
        == .appended(offset: 300, count: 1, term: 2, isDuplicate: false))
    #expect(again.replica.latest.members.map(\.name) == ["n1"])
  }

  @Test func `the data folder of a standalone log opens as a replica`() throws {
    let disk = SimulatedDisk()
    var options = CommitLog.Options()
    options.segmentBytes = 4096
    options.indexBytes = 1200
    options.reserveStep = 4096
    let identity = LogIdentity(
      clusterID: UniqueID(high: 1, low: 1), storageID: UniqueID(high: 0, low: 1),
      logInstanceID: UniqueID(high: 1, low: 3))
    options.newIdentity = { identity }
    let engine = try LogEngine("/data", disk: disk, options: options)
    for number in 0..<60 { _ = try engine.append([Record(value: Array("\(number)".utf8))]) }
    try engine.close()
    var single = try Single(disk.afterPowerCutOfNothing())
    #expect(single.replica.committedEnd == 60)
    #expect(
      single.propose(["more"]) == .appended(offset: 60, count: 1, term: 2, isDuplicate: false))
    #expect(try single.records().count == 61)
  }
}
