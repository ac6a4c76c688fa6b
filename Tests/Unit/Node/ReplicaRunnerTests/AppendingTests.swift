import CommitLog
import Replication
@testable import LogOperations
import NIOCore
import NIOPosix
import ReplicaRunner
import Synchronization
import TestReplicas
import Testing

/// Append requests from several event loops of one server.
@Suite(.serialized) struct AppendingTests {
  /// Appends one record at a time, and reuses its batch, as an event loop does.
  private final class Load: @unchecked Sendable {  // used on `eventLoop` only
    private let eventLoop: any EventLoop
    private let runner: ReplicaRunner
    private let done: EventLoopPromise<[AppendOutcome]>
    private let call = NotingCall()
    private var left: Int

    init(_ runner: ReplicaRunner, _ eventLoop: any EventLoop, turns: Int) {
      self.runner = runner
      self.eventLoop = eventLoop
      left = turns
      done = eventLoop.makePromise()
    }

    func run() async throws -> [AppendOutcome] {
      eventLoop.execute {
        self.send(
          AppendBatch { batch, term in self.eventLoop.execute { self.answered(batch, term) } })
      }
      return try await done.futureResult.get()
    }

    private func send(_ batch: AppendBatch) {
      left -= 1
      batch.add([Record(value: [1])], for: call)
      runner.append(batch)
    }

    private func answered(_ batch: AppendBatch, _ term: UInt64) {
      batch.answer(term: term)
      batch.reset()
      if left > 0 { send(batch) } else { done.succeed(call.outcomes) }
    }
  }

  /// ThreadSanitizer runs this test, too.
  @Test func `requests from several threads are each answered once`() async throws {
    let cluster = try await Cluster(1)
    let runner = try #require(try await cluster.leader().runner)
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 4)
    let turns = 500
    var offsets: [UInt64] = []
    try await withThrowingTaskGroup(of: [AppendOutcome].self) { tasks in
      for _ in 0..<4 {
        let load = Load(runner, group.next(), turns: turns)
        tasks.addTask { try await load.run() }
      }
      for try await outcomes in tasks {
        #expect(outcomes.count == turns)
        for case .appended(let offset, 1, _, false) in outcomes { offsets.append(offset) }
      }
    }
    #expect(offsets.sorted() == (0..<UInt64(4 * turns)).map { $0 })
    try await group.shutdownGracefully()
    try await cluster.stop()
  }

  private final class Tail: TailWaiter, @unchecked Sendable {  // used on one event loop
    var woken = 0
    func recordsCommitted() { woken += 1 }
  }

  @Test func `a consumer is woken by the record that it waits for, not by earlier ones`()
    async throws
  {
    let cluster = try await Cluster(1)
    let node = try await cluster.leader()
    let loop = try #require(node.service?.loops.first)
    let (next, later) = (Tail(), Tail())
    try await loop.eventLoop.submit {
      loop.logWaiters.wait(next, for: 0, past: 0)
      loop.logWaiters.wait(later, for: 0, past: 2)
    }.get()
    for woken in [0, 0, 1] {
      _ = try await node.append("record")
      #expect(try await loop.eventLoop.submit { [next.woken, later.woken] }.get() == [1, woken])
    }
    try await cluster.stop()
  }
}
