import Glibc

/// A thread for blocking disk operations. It runs jobs one at a time, in the order of submission.
package final class DiskThread: @unchecked Sendable {
  // Sendable: `queue` and `isStopping` are accessed only while `mutex` is held.

  /// An array of bare closures would allocate a wrapper for each.
  private struct Job { let run: @Sendable () -> Void }

  private let mutex: UnsafeMutablePointer<pthread_mutex_t>
  /// Posted outside the lock. A condition variable would wake the thread only to let it wait for the lock.
  private let wakeUps: UnsafeMutablePointer<sem_t>
  private var queue: [Job] = []
  private var isStopping = false
  private var thread = pthread_t()

  package init() {
    mutex = .allocate(capacity: 1)
    wakeUps = .allocate(capacity: 1)
    pthread_mutex_init(mutex, nil)
    sem_init(wakeUps, 0, 0)
    let context = Unmanaged.passRetained(self).toOpaque()
    let code = pthread_create(
      &thread, nil,
      { context in
        guard let context else { return nil }
        Unmanaged<DiskThread>.fromOpaque(context).takeRetainedValue().work()
        return nil
      }, context)
    precondition(code == 0, "cannot start the disk thread: \(errorText(code))")
  }

  deinit {
    pthread_mutex_destroy(mutex)
    sem_destroy(wakeUps)
    mutex.deallocate()
    wakeUps.deallocate()
  }

  /// Queues `job`, which runs after all earlier jobs.
  package func run(_ job: @escaping @Sendable () -> Void) { enqueue(job) }

  /// Runs all queued jobs, then ends the thread and waits for its end. Must not be called from the thread itself. No
  /// job may be queued afterwards.
  package func stop() {
    pthread_mutex_lock(mutex)
    let first = !isStopping
    isStopping = true
    pthread_mutex_unlock(mutex)
    sem_post(wakeUps)
    if first { pthread_join(thread, nil) }
  }

  private func enqueue(_ job: @escaping @Sendable () -> Void) {
    pthread_mutex_lock(mutex)
    precondition(!isStopping, "a job was queued after the disk thread was stopped")
    let wasEmpty = queue.isEmpty
    queue.append(Job(run: job))
    pthread_mutex_unlock(mutex)
    if wasEmpty { sem_post(wakeUps) }
  }

  private func work() {
    var jobs: [Job] = []
    while true {
      jobs.removeAll(keepingCapacity: true)
      // If a signal interrupts this, the queue is looked at once more than necessary.
      sem_wait(wakeUps)
      pthread_mutex_lock(mutex)
      swap(&jobs, &queue)
      let isLast = isStopping
      pthread_mutex_unlock(mutex)
      for job in jobs { job.run() }
      if isLast { return }
    }
  }
}
