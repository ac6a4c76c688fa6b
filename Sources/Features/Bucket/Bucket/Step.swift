import ClusterProtocol
import CommitLog
import Replication
import Raft

/// What a job does next. Each step returns the one after it.
enum Step<D: Disk> {
  typealias Next = () throws -> Step<D>

  /// Makes at most one request, before it changes anything. If the store is unavailable, it is repeated.
  case request(Next)
  /// Works with the newest state, and makes no request.
  case work((UploadBasis<D>) throws -> Step<D>)
  case fetch(ClosedRange<UInt64>, from: NodeID, (Pieces?) throws -> Step<D>)
  case commit(BucketState, then: Next)
  /// Proves that this server still leads, by the commit of a new entry. The uploader sets `after` to the log's last index.
  case confirmLeadership(after: UInt64?, then: Next)
  case done
}

/// A failure that needs an operator.
struct UploadRefusal: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}

/// A round, a collection of garbage or an audit, with its failures.
final class Job<D: Disk> {
  /// Of one request, before the job starts over.
  private static var maxAttempts: Int { 3 }

  /// Nil between runs.
  var step: Step<D>?
  /// Left by the upload thread.
  var result: Result<Step<D>, any Error>?
  var pausedUntil: Instant = .zero
  /// Stays until a run succeeds.
  private(set) var failure: String?
  private var failures: Int = 0
  private var attempts: Int = 0

  /// Goes on with `result`. Returns the error with which the run has ended, if it has.
  func advance(_ options: UploadOptions, at now: Instant) -> (any Error)? {
    switch result.take() {
    case nil: break
    case .success(.done): (step, failure, failures, attempts) = (nil, nil, 0, 0)
    case .success(let next): (step, attempts) = (next, 0)
    case .failure(let error):
      attempts += 1
      let isRepeated: Bool =
        (error as? ObjectStoreError)?.kind == .unavailable && attempts < Self.maxAttempts
      failure = "\(error)"
      pausedUntil = now + options.pause(afterFailures: isRepeated ? 1 : failures + 1)
      guard !isRepeated else { break }
      (step, failures, attempts) = (nil, failures + 1, 0)
      return error
    }
    return nil
  }
}
