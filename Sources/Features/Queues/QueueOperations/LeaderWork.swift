import ClusterProtocol
import CommitLog
import GroupOperations
import Jobs
import LogOperations
import QueueCoordinator
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Protobuf

/// One request of a queue's worker on the leader: submits its results, waits for its next jobs, and reads them.
struct LeaderWork {
  /// How long a job waits whose record cannot be read.
  private static let unreadablePauseMs: UInt32 = 5_000
  private static let lackOfRoom: String =
    "the disks are full, so new jobs wait until retries end, dead jobs are discarded, or the id window passes"

  let queue: QueueHandle
  let caller: Requester
  /// Without its results.
  let request: WorkerRequest

  /// Returns the encoded response.
  /// - Parameter call: from `OpenWorkCalls`.
  func run(_ encoded: [UInt8], call: UInt64) async throws(OperationError) -> [UInt8] {
    var results: JobResults = try JobResults(encoded, queue.core.validator)
    let grant: QueueGrant = try await submit(&results, call: call)
    return try await response(to: grant, remarks: results.remarks)
  }

  /// Reads the jobs.
  func response(to given: QueueGrant, remarks: [String]) async throws(OperationError) -> [UInt8] {
    var grant: QueueGrant = given
    guard let last = grant.lastOffset else { return encoded(grant, jobs: [], remarks: remarks) }
    let found: Result<[UInt8]?, JobReader.Failure> = await queue.core.queueFeature.jobReaders.read(
      queue.id, on: queue.core, upTo: last, for: caller.subject
    ) { (reader, log) throws(JobReader.Failure) in
      try Self.jobsField(given.jobs, of: log, reader)
    }
    switch found {
    case .success(let jobs): return encoded(grant, jobs: jobs ?? [], remarks: remarks)
    case .failure(let failure):
      let why: String = "the job cannot be read: " + queue.core.failure(of: failure.error).message
      grant.receipt = try await leave(at: grant.receipt, puttingOff: failure.offset, why).receipt
      return encoded(grant, jobs: [], remarks: remarks + ["at offset \(failure.offset), \(why)"])
    }
  }

  /// Nil unless the jobs are in memory.
  func responseFromMemory(to grant: QueueGrant) -> [UInt8]? {
    guard let last = grant.lastOffset else { return encoded(grant, jobs: [], remarks: []) }
    guard let log = queue.core.runner.log(id: queue.id), last < log.offsets.upperBound else {
      return nil
    }
    let jobs: [UInt8]? = try? queue.core.queueFeature.jobReaders.readFromMemory(on: queue.core) {
      reader throws(JobReader.Failure) in try Self.jobsField(grant.jobs, of: log, reader)
    }.get()
    guard let jobs else { return nil }
    return encoded(grant, jobs: jobs, remarks: [])
  }

  private func encoded(_ grant: QueueGrant, jobs: consuming [UInt8], remarks earlier: [String])
    -> [UInt8]
  {
    var remarks: [String] = earlier + grant.died.map { "the job at offset \($0) is dead" }
    if grant.unanswered > 0, request.purpose == .next {
      remarks.append("jobs without a result are not handled, and come again")
    }
    if jobs.isEmpty, request.purpose == .next, (try? queue.log())?.settings.queue?.isPaused == true
    {
      remarks.append("the queue is paused")
    } else if grant.lacksRoom {
      remarks.append(Self.lackOfRoom)
    }
    var writer = WireWriter(capacity: 64)
    QueueReceipt(instance: request.instance, number: grant.receipt).write(to: &writer, as: 1)
    if !grant.notAccepted.isEmpty || !remarks.isEmpty || grant.hasLeaseEnded {
      var rest = WorkQueueResponse()
      (rest.notAccepted, rest.notes, rest.leaseEnded) = (
        grant.notAccepted, remarks, grant.hasLeaseEnded
      )
      rest.write(to: &writer)
    }
    writer.withUnsafeBytes { jobs += $0 }
    return jobs
  }

