import ClusterProtocol
import CommitLog
import JSON
import Jobs
import LogState

/// Decides whether logs take records.
extension EntryBuilder {
  typealias Request = AppendBatch.AtomicRequest

  /// Why requests that are stored together are refused, for each of them; nil if they are not.
  ///
  /// This is the one list of checks. The first check that any request fails decides. Before it, each way looks for a repeat by
  /// its own kind of sequence numbers, because a write that is stored already must not be refused for what has happened since.
  @inline(__always)
  mutating func failures(
    of requests: some Collection<Request>, in targets: some Collection<Target>, on way: AppendWay,
    by subject: String
  ) -> [LogFailure]? {
    func all(_ failure: LogFailure) -> [LogFailure] {
      Array(repeating: failure, count: requests.count)
    }
    if !way.skips(.log) {
      for target in targets { if let refusal = target.refusal { return all(.log(refusal)) } }
    }
    if !way.skips(.terms),
      zip(requests, targets).contains(where: { $1.isIndexed || $0.condition?.check != nil }),
      let failures = judge(Array(requests), in: Array(targets))
    {
      return failures
    }
    if !way.skips(.outputIDs) {
      for (request, target) in zip(requests, targets) where !request.hasDeadLetters {
        if let refusal = refusal(ofOutputs: request, in: target) { return all(.guarded(refusal)) }
      }
    }
    if !way.skips(.partition) {
      for (request, target) in zip(requests, targets) where request.needsOnePartition {
        if let failure = refusal(ofPlainName: target.log) { return all(failure) }
      }
    }
    if !way.skips(.expectedOffset) {
      for (request, target) in zip(requests, targets) {
        guard let expected = request.condition?.expectedOffset else { continue }
        if let failure = refusal(ofOffset: expected, in: target, named: request.log, on: way) {
          return all(failure)
        }
      }
    }
    if !way.skips(.jobs) {
      for (request, target) in zip(requests, targets) where target.maxJobs > 0 {
        if let failure = refusal(ofJobs: request.records, in: target, on: way) {
          return all(failure)
        }
      }
    }
    if !way.skips(.values) {
      for (request, target) in zip(requests, targets)
      where target.holdsJSON && !request.hasDeadLetters {
        if let failure = refusal(ofValues: request.records, in: target) { return all(failure) }
      }
    }
    if !way.skips(.newLogs), targets.contains(where: { $0.isMissing }) {
      let names: Set<String> = Set(
        zip(requests, targets).compactMap { $1.isMissing ? $0.log : nil })
      if let refusal = limits.refusal(ofLogs: names.count, in: logs, by: subject) {
        return all(.log(refusal))
      }
    }
    return nil
  }

  /// The same for one request.
  @inline(__always)
  mutating func failure(
    of request: Request, in target: Target, on way: AppendWay, by subject: String
  ) -> LogFailure? {
    failures(of: CollectionOfOne(request), in: CollectionOfOne(target), on: way, by: subject)?.first
  }

  /// Checks requests that are stored together. If none is refused, creates their missing logs.
  mutating func prepare(
    _ targets: inout [Target], for requests: [Request], on way: AppendWay, by subject: String
  ) -> [LogFailure]? {
    if let failures = failures(of: requests, in: targets, on: way, by: subject) { return failures }
    for place in targets.indices where targets[place].isMissing {
      let name: String = requests[place].log ?? ""
      targets[place] = logs[name].map { Target(log: $0.id) } ?? create(name, by: subject)
    }
    return nil
  }

  /// The leader decides this: other servers may not know the partitions yet.
  @inline(__always)
  private mutating func refusal(ofPlainName id: UInt64) -> LogFailure? {
    let count: UInt32 = partitions(of: id)
    return count > 1 ? .log(.partitionNeeded(logs.name(of: id) ?? "", among: count)) : nil
  }

  /// The refusal names the log where a call can have several.
  private func refusal(
    ofOffset expected: UInt64, in target: Target, named name: String?, on way: AppendWay
  ) -> LogFailure? {
    guard case let next = nextOffset(of: target.log), next != expected else { return nil }
    return switch way {
    case .single, .stream, .kafka: .offsetMismatch(next: next)
    case .atomic, .groupWorker, .queueWorker:
      .offsetMismatch(next: next, log: name ?? GroupSource.defaultLog)
    }
  }

  private func refusal(ofJobs records: BatchRecords, in queue: Target, on way: AppendWay)
    -> LogFailure?
  {
    guard records.count > 0 else { return nil }
    func refused(_ why: QueueRefusal) -> LogFailure {
      .log(.queue(logs[id: queue.log]?.name ?? "", why))
    }
    guard records.batch == nil else { return refused(.unconverted) }
    var rest: BatchRecords = records
    while let job = rest.next() {
      guard let flaw = JobHeaders(job.headers).flaw else { continue }
      return refused(.badJob(records.count - rest.count - 1, flaw: flaw))
    }
    switch way {
    case .single, .atomic, .stream:
      return limit(reachedBy: UInt64(records.count), in: queue).map(refused)
    case .kafka(let pending):
      return limit(reachedBy: pending + UInt64(records.count), in: queue).map(refused)
    // A worker cannot split its outputs, so they may exceed a limit that is not reached yet.
    case .groupWorker: return limit(reachedBy: 1, in: queue).map(refused)
    case .queueWorker(let unlimited):
      if !unlimited.contains(queue.log), case .full(let most)? = limit(reachedBy: 1, in: queue) {
        return refused(.full(limit: most))
      }
      // Only workers free the cluster's places. But jobs that multiply must not exhaust the leader's memory.
      return logs.jobs < QueueSettings.maxJobsInCluster / 2 * 3 ? nil : refused(.clusterFull)
    }
  }

  /// An empty value is a tombstone, or a job without arguments.
  private func refusal(ofValues records: BatchRecords, in target: Target) -> LogFailure? {
    var rest: BatchRecords = records
    while let record = rest.next() {
      if record.value.isEmpty || JSONSyntax.isValid(record.value) { continue }
      let name: String = logs[id: target.log]?.name ?? ""
      return .log(.notJSON(name, place: records.count - rest.count - 1))
    }
    return nil
  }
}
