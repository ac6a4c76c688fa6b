import ClusterProtocol
import Jobs
import LogState

/// A job is a suspect if its process has died while it ran. A process is all workers of one name, in any queue.
///
/// A suspect that has used two attempts runs beside no other suspect, so a job that kills each process takes no other with it.
extension QueueEdit {
  /// What a note says about the job's last worker.
  enum Mark { case none, runsAlone, suspect }

  /// Until then suspects run side by side, so that a single crash slows nothing down.
  private static let attemptsBeforeIsolation: UInt32 = 2

  /// Ends the attempt of a job whose worker has died or hangs. Returns whether the job is dead.
  mutating func blame(
    _ job: TakenJob, of worker: QueueWorker, _ error: String, hasDied: Bool,
    _ write: inout QueueWrite
  ) -> Bool {
    let mark: Mark = hasDied ? .suspect : .runsAlone
    // Its other attempts have failed in other ways, so it has not run apart from the suspects yet.
    let isSpared: Bool =
      mark == .suspect && !worker.holdsSuspect && Self.isIsolated(job)
      && job.attempts + 1 >= queue.settings.maxAttempts && write.sharedNames.contains(worker.name)
    // Any job of a batch may be the cause.
    if worker.jobCount == 1, !isSpared { return fail(job, error, mark: mark) }
    putBack(job, error, mark: mark)
    return false
  }

  /// Takes the suspect that has been due longest, if a waiting worker may run it. The later ones wait, so that none starves.
  func takeSuspect(_ write: QueueWrite) -> (job: TakenJob, waiter: WaitingWorkers.Waiter)? {
    let index: QueueIndex = queue.index
    index.suspects = index.suspects.drop { isGone($0) || index.retries[$0] == nil }
    guard let offset = index.suspects.first, let retry = index.retries[offset] else { return nil }
    let rivals: [QueueWorker] = write.queues.values.flatMap(\.leases.withSuspects.values).filter {
      Self.isIsolated(retry.job) || $0.held.contains(where: Self.isIsolated)
    }
    guard let waiter = queue.waiters.removeFirst(except: Set(rivals.map(\.name))) else {
      return nil
    }
    index.suspects.removeFirst()
    index.retries[offset] = nil
    return (retry.job, waiter)
  }

  private static func isIsolated(_ job: TakenJob) -> Bool {
    job.attempts >= attemptsBeforeIsolation
  }
}

extension QueueWorker {
  /// For its jobs, if they come again without having run to their end.
  var keptMark: QueueEdit.Mark { holdsSuspect ? .suspect : .none }
}
