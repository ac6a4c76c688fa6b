import Synchronization

/// What a stop waits for: a step of its own, or one of the start that cannot be cancelled. Any thread.
package final class StopProgress: Sendable {
  private let step: Mutex<String> = .init("the files with settings and certificates")

  package init() {}

  package var awaited: String { step.withLock { $0 } }

  func waits(for what: String) { step.withLock { $0 = what } }
}
