import CommitLog
import Dispatch
import ReplicaAccess
import Replication
import ReplicaRunner
import TestReplicas
import TestSupport
import Testing

@Suite struct TruncationTests {
  @Test func `a write is done while many segments are being removed`() async throws {
    let cluster = try await Cluster(1, segmentBytes: 4096)
    let node = try await cluster.leader()
    let runner = try #require(node.runner)
    let disk = try #require(node.disk)
    let record = Record(value: [UInt8](repeating: 1, count: 3900))
    var end: UInt64 = 0
    for _ in 0..<100 { end = try await node.append([record]) + 1 }
    let all = runner.log.segmentCount
    #expect(all >= 100)
    #expect(await runner.truncate(before: end, by: nil) == .done)
    async let failure = runner.applyLogStart()
    // Blocks the disk's thread after the first removals, until the write and a count of the
    // segments are queued.
    let gate = DispatchSemaphore(value: 0)
    var hasBegun = false
    while !hasBegun {
      hasBegun = await withCheckedContinuation { continuation in
        disk.run {
          let hasBegun = runner.log.segmentCount < all
          continuation.resume(returning: hasBegun)
          if hasBegun { gate.wait() }
        }
      }
    }
    let last = runner.status.lastIndex
    async let outcome = runner.append([record])
    _ = try await eventually("the leader has not accepted the write") {
      runner.status.lastIndex > last ? true : nil
    }
    let left = await withCheckedContinuation { continuation in
      disk.run { continuation.resume(returning: runner.log.segmentCount) }
      gate.signal()
    }
    #expect(left > 10, "the segments were removed before the write")
    guard case .appended(end, 1, _, false) = await outcome else {
      Issue.record("the write failed")
      return
    }
    #expect(await failure == nil)
    #expect(runner.log.segmentCount < 10)
    try await cluster.stop()
  }
}
