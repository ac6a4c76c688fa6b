/// Limits how often one request is repeated, and pauses before each repetition.
struct Retries {
  private static let maxAttempts: Int = 4
  /// Each timeout takes many seconds, in which the caller cannot report the outage.
  private static let maxTimeouts: Int = 2
  /// The longest pause before the second attempt. It doubles with each further one.
  private static let pauseMilliseconds: Int = 100
  /// Added after a 429: R2 and Google's store take one write a second for a name.
  private static let throttledMilliseconds: Int = 1000

  private let runtime: S3Runtime
  private var attempts: Int = 1
  private var timeouts: Int = 0

  init(_ runtime: S3Runtime) { self.runtime = runtime }

  /// Returns whether another attempt follows. The caller has decided that one could succeed.
  mutating func pause(after response: S3Response) -> Bool {
    pause(adding: response.status == 429 ? Self.throttledMilliseconds : 0)
  }

  /// Returns whether another attempt follows.
  mutating func pause(after failure: TransportFailure) -> Bool {
    if failure.cause == .timedOut { timeouts += 1 }
    return failure.isTransient && timeouts < Self.maxTimeouts && pause(adding: 0)
  }

  private mutating func pause(adding milliseconds: Int) -> Bool {
    guard attempts < Self.maxAttempts else { return false }
    let longest: Int = Self.pauseMilliseconds << (attempts - 1)
    runtime.pause(milliseconds: milliseconds + Int.random(in: (longest / 2)...longest))
    attempts += 1
    return true
  }
}
