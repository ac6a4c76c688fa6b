import LogGroup
import CommitLog
package import NIOCore
import Serving
import Synchronization

/// A thread for reads that may wait for the disk or take long. Clients take turns: however many reads one client has
/// queued, another client waits for only one of them. A long read should check `Job.isCancelled` now and then.
package final class ReaderThread: Sendable {
  /// One read, which can be cancelled.
  package final class Job: Sendable {
    /// The function that reads; nil once it has started or was cancelled.
    private let work = Mutex<(@Sendable () -> Void)?>(nil)
    private let cancelled = Atomic(false)

    package var isCancelled: Bool { cancelled.load(ordering: .relaxed) }

    /// Cancels the read. If it is still queued, it never starts, and the memory it holds is freed at once.
    package func cancel() {
      cancelled.store(true, ordering: .relaxed)
      work.withLock { $0 = nil }
    }

    fileprivate func put(_ work: @escaping @Sendable () -> Void) {
      self.work.withLock { $0 = work }
    }

    fileprivate func run() { work.withLock { $0.take() }?() }
  }

  private let thread: DiskThread
  /// Queued reads, by the client's name in UTF-8.
  private let waiting = Mutex(FairQueue<[UInt8], Job>())

  init(_ thread: DiskThread) { self.thread = thread }

  /// Runs `work` on this thread, then passes its result to `done` on `eventLoop`.
  /// - Parameter client: the client's name in the access rules.
  package func run<Value>(
    for client: String, on eventLoop: any EventLoop, _ work: @escaping @Sendable (Job) -> Value,
    then done: @escaping (Value) -> Void
  ) -> Job {
    let job = Job()
    let box = UncheckedBox(done)
    job.put {
      let value = UncheckedBox(work(job))
      eventLoop.execute { box.value(value.value) }
    }
    enqueue(job, for: client)
    return job
  }

  /// Runs `work` on this thread, and returns its result.
  func run<Value: Sendable>(for client: String, _ work: @escaping @Sendable () -> Value) async
    -> Value
  {
    await withCheckedContinuation { caller in
      let job = Job()
      job.put { caller.resume(returning: work()) }
      enqueue(job, for: client)
    }
  }

  private func enqueue(_ job: Job, for client: String) {
    waiting.withLock { $0.append(job, of: Array(client.utf8)) }
    thread.run { [self] in waiting.withLock { $0.popFirst() }?.run() }
  }
}

extension ReaderThread {
  /// If an event loop misses records in the page cache although this thread has read them so many times in a row, the cache is
  /// too small, and the event loop reads from disk itself.
  static let maxWarmUps = 5
}
