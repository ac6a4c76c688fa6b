import Synchronization

/// Asks for the keys at a URL to be fetched again, when a token names a key that is unknown. Safe to use from any thread.
package final class KeyDemand: Sendable {
  /// Minimum time between two fetches that tokens cause. Anybody can send a token.
  package static let pause = Duration.seconds(10)
  private static let maxRemembered: Int = 1_024

  /// Requests that arrive before the previous one was handled count as one.
  package let requests: AsyncStream<Void>
  private let continuation: AsyncStream<Void>.Continuation
  private let state = Mutex<(isRemote: Bool, loaded: ContinuousClock.Instant?)>((false, nil))
  /// When each unknown key was first named, by the hash of the token's header.
  private let firstNamed: Mutex<[Int: ContinuousClock.Instant]> = Mutex([:])

  init() {
    (requests, continuation) = AsyncStream.makeStream(
      of: Void.self, bufferingPolicy: .bufferingNewest(1))
  }

  /// - Parameter loaded: when the keys in force were asked for; nil if there are none yet.
  package func note(isRemote: Bool, loaded: ContinuousClock.Instant?) {
    state.withLock { $0 = (isRemote, loaded) }
  }

  /// Whether the keys come from a URL, and have not been fetched for `age`.
  package func isOlder(than age: Duration) -> Bool {
    state.withLock { state in state.isRemote && state.loaded.map { $0 + age <= .now } ?? true }
  }

  /// When the keys in force were asked for; nil unless they came from a URL.
  package var fetched: ContinuousClock.Instant? { state.withLock { $0.isRemote ? $0.loaded : nil } }

  /// Whether the issuer may have published this token's unknown key after the fetch at `fetched`.
  func mayBeNew(_ token: String, since fetched: ContinuousClock.Instant?) -> Bool {
    guard let fetched else { return false }
    let header: Int = Array(token.utf8.prefix { $0 != UInt8(ascii: ".") }).hashValue
    return firstNamed.withLock { times in
      if let first = times[header] { return first >= fetched }
      if times.count >= Self.maxRemembered { times = [:] }
      times[header] = .now
      return true
    }
  }

  package func request() { continuation.yield() }
}
