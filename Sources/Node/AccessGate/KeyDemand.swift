import Synchronization

/// Asks for the keys at a URL to be fetched again, when a token names a key that is unknown. Safe to use from any thread.
package final class KeyDemand: Sendable {
  /// Minimum time between two fetches that tokens cause. Anybody can send a token.
  package static let pause = Duration.seconds(10)

  /// Requests that arrive before the previous one was handled count as one.
  package let requests: AsyncStream<Void>
  private let continuation: AsyncStream<Void>.Continuation
  private let state = Mutex<(isRemote: Bool, loaded: ContinuousClock.Instant?)>((false, nil))

  init() {
    (requests, continuation) = AsyncStream.makeStream(
      of: Void.self, bufferingPolicy: .bufferingNewest(1))
  }

  /// - Parameter loaded: when the keys in force were read; nil if there are none yet.
  func note(isRemote: Bool, loaded: ContinuousClock.Instant?) {
    state.withLock { $0 = (isRemote, loaded) }
  }

  /// Whether the keys come from a URL, and have not been fetched for `age`.
  package func isOlder(than age: Duration) -> Bool {
    state.withLock { state in state.isRemote && state.loaded.map { $0 + age <= .now } ?? true }
  }

  package func request() { continuation.yield() }
}
