import ClusterProtocol
import Maintenance
import Replication
import LogState
import Raft
import CommitLog
import Dispatch
import Protobuf
import SimulatedDisk
import Synchronization
import TestReplicas
import Testing

/// Checkpoints of the replicated state.
@Suite struct CheckpointTests {
  /// Performs jobs on another thread while the first checkpoint is being written, and waits for
  /// them.
  private final class Interruption: @unchecked Sendable {
    // Sendable: only the thread that performs `jobs` uses them.
    private let jobs: [DiskJob]
    private let disk: ReplicaDisk<SimulatedDisk>
    private let thread = DiskThread()
    private let state = Mutex((hasBegun: false, isDone: false))

    init(_ jobs: [DiskJob], _ disk: ReplicaDisk<SimulatedDisk>) {
      self.jobs = jobs
      self.disk = disk
    }

    /// Must be called at each write to the disk.
    func fileIsWritten() {
      let names = (try? disk.engine.disk.names(in: disk.engine.folder)) ?? []
      guard names.contains(where: { $0.hasSuffix(".checkpoint.new") }) else { return }
      let isFirst = state.withLock { state in
        defer { state.hasBegun = true }
        return !state.hasBegun
      }
      guard isFirst else { return }
      let done = DispatchSemaphore(value: 0)
      thread.run { [self] in
        _ = disk.perform(jobs)
        done.signal()
      }
      // This test runs at idle priority, and may get no CPU time for minutes.
      let isDone = done.wait(timeout: .now() + 600) == .success
      state.withLock { $0.isDone = isDone }
    }

    /// Whether the jobs were done before the checkpoint was; nil if no checkpoint was written.
    func finish() -> Bool? {
      thread.stop()
      return state.withLock { $0.hasBegun ? $0.isDone : nil }
    }
  }

  @Test func `a vote and an entry are written while a checkpoint is being written`() throws {
    var single = try Single()
    for number in 0..<80 { _ = single.propose(["\(number)"]) }
    try single.look()
    // Before entries are removed, a checkpoint must be written again, because all are damaged.
    for file in try single.disk.checkpoints() { single.disk.spoil(file) }
    let replica = single.replica
    let applied = replica.applied.position.index
    let start = replica.disk.maintenance.starts.logStart(at: replica.committedEnd, applied: applied)
    single.carryOut(replica.request(.moveStart(start), id: 1_000, at: single.now))
    let vote = HardState(term: replica.core.hard.term, vote: replica.id)
    let interruption = Interruption([.save(vote)] + single.gather(1), replica.disk)
    single.disk.clock = {
      interruption.fileIsWritten()
      return .max
    }
    try single.look()
    #expect(interruption.finish() == true)
    #expect(replica.engine.firstIndex > 50)
  }

  /// The state after more requests of one producer than are remembered, with different sizes.
  private func state() throws -> ReplicatedState {
    var single = try Single()
    let new = single.initProducer(as: "s", name: "p")
    var stamp = try #require(new)
    for number in 0..<70 {
      let values = (0...number % 3).map { "\(number) \($0)" }
      _ = single.propose(values, stamp: stamp, as: "s")
      if number % 5 == 0 { _ = single.propose(["another's"]) }
      stamp.sequence += UInt64(values.count)
    }
    return single.replica.applied
  }

  @Test func `a serialized state has all remembered requests of a producer`() throws {
    let state = try state()
    let read = try ReplicatedState(serialized: state.serialized())
    #expect(read.producers == state.producers)
    #expect(read.producers.producers.first?.value.appended.count == ProducerTable.remembered)
    #expect(read.position == state.position && read.members == state.members)
  }

  @Test func `a producer's requests are read from a checkpoint of an earlier version`() throws {
    let state = try state()
    var checkpoint = try Checkpoint(serialized: state.serialized())
    let producer = try #require(state.producers.producers.first?.value)
    #expect(checkpoint.producers.count == 1)
    checkpoint.producers[0].requests = []
    checkpoint.producers[0].appended = producer.appended.map { appended in
      var request = AppendedRequest()
      request.sequence = appended.sequence
      request.count = appended.count
      request.baseOffset = appended.baseOffset
      request.index = appended.index
      return request
    }
    let read = try ReplicatedState(serialized: checkpoint.serialized())
    #expect(read.producers == state.producers)
  }
}
