import Replication

/// Waits for the outcome of one request, and passes its first offset to `done`.
final class SingleAppend: AppendCaller {
  let subject: String
  var cut: LogFailure?
  var hasUnanswered: Bool { false }
  private var done: ((Result<UInt64, OperationError>) -> Void)?

  private let isIdempotent: Bool

  init(
    _ subject: String, isIdempotent: Bool = false,
    _ done: @escaping (Result<UInt64, OperationError>) -> Void
  ) {
    self.isIdempotent = isIdempotent
    self.subject = subject
    self.done = done
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    if let request = requests.first { finish(.success(request.firstOffset)) }
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    finish(.failure(OperationError(failure, isIdempotent: isIdempotent)))
  }

  private func finish(_ result: Result<UInt64, OperationError>) {
    done?(result)
    done = nil
  }
}
