import CommitLog
import Synchronization

/// A retention run leaves out the logs for which it would have to read the bucket. A `BucketJob` repeats it for those.
extension ReplicaDisk {
  /// Runs the part of a run that concerns one log; nil if the log is left out.
  /// - Parameter log: its id; 0 for the default log.
  func visit<Value>(
    _ log: UInt64, in run: RetentionRun, _ body: () throws(CommitLogError) -> Value?
  )
    throws(CommitLogError) -> Value?
  {
    guard let deferred = run.deferred else {
      let found: Value?? = try withoutBucket(body)
      if case .some(let value) = found { return value }
      deferredLogs.insert(log)
      return nil
    }
    guard deferred.contains(log) else { return nil }
    do throws(CommitLogError) {
      return try body()
    } catch {
      // One unreadable object must not keep the other logs from their limits.
      guard error.isRemote else { throw error }
      return nil
    }
  }

  /// Ends a run on the thread that applies retention.
  func deferRest(of run: RetentionRun) {
    guard !deferredLogs.isEmpty else { return }
    var rest: RetentionRun = run
    rest.deferred = exchange(&deferredLogs, with: [])
    deferredRun.withLock { [rest] in $0 = rest }
  }

  /// Any thread may call this.
  func takeDeferredRun() -> RetentionRun? { deferredRun.withLock { $0.take() } }
}
