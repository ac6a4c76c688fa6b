package import DistlogClient
internal import JSON
internal import Synchronization

/// One run of `queue work`: passes each job to a command or a route. Cancelling its task ends it cleanly.
@MainActor
package final class QueueRun {
  private let worker: QueueWorker
  private let notes: Notes
  private nonisolated let summary: Mutex<Summary> = Mutex(Summary())
  /// What has made this program stop the worker.
  private var failure: (any Error)?

  package init(_ worker: QueueWorker, notes: Notes) { (self.worker, self.notes) = (worker, notes) }

  /// A job counts as handled when its command exits with 0.
  ///
  /// - Parameter batchSize: if set, a command gets up to so many jobs, as `writer` writes them.
  package func execute(_ text: String, concurrency: Int, batchSize: Int?, with writer: RecordWriter)
    async throws
  {
    let command = RecordCommand(text, concurrency: concurrency, notes: notes) { [self] fault in
      failure = failure ?? fault
      worker.stop()
    }
    try await run(maxJobs: batchSize ?? 1, concurrency: concurrency) { jobs in
      guard batchSize != nil else { return try await command.run(for: jobs[0]) }
      var input = OutputBuffer()
      for job in jobs {
        try job.record.withView { try writer.write($0, of: job.log, to: &input) }
      }
      try await command.run(for: jobs, input: input.withUnsafeBytes { Array($0) })
    }
  }

  /// The worker must have the route's gate.
  package func post(to route: JobRoute, concurrency: Int) async throws {
    ShellProcess.reserveDescriptors(forCommands: concurrency)
    try await run(maxJobs: 1, concurrency: concurrency) { try await route.handle($0[0]) }
  }

  private func run(
    maxJobs: Int, concurrency: Int,
    _ handler: @escaping @Sendable ([QueueWork]) async throws -> Void
  ) async throws {
    let began: ContinuousClock.Instant = .now
    // A job that is not given back uses an attempt when its lease ends.
    Interrupt.shared.handleSecond { [worker] in worker.stop(timeout: .zero) }
    do {
      try await worker.runBatches(maxJobs: maxJobs, concurrency: concurrency) { [self] jobs in
        try await handler(jobs)
        count(jobs)
      }
    } catch {
      if !Task.isCancelled || error.code != "CANCELLED" { failure = error }
    }
    var summary: Summary = summary.withLock { $0 }
    summary.elapsed = .now - began
    if failure == nil || summary.records > 0 { notes.summary(summary) }
    if let failure { throw failure }
  }

  private nonisolated func count(_ jobs: [QueueWork]) {
    summary.withLock { summary in
      summary.records += UInt64(jobs.count)
      for job in jobs { summary.bytes += UInt64(job.record.value.count) }
    }
  }
}
