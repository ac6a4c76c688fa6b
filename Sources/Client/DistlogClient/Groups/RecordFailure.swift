internal import LogAPI

/// Thrown by the handler of a group or queue, has the effect of `GroupWork.retry(after:)`.
public struct RetryAfter: Error, Equatable, CustomStringConvertible {
  /// One below zero counts as zero, and one above 7 days as 7 days.
  public var delay: Duration

  /// Creates the request to get the record again after `delay`.
  public init(_ delay: Duration) { self.delay = delay }

  public var description: String { "the handler has asked for a retry after \(delay)" }
}

/// Thrown by the handler of a group or queue, has the effect of `GroupWork.reject(_:)`.
public struct NeverRetry: Error, CustomStringConvertible {
  /// What is wrong with the record.
  public var cause: any Error

  /// Marks an error as permanent.
  public init(_ cause: any Error) { self.cause = cause }

  public var description: String { "\(cause)" }
}

/// The process that ran a job for the worker has died, so another job of that process may be the cause.
package struct ProcessCrash: Error, CustomStringConvertible {
  package let description: String

  package init(description: String) { self.description = description }
}

/// Why a record was not handled, and when it is tried again.
struct RecordFailure: Sendable {
  enum Retry: Equatable {
    case afterBackOff
    case after(milliseconds: UInt32)
    case never
  }

  private static let maxBytes: Int = 1024
  private static let maxDelay: Duration = .seconds(7 * 86_400)

  let text: String
  private(set) var retry: Retry = .afterBackOff
  private var isCrash: Bool = false

  init(_ cause: String) {
    var end: String.Index = cause.utf8.prefix(Self.maxBytes).endIndex
    while end < cause.endIndex, UTF8.isContinuation(cause.utf8[end]) {
      cause.utf8.formIndex(before: &end)
    }
    // In a commit, an empty error means none.
    text = cause.isEmpty ? "failed" : String(decoding: cause.utf8[..<end], as: UTF8.self)
  }

  init(_ error: any Error) {
    self.init("\(error)")
    isCrash = error is ProcessCrash
    if error is NeverRetry { retry = .never }
    if let request = error as? RetryAfter {
      let delay: Duration = min(max(request.delay, .milliseconds(1)), Self.maxDelay)
      retry = .after(milliseconds: UInt32((delay / .milliseconds(1)).rounded(.up)))
    }
  }

  var countsAttempt: Bool { retry == .afterBackOff || retry == .never }

  func write(to progress: inout GroupProgress) {
    progress.error = text
    progress.neverRetry = retry == .never
    if case .after(let milliseconds) = retry { progress.retryAfterMs = milliseconds }
  }

  func write(to result: inout JobResult) {
    (result.outputs, result.error, result.neverRetry) = ([], text, retry == .never)
    result.crashed = isCrash
    if case .after(let milliseconds) = retry { result.retryAfterMs = milliseconds }
  }
}