  private func submit(_ results: inout JobResults, call: UInt64) async throws(OperationError)
    -> QueueGrant
  {
    try failDenied(&results)
    var next: WorkerRequest = request
    next.call = call
    let check = OutputCheck(on: queue.core, for: caller.subject)
    while true {
      try await results.checkIDs(with: check)
      next.outputs = results.outputs
      next.results = results.verdicts
      // The worker is to log the refusal of an output at once.
      if !results.remarks.isEmpty { next.waitMs = 0 }
      let outcome: CommandOutcome = await withTaskCancellationHandler {
        await queue.request(.work(next))
      } onCancel: { [runner = queue.core.runner, id = queue.id] in
        Task { await runner.request(.queue(QueueRequest(id, .withdraw(call: call))), by: nil) }
      }
      do throws(OperationError) {
        guard case .work(let grant) = try queue.result(of: outcome, of: .work(next)) else {
          throw .notReady
        }
        return grant
      } catch {
        guard case .outputs(let refused)? = outcome.answer(as: JobRefusal.self) else { throw error }
        var causes: [UInt64: String] = [:]
        var isOutdated: Bool = false
        for job in refused where job.fullQueue == nil {
          if job.failure.asksForSearch {
            if !isOutdated { try await check.prepareRepeat() }
            isOutdated = true
          } else {
            causes[job.offset] = OperationError(job.failure).message
          }
        }
        guard results.fail(byOutputs: causes) || isOutdated else { throw error }
      }
    }
  }

  /// Makes the jobs fail that have an output to a log which the worker may not write.
  private func failDenied(_ results: inout JobResults) throws(OperationError) {
    var causes: [UInt64: String] = [:]
    for (log, jobs) in results.logs where !caller.permits("produce", log) {
      for job in jobs {
        causes[job] = "\"\(caller.subject)\" may not produce to the log \"\(log)\""
      }
    }
    guard !causes.isEmpty else { return }
    // An expired token denies everything, and its worker repeats the request with a new one.
    try queue.rights?.check()
    results.fail(byOutputs: causes)
  }

  /// Gives back all jobs, because the one at `offset` cannot be read.
  private func leave(at number: UInt64, puttingOff offset: UInt64, _ why: String)
    async throws(OperationError) -> QueueGrant
  {
    let delay: JobVerdict.Kind = .retryAfter(
      milliseconds: Self.unreadablePauseMs, ParsedCommit.shortened(why))
    var last: WorkerRequest = request
    (last.receipt, last.purpose, last.results) = (number, .leave, [JobVerdict(offset, delay)])
    last.unreadableJob = offset
    guard case .work(let grant) = try await queue.submit(.work(last)) else { throw .notReady }
    return grant
  }

  /// The field `jobs` of the response, with the records as they are stored. Leaves out those that are cancelled.
  private static func jobsField(_ jobs: [TakenJob], of log: NamedLog, _ reader: JobReader)
    throws(JobReader.Failure) -> [UInt8]
  {
    var writer = WireWriter(capacity: jobs.reduce(0) { $0 + Int($1.place.bytes) + 32 })
    var start: Int = 0
    while start < jobs.count {
      let first: UInt64 = jobs[start].place.offset
      var count: Int = 1
      while start + count < jobs.count, jobs[start + count].place.offset == first + UInt64(count) {
        count += 1
      }
      try reader.read(first..<first + UInt64(count), of: log) { record, _ in
        writer.nested(2) {
          $0.bytes(1, record.content, always: true)
          $0.varint(2, UInt64(jobs[start + Int(record.offset - first)].attempts) + 1)
        }
      }
      start += count
    }
    return writer.withUnsafeBytes { written in
      var bytes: [UInt8] = []
      // The other fields follow.
      bytes.reserveCapacity(written.count + 32)
      bytes += written
      return bytes
    }
  }
}

extension QueueGrant {
  fileprivate var lastOffset: UInt64? { jobs.lazy.map(\.place.offset).max() }
}
