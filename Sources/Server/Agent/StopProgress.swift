import Synchronization

/// What a stop waits for: a step of its own, or one of the start that cannot be cancelled. Any thread.
package final class StopProgress: Sendable {
  private let step: Mutex<String> = .init("the files with settings and certificates")
  private let held: Mutex<ContinuousClock.Instant?> = .init(nil)

  package init() {}

  package var awaited: String { step.withLock { $0 } }

  /// When `StopHold` last made progress. The stop's deadline counts from then.
  package var lastHeld: ContinuousClock.Instant? { held.withLock { $0 } }

  func noteHeld() { held.withLock { $0 = .now } }

  func waits(for what: String) { step.withLock { $0 = what } }
}
