internal import LogAPI

/// One call of a queue's handler without a server, for the handler's tests.
///
/// ```swift
/// let test = await JobTest(Record("17").asJob(id: "welcome-17"), handler: sendEmail)
/// #expect(test.outcome == .handled)
/// #expect(test.outputs.map(\.log) == ["audit"])
/// ```
public struct JobTest: Sendable {
  /// What a worker would report about the job.
  public enum Outcome: Sendable, Equatable {
    /// The job ends, and its outputs are stored.
    case handled
    /// The attempt has failed with this error.
    case failed(String)
    /// The job is put off for this long.
    case retryAfter(Duration)
    /// The job is dead at once, with this error.
    case rejected(String)
  }

  /// What a worker would report about the job.
  public let outcome: Outcome
  /// The records that a worker would store, in order. Only a handled job has any.
  public let outputs: [(log: String, record: Record)]

  /// Calls `handler` with `job`, as a worker of `queue` does.
  public init(
    _ job: Record, queue: String = "test", attempt: Int = 1,
    handler: @escaping @Sendable (QueueWork) async throws -> Void
  ) async {
    let lease = JobLease([(job, attempt)], of: queue, addsTraceHeaders: false) { _, _ in }
    await lease.run { try await handler($0[0]) }
    let result: JobOutcome? = await lease.outcomes().first?.outcome
    outputs = (result?.outputs ?? []).map { output in
      let suffix: String? = [LogName.queueSuffix, KeyPartitioner.nameSuffix].first(
        where: output.log.hasSuffix)
      return (String(output.log.dropLast(suffix?.count ?? 0)), Record(output.record ?? .init()))
    }
    let failure: RecordFailure? = result.map(\.failure) ?? RecordFailure(CancellationError())
    outcome = failure.map(Self.outcome) ?? .handled
  }

  private static func outcome(of failure: RecordFailure) -> Outcome {
    switch failure.retry {
    case .afterBackOff: .failed(failure.text)
    case .after(let milliseconds): .retryAfter(.milliseconds(milliseconds))
    case .never: .rejected(failure.text)
    }
  }
}
