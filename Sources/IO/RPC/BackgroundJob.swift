import Dispatch
import NIOCore

/// Work that takes too long for an event loop; see `LoopTurns.runInBackground`. Confined to the event loop.
package final class BackgroundJob {
  private var begin: ((any EventLoop, _ ended: @escaping () -> Void) -> Void)?
  private var isCancelled = false

  init<Value: Sendable>(
    _ work: @escaping @Sendable () -> Value, then done: @escaping (Value) -> Void
  ) {
    begin = { [unowned self] eventLoop, ended in
      let job = self
      // The promise releases `done`, and what that refers to, on the event loop.
      let result = eventLoop.makePromise(of: Value.self)
      result.futureResult.assumeIsolated().whenSuccess { value in
        if !job.isCancelled { done(value) }
        ended()
      }
      DispatchQueue.global().async { result.succeed(work()) }
    }
  }

  /// Drops the result. If the job has not begun, it never does, and its memory is freed at once.
  package func cancel() { (begin, isCancelled) = (nil, true) }

  /// Returns false if the job was cancelled. Otherwise `ended` is called later.
  func start(on eventLoop: any EventLoop, ended: @escaping () -> Void) -> Bool {
    guard let begin = begin.take() else { return false }
    begin(eventLoop, ended)
    return true
  }
}
