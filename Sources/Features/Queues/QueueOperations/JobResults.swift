import ClusterProtocol
import GroupOperations
import LogAPI
import LogOperations
import QueueCoordinator
import Replication
import LogState
import Protobuf

/// The results of a `WorkQueueRequest`, as the coordinator takes them. A job with an invalid output has failed.
struct JobResults {
  private(set) var verdicts: [JobVerdict] = []
  var outputs: GroupOutputs?
  /// The logs of the outputs, each with the offsets of the jobs that write to it.
  private(set) var logs: [String: [UInt64]] = [:]
  /// Sentences for the worker.
  private(set) var remarks: [String] = []
  private let validator: RequestValidator
  private var outputCount: Int = 0

  init(_ request: [UInt8], _ validator: RequestValidator) throws(OperationError) {
    self = try request.withUnsafeBytes { bytes in
      Result { () throws(OperationError) in try JobResults(bytes, validator) }
    }.get()
  }

  private init(_ message: UnsafeRawBufferPointer, _ validator: RequestValidator)
    throws(OperationError)
  {
    self.validator = validator
    var (reader, isAscending) = (WireReader(message), true)
    while let result = try next(in: &reader) {
      isAscending = isAscending && verdicts.last.map { $0.offset < result.offset } != false
      verdicts.append(JobVerdict(result.offset, try kind(of: result)))
    }
    guard isAscending || Set(verdicts.lazy.map(\.offset)).count == verdicts.count else {
      throw .invalid("results", "two are for the same job")
    }
  }

  /// Makes the jobs fail whose outputs are refused. Returns false if none of them was handled.
  /// - Parameter causes: by the job's offset.
  @discardableResult mutating func fail(byOutputs causes: [UInt64: String]) -> Bool {
    var hasFailed: Bool = false
    for (place, verdict) in verdicts.enumerated() {
      guard let why = causes[verdict.offset], case .handled = verdict.kind else { continue }
      verdicts[place] = JobVerdict(verdict.offset, failure(of: verdict.offset, byOutput: why))
      hasFailed = true
    }
    return hasFailed
  }

  /// Gives the outputs the verdicts on their ids. The jobs whose outputs conflict fail.
  mutating func checkIDs(with check: OutputCheck) async throws(OperationError) {
    while outputs != nil {
      // By the place of a request: the offset of its job.
      var jobs: [Int: UInt64] = [:]
      for verdict in verdicts {
        guard case .handled(let places) = verdict.kind else { continue }
        for place in places { jobs[place] = verdict.offset }
      }
      var causes: [UInt64: String] = [:]
      for conflict in try await check.search(&outputs, numbers: jobs.keys.sorted()) {
        if let job = jobs[conflict.request] { causes[job] = OperationError(conflict).message }
      }
      guard fail(byOutputs: causes) else { return }
    }
  }

  private mutating func failure(of offset: UInt64, byOutput why: String) -> JobVerdict.Kind {
    let error: String = WorkResult.Failure.invalidOutput(why).text
    remarks.append("the job at offset \(offset) has failed, by an \(error)")
    return .failed(error)
  }

  private mutating func kind(of result: JobResult) throws(OperationError) -> JobVerdict.Kind {
    guard result.neverRetry || result.retryAfterMs > 0 || !result.error.isEmpty else {
      guard !result.outputs.isEmpty else { return .handled(outputs: 0..<0) }
      do { return .handled(outputs: try add(result.outputs, of: result.offset)) } catch {
        return failure(of: result.offset, byOutput: error.message)
      }
    }
    let field: String = "results[\(verdicts.count)]"
    guard result.outputs.isEmpty else { throw .invalid(field, "a failure can have no outputs") }
    guard result.retryAfterMs > 0 else {
      let error: String = WorkResult.Failure.error(result.error).text
      return result.neverRetry
        ? .rejected(error) : result.crashed ? .crashed(error) : .failed(error)
    }
    guard !result.neverRetry, result.retryAfterMs <= GroupSlotState.maxRetryAfterMs else {
      throw .invalid("\(field).retry_after_ms", "must be at most 7 days, without `never_retry`")
    }
    let failure: WorkResult.Failure = .retryAfter(milliseconds: result.retryAfterMs, result.error)
    return .retryAfter(milliseconds: result.retryAfterMs, failure.text)
  }

  /// Returns the places of the requests in `outputs`.
  private mutating func add(_ given: [JobOutput], of offset: UInt64) throws(OperationError)
    -> Range<Int>
  {
    var joined = WorkOutputs(validator)
    let verdict: WorkOutputs.Verdict = joined.add(
      given.map { .init(log: $0.log, partitioner: $0.partitioner, $0.record ?? Record()) })
    if case .invalid(let why) = verdict { throw OperationError(.invalidArgument, why) }
    let all: GroupOutputs = outputs ?? GroupOutputs()
    outputs = all
    let first: Int = all.batch.requests.count
    var appends = ParsedAppends(into: all, validator)
    for append in joined.appends {
      try append.withUnsafeBytes { bytes in
        Result { () throws(OperationError) in try appends.add(bytes) }
      }.get()
    }
    for log in appends.logs { logs[log, default: []].append(offset) }
    return first..<all.batch.requests.count
  }

  private mutating func next(in request: inout WireReader) throws(OperationError) -> JobResult? {
    var result = JobResult()
    do throws(ProtobufError) {
      while true {
        guard let tag = try request.next() else { return nil }
        if case .length(5) = tag { break }
        try request.skip(tag)
      }
      var reader = WireReader(try request.content())
      while outputCount <= WorkRequest.maxOutputs, let tag = try reader.next() {
        switch tag {
        case .varint(1): result.offset = try reader.varint()
        case .length(2):
          try reader.message(appendingTo: &result.outputs)
          outputCount += 1
        case .length(3): result.error = try reader.string(field: 3)
        case .varint(4): result.retryAfterMs = try reader.uint32()
        case .varint(5): result.neverRetry = try reader.bool()
        case .varint(6): result.crashed = try reader.bool()
        default: try reader.skip(tag)
        }
      }
    } catch {
      throw .undecodable(WorkQueueRequest.descriptorName, error)
    }
    guard outputCount <= WorkRequest.maxOutputs else {
      throw .invalid(
        "results",
        "more than \(WorkRequest.maxOutputs) outputs: send fewer results, and lower `max`")
    }
    return result
  }
}
