internal import LogAPI

/// Thrown by a group's handler, has the effect of `GroupWork.retry(after:)`.
public struct RetryAfter: Error, Equatable, CustomStringConvertible {
  /// From zero to 7 days.
  public var delay: Duration

  /// Creates the request to get the record again after `delay`.
  public init(_ delay: Duration) { self.delay = delay }

  public var description: String { "the handler has asked for a retry after \(delay)" }

  fileprivate var isValid: Bool { delay >= .zero && delay <= .seconds(7 * 86_400) }
}

/// Thrown by a group's handler, has the effect of `GroupWork.reject(_:)`.
public struct NeverRetry: Error, CustomStringConvertible {
  /// What is wrong with the record.
  public var cause: any Error

  /// Marks an error as permanent.
  public init(_ cause: any Error) { self.cause = cause }

  public var description: String { "\(cause)" }
}

/// Why a record was not handled, and when it is tried again.
struct RecordFailure: Sendable {
  enum Retry: Equatable {
    case afterBackOff
    case after(milliseconds: UInt32)
    case never
  }

  private static let maxBytes: Int = 1024

  let text: String
  private(set) var retry: Retry = .afterBackOff

  init(_ cause: String) {
    // In a commit, an empty error means none.
    text =
      cause.isEmpty ? "failed" : String(decoding: cause.utf8.prefix(Self.maxBytes), as: UTF8.self)
  }

  init(_ error: any Error) {
    switch error {
    case let request as RetryAfter where request.isValid:
      self.init(request.description)
      retry = .after(milliseconds: max(1, UInt32((request.delay / .milliseconds(1)).rounded(.up))))
    case is RetryAfter: self.init("\(error), but the delay must be from zero to 7 days")
    default:
      self.init("\(error)")
      if error is NeverRetry { retry = .never }
    }
  }

  var countsAttempt: Bool { retry == .afterBackOff || retry == .never }

  func write(to progress: inout GroupProgress) {
    progress.error = text
    progress.neverRetry = retry == .never
    if case .after(let milliseconds) = retry { progress.retryAfterMs = milliseconds }
  }
}
