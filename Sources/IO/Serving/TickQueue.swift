import Glibc
package import NIOCore

/// Work that waits until an event loop has handled its input. All of it shares one task of the loop, because a task costs
/// more than most of this work. Confined to the event loop.
package final class TickQueue {
  /// A queue of bare closures would allocate a wrapper for each.
  private struct Job { let run: () -> Void }

  /// Jobs add further jobs. After this many generations, the loop's other tasks and its timers go first.
  private static let maxGenerations: Int = 4

  private static let threadKey: pthread_key_t = {
    var key: pthread_key_t = 0
    let code: Int32 = pthread_key_create(&key) { queue in
      if let queue { Unmanaged<AnyObject>.fromOpaque(queue).release() }
    }
    precondition(code == 0, "cannot create a thread-local variable: error \(code)")
    return key
  }()

  private let eventLoop: any EventLoop
  private var jobs: CircularBuffer<Job> = CircularBuffer()
  /// Whether `run` is scheduled or running. Invariant: true if there are jobs.
  private var willRun: Bool = false

  private init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

  /// Must be called on the event loop, whose thread keeps the queue.
  package static func of(_ eventLoop: any EventLoop) -> TickQueue {
    let kept: Unmanaged<TickQueue>? = pthread_getspecific(threadKey).map { .fromOpaque($0) }
    if let queue = kept?.takeUnretainedValue(), queue.eventLoop === eventLoop { return queue }
    let queue: TickQueue = TickQueue(eventLoop)
    pthread_setspecific(threadKey, Unmanaged.passRetained(queue).toOpaque())
    kept?.release()
    return queue
  }

  /// Runs `job` after all earlier jobs, and before the loop polls again; never during this call.
  package func add(_ job: @escaping () -> Void) {
    jobs.append(Job(run: job))
    if !willRun { schedule() }
  }

  /// Runs `body`, and then the jobs that it has added, without a task. If other jobs wait already, all keep waiting.
  /// The caller must be in a state in which any job may run.
  package func runAdded(by body: () -> Void) {
    guard !willRun else { return body() }
    willRun = true
    body()
    run()
  }

  private func schedule() {
    willRun = true
    eventLoop.assumeIsolated().execute { self.run() }
  }

  private func run() {
    for _ in 0..<Self.maxGenerations {
      for _ in 0..<jobs.count { jobs.popFirst()?.run() }
      if jobs.isEmpty { return willRun = false }
    }
    schedule()
  }
}
