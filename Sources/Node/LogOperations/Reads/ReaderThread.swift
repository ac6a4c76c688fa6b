package import CommitLog
import Replication
package import NIOCore
import Serving
import Synchronization

/// A thread for reads that may wait for the disk or take long. Clients take turns: however many reads one client has
/// queued, another client waits for only one of them. A long read should check `Job.isCancelled` now and then.
/// While one read holds up the thread, a few of `BucketThreads` stand in for it.
///
/// It never waits for the bucket. Work that needs it fails here, and runs again on `BucketThreads`. So work must be repeatable.
package final class ReaderThread: Sendable {
  /// One read, which can be cancelled.
  package final class Job: Sendable {
    private struct Work { let run: @Sendable (Attempt) -> Void }

    /// The function that reads; nil once it has started or was cancelled.
    private let work: Mutex<Work?> = Mutex(nil)
    private let cancelled = Atomic(false)
    private let remote: Atomic<Bool> = Atomic(false)

    package var isCancelled: Bool { cancelled.load(ordering: .relaxed) }
    var needsBucket: Bool { remote.load(ordering: .relaxed) }

    /// Cancels the read. If it is still queued, it never starts, and the memory it holds is freed at once.
    package func cancel() {
      cancelled.store(true, ordering: .relaxed)
      work.withLock { $0 = nil }
    }

    func put(_ work: @escaping @Sendable (Attempt) -> Void) {
      self.work.withLock { if !isCancelled { $0 = Work(run: work) } }
    }

    func noteBucket() { remote.store(true, ordering: .relaxed) }

    func run(_ readers: ThreadReaders) { work.withLock { $0.take() }?.run(Attempt(self, readers)) }
  }

  /// One run of a job's work.
  package final class Attempt {
    let job: Job
    package let readers: ThreadReaders
    /// If set, the work is not repeated, even if it needs the bucket.
    package var isFinal: Bool = false
    /// Such a result counts if the bucket takes longer than `BucketThreads.patience`.
    private(set) var lacksDetails: Bool = false

    init(_ job: Job, _ readers: ThreadReaders) { (self.job, self.readers) = (job, readers) }

    package var reach: Reach { readers.reach }

    /// Searches for something that the result can do without; nil if it is absent or unknown.
    func detail<Value>(_ search: () throws -> Value?) -> Value? {
      do {
        return try search()
      } catch {
        if error as? CommitLogError == .needsStore { lacksDetails = true }
        return nil
      }
    }
  }

  private struct State {
    /// Queued reads, by the client's name in UTF-8.
    let waiting: FairQueue<[UInt8], Job> = .init()
    /// How many reads have begun on any thread, and how many have ended on `thread`.
    var begun: Int = 0
    var ended: Int = 0
    var standIns: Int = 0
    /// The value of `ended` when `thread` was last found to be held up.
    var stuckAt: Int?
    var isWatched: Bool = false
  }

  /// A stand-in starts if no queued read has begun for so long.
  private static let patience: Duration = .milliseconds(250)
  private static let maxStandIns: Int = 3

  private let log: CommitLog
  private let thread: DiskThread
  private let readers: ThreadReaders
  private let bucket: BucketThreads
  private let state: Mutex<State> = .init(State())

  init(_ thread: DiskThread, reading log: CommitLog, _ bucket: BucketThreads) {
    self.log = log
    self.thread = thread
    self.bucket = bucket
    readers = ThreadReaders(log, reach: .disk)
  }

  /// Runs `work`, then passes its result to `done` on `eventLoop`.
  /// - Parameter client: the client's name in the access rules.
  package func run<Value: ReadResult>(
    for client: String, on eventLoop: any EventLoop, _ work: @escaping @Sendable (Attempt) -> Value,
    then done: @escaping (Value) -> Void
  ) -> Job {
    let job: Job = Job()
    var pending: ((Value) -> Void)? = done
    let finish: UncheckedBox<(Value) -> Void> = UncheckedBox({ (value: Value) -> Void in
      pending.take()?(value)
    })
    job.put { [bucket] attempt in
      let value: UncheckedBox<Value> = UncheckedBox(work(attempt))
      guard value.value.needsBucket || attempt.lacksDetails, !attempt.isFinal else {
        return eventLoop.execute { finish.value(value.value) }
      }
      if !value.value.needsBucket {
        _ = eventLoop.scheduleTask(in: TimeAmount(BucketThreads.patience)) { () -> Void in
          job.cancel()
          finish.value(value.value)
        }
      }
      job.put(Self.reporting(work, to: finish, on: eventLoop))
      bucket.enqueue(job, for: client)
    }
    enqueue(job, for: client)
    return job
  }

  /// The same for work that is known to need the bucket.
  func runOnce<Value>(
    for client: String, on eventLoop: any EventLoop, _ work: @escaping @Sendable (Attempt) -> Value,
    then done: @escaping (Value) -> Void
  ) -> Job {
    let job: Job = Job()
    job.put(Self.reporting(work, to: UncheckedBox(done), on: eventLoop))
    bucket.enqueue(job, for: client)
    return job
  }

  /// Runs `work`, and returns its result.
  /// - Parameter deadline: from then on, the result without the bucket counts.
  package func run<Value: ReadResult & Sendable>(
    for client: String, until deadline: ContinuousClock.Instant? = nil,
    _ work: @escaping @Sendable (Attempt) -> Value
  ) async -> Value {
    let first: Value = await withCheckedContinuation { caller in
      let job: Job = Job()
      job.put { caller.resume(returning: work($0)) }
      enqueue(job, for: client)
    }
    guard first.needsBucket else { return first }
    return await bucket.run(for: client, until: deadline, work) ?? first
  }

  private static func reporting<Value>(
    _ work: @escaping @Sendable (Attempt) -> Value, to done: UncheckedBox<(Value) -> Void>,
    on eventLoop: any EventLoop
  ) -> @Sendable (Attempt) -> Void {
    return { attempt in
      let value: UncheckedBox<Value> = UncheckedBox(work(attempt))
      eventLoop.execute { done.value(value.value) }
    }
  }

  private func enqueue(_ job: Job, for client: String) {
    let (begun, wasWatched): (Int, Bool) = state.withLock {
      $0.waiting.append(job, of: Array(client.utf8))
      if $0.stuckAt == $0.ended, $0.standIns == 0 { addStandIn(&$0) }
      return ($0.begun, exchange(&$0.isWatched, with: true))
    }
    thread.run { [self] in
      next()?.run(readers)
      state.withLock { $0.ended += 1 }
    }
    if !wasWatched { Task.detached { await self.watch(since: begun) } }
  }

  private func next() -> Job? {
    state.withLock { state in
      guard let job = state.waiting.popFirst() else { return nil }
      state.begun += 1
      return job
    }
  }

  /// Starts stand-ins as they are needed, until no read is queued.
  private func watch(since first: Int) async {
    var begun: Int? = first
    while let before = begun {
      try? await Task.sleep(for: Self.patience)
      begun = state.withLock { state in
        state.isWatched = !state.waiting.isEmpty
        guard state.isWatched else { return nil }
        if state.begun == before, state.standIns < Self.maxStandIns { addStandIn(&state) }
        return state.begun
      }
    }
  }

  /// Runs queued reads until `thread` has ended its own.
  private func addStandIn(_ known: inout State) {
    let ended: Int = known.ended
    (known.standIns, known.stuckAt) = (known.standIns + 1, ended)
    let job: Job = .init()
    job.put { [self] _ in
      let readers: ThreadReaders = .init(log, reach: .disk)
      while state.withLock({ $0.ended == ended }), let job = next() { job.run(readers) }
      state.withLock { $0.standIns -= 1 }
    }
    bucket.enqueue(job, for: "")
  }
}
