/// A client's call that appends records and waits for the outcome.
package protocol AppendCaller: AnyObject {
  /// The client's identity. A producer id may be used only by the identity that obtained it.
  var subject: String { get }
  /// The failure that ends the call; nil until a request fails. Later requests of the call are not written. After the
  /// first request, only the Raft group uses this property.
  var cut: LogFailure? { get set }
  /// Whether earlier requests of the call are not answered yet. Their answers must be sent first.
  var hasUnanswered: Bool { get }

  /// Runs `body`, which answers requests of the call: at once, or later if the event loop is busy. While the call is
  /// open, bodies run in order. Each runs exactly once, even after the end of the call.
  func runFairly(_ body: @escaping () -> Void)

  /// True if requests may be answered at once, without `runFairly`.
  var mayRunNow: Bool { get }

  /// Reports that the records of these consecutive requests are committed.
  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64)

  /// Reports that a request is not acknowledged. `failure` tells whether its records are certainly not in the log.
  func failed(_ request: AppendBatch.Request, _ failure: LogFailure)
}

extension AppendCaller {
  package var mayRunNow: Bool { false }
  package func runFairly(_ body: @escaping () -> Void) { body() }
}
