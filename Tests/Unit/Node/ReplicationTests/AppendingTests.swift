import LogState
import Raft
import CommitLog
import Replication
import TestReplicas
import Testing

/// How a leader groups, limits and answers append requests. `ReplicaTests` tests their offsets.
@Suite struct AppendingTests {
  private func isAppended(_ call: NotingCall) -> Bool {
    if case .appended? = call.outcomes.first { true } else { false }
  }

  private func isRefused(_ call: NotingCall) -> Bool {
    if case .failed(.overloaded)? = call.outcomes.first { true } else { false }
  }

  @Test func `requests that arrive during a disk write share the next one`() throws {
    var single = try Single()
    let before = single.replica.core.log.lastIndex
    let calls = single.send((0..<50).map { [UInt8($0)] })
    #expect(calls.allSatisfy { $0.outcomes.isEmpty })
    single.workOn()
    #expect(calls.allSatisfy { isAppended($0) })
    #expect(
      single.replica.core.log.lastIndex == before + 2,
      "one entry for the first request, one for all others")
  }

  /// A disk that is busy with one write for longer than `raft.slowDiskTimeout` would count as
  /// stalled.
  @Test func `large requests are split into several disk writes`() throws {
    var single = try Single()
    let calls = single.send(
      [[1]] + [[UInt8]](repeating: [UInt8](repeating: 1, count: 9 << 20), count: 3))
    var writes = 0
    single.onDisk = { jobs in writes += jobs.contains(where: \.isWrite) ? 1 : 0 }
    single.workOn()
    #expect(calls.allSatisfy { isAppended($0) })
    #expect(writes == 3, "the first request, then two large ones, then the last one")
  }

  @Test func `requests above the memory limit are rejected while the disk hangs`() throws {
    var single = try Single(maxUncommittedBytes: 1_000)
    let calls = single.send([[UInt8]](repeating: [UInt8](repeating: 1, count: 300), count: 10))
    #expect(calls.map { isRefused($0) } == [false, false] + [Bool](repeating: true, count: 8))
    single.workOn()
    #expect(calls.prefix(2).allSatisfy { isAppended($0) })
    #expect(single.propose(["later"]) != nil)
  }

  @Test func `a rejection is sent after the answers to the call's earlier requests`() throws {
    var single = try Single(maxUncommittedBytes: 1_000)
    let large = [UInt8](repeating: 1, count: 900)
    let calls = single.send([large, large, large], isWaiting: true)
    #expect(calls.allSatisfy { $0.outcomes.isEmpty })
    single.workOn()
    #expect(calls.map { isRefused($0) } == [false, true, true])
    #expect(isAppended(calls[0]))
  }

  @Test func `a stopping server writes the requests that it has accepted, and accepts no more`()
    throws
  {
    var single = try Single()
    let taken = single.send([[1], [2], [3]])
    single.replica.close()
    #expect(single.propose(["late"]) == .failed(.draining))
    #expect(single.replica.hasAppends)
    single.workOn()
    #expect(taken.allSatisfy { isAppended($0) })
    #expect(!single.replica.hasAppends)
    #expect(single.replica.committedEnd == 3)
  }

  @Test func `a server that stops at once tells each call whether its record can be in the log`()
    throws
  {
    var single = try Single()
    let calls = single.send([[1], [2]])
    single.carryOut(single.replica.failAppends(at: single.now))
    guard case .failed(.leadershipLost)? = calls[0].outcomes.first,
      calls[1].outcomes == [.failed(.draining)]
    else {
      Issue.record("\(calls.map(\.outcomes))")
      return
    }
  }

  /// Otherwise, after a power cut that keeps a later frame of a write but not an earlier one, the
  /// log would look damaged, and the server would not start.
  @Test func `a frame's commit mark includes no frame of the same write`() throws {
    var single = try Single()
    for _ in 0..<3 {
      _ = single.send([[UInt8]](repeating: [UInt8](repeating: 7, count: 200 << 10), count: 4))
      single.workOn()
    }
    let engine = single.replica.engine
    var first = engine.firstIndex
    var isMarked = 0
    while first < engine.tail.nextIndex {
      let found = try engine.frames(
        from: first, through: engine.tail.nextIndex - 1, maxBytes: 1 << 20)
      for header in found.headers {
        #expect(header.commitMark < header.index)
        // In a write of several frames, only the first one comes right after its commit mark.
        if header.commitMark + 1 < header.index { isMarked += 1 }
        first = header.index + 1
      }
    }
    #expect(isMarked == 6, "in each round, the second write has two frames after its first one")
  }

  @Test func `requests of unknown producers, and repeats that are too old, are rejected`() throws {
    var single = try Single()
    let made = single.initProducer()
    var stamp = try #require(made)
    #expect(
      single.propose(["a"], stamp: ProducerStamp(id: 999, epoch: 0, sequence: 0))
        == .failed(.producer(.unknown)))
    #expect(
      single.propose(["a"], stamp: ProducerStamp(id: stamp.id, epoch: 1, sequence: 0))
        == .failed(.producer(.unknown)))
    for number in 0..<70 as Range<UInt64> {
      stamp.sequence = number
      guard case .appended(number, 1, 1, false)? = single.propose(["a"], stamp: stamp) else {
        Issue.record("\(number)")
        return
      }
    }
    stamp.sequence = 5
    #expect(single.propose(["a"], stamp: stamp) == .failed(.producer(.tooOld)))
    stamp.sequence = 6
    #expect(
      single.propose(["a"], stamp: stamp)
        == .appended(offset: 6, count: 1, term: 1, isDuplicate: true))
  }
}
