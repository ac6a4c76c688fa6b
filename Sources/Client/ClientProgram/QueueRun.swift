package import DistlogClient
internal import JSON

/// One run of `queue work`: passes each job to a command. Cancelling its task ends it cleanly.
@MainActor
package final class QueueRun {
  private let worker: QueueWorker
  private let notes: Notes
  private var summary = Summary()
  /// What has made this program stop the worker.
  private var failure: (any Error)?

  package init(_ worker: QueueWorker, notes: Notes) { (self.worker, self.notes) = (worker, notes) }

  /// A job counts as handled when its command exits with 0.
  ///
  /// - Parameter batchSize: if set, a command gets up to so many jobs, as `writer` writes them.
  package func execute(_ text: String, concurrency: Int, batchSize: Int?, with writer: RecordWriter)
    async throws
  {
    let began: ContinuousClock.Instant = .now
    let command = RecordCommand(text, concurrency: concurrency, notes: notes) { [self] fault in
      failure = failure ?? fault
      worker.stop()
    }
    do {
      try await worker.runBatches(maxJobs: batchSize ?? 1, concurrency: concurrency) {
        [self] jobs in
        if batchSize == nil {
          try await command.run(for: jobs[0])
        } else {
          var input = OutputBuffer()
          for job in jobs {
            try job.record.withView { try writer.write($0, of: job.log, to: &input) }
          }
          try await command.run(for: jobs, input: input.withUnsafeBytes { Array($0) })
        }
        await count(jobs)
      }
    } catch {
      if !Task.isCancelled || error.code != "CANCELLED" { failure = error }
    }
    summary.elapsed = .now - began
    if failure == nil || summary.records > 0 { notes.summary(summary) }
    if let failure { throw failure }
  }

  private func count(_ jobs: [QueueWork]) {
    summary.records += UInt64(jobs.count)
    for job in jobs { summary.bytes += UInt64(job.record.value.count) }
  }
}
