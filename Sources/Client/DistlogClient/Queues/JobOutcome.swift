internal import LogAPI

/// What a handler has said about one job so far.
struct JobOutcome: Sendable {
  /// The most that the results of one request may have. It leaves room for the largest single result.
  static let requestLimit: GroupOutputs.Size = .commit

  private(set) var outputs: [JobOutput] = []
  private(set) var failure: RecordFailure?
  var isDone: Bool = false
  /// Of the outputs, and at least their encoded size.
  private var bytes: Int = 0
  private var logs: Set<String> = []

  /// Whether the job has a result.
  var isSettled: Bool { isDone || failure != nil }

  /// What its result adds to a request, but for the logs, which results may share.
  private var size: GroupOutputs.Size {
    GroupOutputs.Size(
      records: outputs.count,
      bytes: bytes + (failure?.text.utf8.count ?? 0) + ProduceBatch.overheadBytes)
  }

  mutating func produce(_ record: Record, to log: String, partitioner: Partitioner?) {
    guard failure == nil else { return }
    guard !log.isEmpty else { return fail(RecordFailure(DistlogClient.emptyName)) }
    var output = JobOutput()
    output.log = LogName.inRequest(log, isKeyed: partitioner != nil, needsQueue: record.needsQueue)
    (output.record, output.partitioner) = (record.message, partitioner?.message ?? .unspecified)
    outputs.append(output)
    logs.insert(log)
    bytes += ProduceBatch.maxBytes(of: record) + output.log.utf8.count + 16
    let limit: GroupOutputs.Size = .record
    guard !GroupOutputs.Size(records: outputs.count, logs: logs.count, bytes: bytes).fits(in: limit)
    else { return }
    fail(
      RecordFailure(
        "the outputs of one job exceed \(limit.records) records, \(limit.logs) logs or \(limit.bytes) bytes"
      ))
  }

  /// The first failure counts.
  mutating func fail(_ cause: RecordFailure) {
    if failure == nil { (failure, outputs, bytes, logs) = (cause, [], 0, []) }
  }

  /// The results that fit in one request, and how many jobs the worker should take next.
  static func results(of outcomes: [(offset: UInt64, outcome: JobOutcome)])
    -> (results: [JobResult], nextCount: Int)
  {
    var (results, logs): ([JobResult], Set<String>) = ([], [])
    var used = GroupOutputs.Size()
    for (offset, outcome) in outcomes {
      var next: GroupOutputs.Size = used + outcome.size
      next.logs = logs.count + outcome.logs.count { !logs.contains($0) }
      guard next.fits(in: requestLimit) else { continue }
      used = next
      logs.formUnion(outcome.logs)
      var result = JobResult()
      (result.offset, result.outputs) = (offset, outcome.outputs)
      outcome.failure?.write(to: &result)
      results.append(result)
    }
    guard results.count == outcomes.count else { return (results, results.count) }
    let growth: Int = [
      requestLimit.records / max(1, used.records), requestLimit.bytes / max(1, used.bytes),
    ].reduce(QueuePool.maxJobs, min)
    return (results, max(1, results.count) * growth)
  }
}
