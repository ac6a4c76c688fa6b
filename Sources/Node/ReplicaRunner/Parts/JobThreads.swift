import CommitLog
import Glibc
import Synchronization

/// Threads for long work, such as waiting for the bucket: one for each kind of work, so that none delays another. Each starts with its first job.
package final class JobThreads: Sendable {
  package enum Work { case upload, localCopy, retention, check, scan, scanOfEvicted }

  /// Nil after `stop`.
  private let threads: Mutex<[Work: DiskThread]?> = Mutex([:])

  package init() {}

  /// Returns false, and drops the job, after `stop`.
  @discardableResult package func run(_ work: Work, _ job: @escaping @Sendable () -> Void) -> Bool {
    threads.withLock { threads in
      guard threads != nil else { return false }
      if threads?[work] == nil {
        let thread: DiskThread = DiskThread()
        // On Linux this concerns one thread. At the lowest priority, a busy server would never upload.
        if work != .scan { thread.run { _ = nice(10) } }
        threads?[work] = thread
      }
      threads?[work]?.run(job)
      return true
    }
  }

  /// Waits for the queued jobs.
  package func stop() {
    let started: [Work: DiskThread] = threads.withLock { exchange(&$0, with: nil) } ?? [:]
    for thread in started.values { thread.stop() }
  }
}
