package import CommitLog

/// What work on a `ReaderThread` returns.
package protocol ReadResult: SendableMetatype {
  /// Whether the answer is unknown because the bucket was out of reach.
  var needsBucket: Bool { get }
}

extension CommitLogError: ReadResult {
  package var needsBucket: Bool { self == .needsStore }
}

extension OperationError: ReadResult {
  package var needsBucket: Bool {
    if case .storage(let error) = self { error.needsBucket } else { false }
  }
}

extension Result: ReadResult where Failure: ReadResult {
  package var needsBucket: Bool {
    if case .failure(let error) = self { error.needsBucket } else { false }
  }
}

extension HeldValues: ReadResult {
  package var needsBucket: Bool { failure == .needsStore }
}
