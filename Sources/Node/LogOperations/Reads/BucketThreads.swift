import CommitLog
import NIOCore
import Synchronization

/// The threads on which reads wait for the bucket. They start when they are needed. The client with the fewest running
/// reads goes next.
package final class BucketThreads: Sendable {
  /// How long a request waits for details that it can do without, such as the age of a group's oldest record.
  package static let patience: Duration = .seconds(2)
  private static let maxThreads: Int = 24
  /// The other threads are for clients that have no running read.
  private static let sharedThreads: Int = 16
  /// A read that was queued for longer fails if it still needs the bucket. That bounds the queues while a store hangs.
  private static let maxQueueTime: Duration = .seconds(10)

  private struct Read: Sendable {
    let job: ReaderThread.Job
    let client: [UInt8]
    let queued: ContinuousClock.Instant
  }

  private struct State {
    /// By the client's name in UTF-8. Invariant: no queue is empty, and no count is 0.
    var queues: [[UInt8]: CircularBuffer<Read>] = [:]
    var running: [[UInt8]: Int] = [:]
    var threads: [DiskThread] = []
    var idle: [DiskThread] = []
    var isStopped: Bool = false

    /// The next read that may start, and its thread.
    mutating func next() -> (read: Read, thread: DiskThread)? {
      let (counts, busy): ([[UInt8]: Int], Int) = (running, threads.count - idle.count)
      func rank(_ read: Read) -> (Int, ContinuousClock.Instant) {
        (counts[read.client] ?? 0, read.queued)
      }
      let firsts: [Read] = queues.values.compactMap { $0.first }
      guard let read = firsts.min(by: { rank($0) < rank($1) }),
        busy < (counts[read.client] == nil ? BucketThreads.maxThreads : BucketThreads.sharedThreads)
      else { return nil }
      _ = queues[read.client]?.popFirst()
      if queues[read.client]?.isEmpty == true { queues[read.client] = nil }
      running[read.client, default: 0] += 1
      if let thread = idle.popLast() { return (read, thread) }
      let thread: DiskThread = DiskThread()
      threads.append(thread)
      return (read, thread)
    }
  }

  private let log: CommitLog
  private let state: Mutex<State> = Mutex(State())

  init(_ log: CommitLog) { self.log = log }

  /// Ends the threads, and drops the queued reads. Cancel the store's requests first.
  package func stop() {
    let threads: [DiskThread] = state.withLock { state in
      (state.isStopped, state.queues) = (true, [:])
      return state.threads
    }
    for thread in threads { thread.stop() }
  }

  /// Ends the threads that have no read.
  package func endIdle() {
    let idle: [DiskThread] = state.withLock { state in
      let idle: [DiskThread] = exchange(&state.idle, with: [])
      state.threads.removeAll { thread in idle.contains { $0 === thread } }
      return idle
    }
    for thread in idle { thread.stop() }
  }

  /// Runs `work` on the caller's thread and, if it lacks details, again on one of these.
  /// After `patience`, the first result counts.
  func runIfNeeded<Value: Sendable>(
    for client: String, _ work: @escaping @Sendable (ReaderThread.Attempt) -> Value
  ) async -> Value {
    let deadline: ContinuousClock.Instant = .now + Self.patience
    let attempt = ReaderThread.Attempt(ReaderThread.Job(), ThreadReaders(log, reach: .disk))
    let first: Value = work(attempt)
    guard attempt.lacksDetails else { return first }
    return await run(for: client, until: deadline, work) ?? first
  }

  /// Returns nil at the deadline, and when the task is cancelled.
  func run<Value: Sendable>(
    for client: String, until deadline: ContinuousClock.Instant?,
    _ work: @escaping @Sendable (ReaderThread.Attempt) -> Value
  ) async -> Value? {
    if let deadline, deadline <= ContinuousClock.now { return nil }
    let (results, sender): (AsyncStream<Value>, AsyncStream<Value>.Continuation) = AsyncStream<
      Value
    >.makeStream()
    let job: ReaderThread.Job = ReaderThread.Job()
    job.put { _ = sender.yield(work($0)) }
    enqueue(job, for: client)
    let timer: Task<Void, Never> = Task {
      guard let deadline else { return }
      try? await Task.sleep(until: deadline)
      sender.finish()
    }
    defer {
      job.cancel()
      timer.cancel()
    }
    for await result in results { return result }
    return nil
  }

  func enqueue(_ job: ReaderThread.Job, for client: String) {
    job.noteBucket()
    let read: Read = Read(job: job, client: Array(client.utf8), queued: ContinuousClock.now)
    state.withLock { state in
      guard !state.isStopped else { return }
      state.queues[read.client, default: CircularBuffer<Read>()].append(read)
      while let next = state.next() { start(next.read, on: next.thread) }
    }
  }

  /// Call with the lock, so that the thread cannot have been stopped.
  private func start(_ read: Read, on thread: DiskThread) {
    thread.run { [self] in
      let isLate: Bool = ContinuousClock.now - read.queued >= Self.maxQueueTime
      read.job.run(ThreadReaders(log, reach: isLate ? .disk : .bucket))
      state.withLock { state in
        let others: Int = (state.running[read.client] ?? 1) - 1
        state.running[read.client] = others > 0 ? others : nil
        state.idle.append(thread)
        while let next = state.next() { start(next.read, on: next.thread) }
      }
    }
  }
}
