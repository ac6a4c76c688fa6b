import ClusterProtocol
import CommitLog
import JSON
import Jobs
import LogState
import Maintenance

/// Finds the log of a request, and checks that it takes the records.
extension EntryBuilder {
  /// A log and its end offset; nil if it does not exist. `name` is nil for the default log.
  mutating func targetAndEnd(_ name: String?) -> (target: Target, end: UInt64)? {
    guard let name else { return (Target(log: 0, refusal: defaultRefusal), tail.nextOffset) }
    return existingTarget(name).map { ($0, nextOffset(of: $0.log)) }
  }

  /// The log that a request is for.
  struct Target {
    /// 0 for the default log. For a log that does not exist, an id that no request has had.
    var log: UInt64
    var refusal: LogRefusal?
    /// Whether the log has to be created first.
    var isMissing = false
    /// The limit of unfinished jobs; 0 unless the log is a queue.
    var maxJobs: UInt64 = 0
    var holdsJSON: Bool = false
    var isIndexed: Bool = false
    /// Set only together with `isIndexed`.
    var compacts: Bool = false
  }

  /// Who writes to a queue.
  enum Writer: Equatable {
    case producer
    /// A worker cannot split its outputs, so they may exceed a limit that is not reached yet.
    case groupWorker
    /// With the ids of the queues that can shrink only if this worker goes on. Their limits do not apply.
    case queueWorker(unlimited: Set<UInt64>)
  }

  mutating func target(_ name: String?, for subject: String) -> Target {
    guard let name else { return Target(log: 0, refusal: defaultRefusal) }
    if let found = existingTarget(name) { return found }
    let refusal: LogRefusal? =
      !mayCreate(subject, name) ? .notFound(name) : limits.refusal(ofLogs: 1, in: logs, by: subject)
    return Target(log: logs.lastID + 1, refusal: refusal, isMissing: true)
  }

  /// The same for a request that may need a queue. If it needs that only for ids, an index that checks them will do.
  mutating func target(of request: AppendBatch.AtomicRequest, for subject: String) -> Target {
    var found: Target = target(request.log, for: subject)
    guard request.condition?.needsQueue == true, found.maxJobs == 0 else { return found }
    if found.isIndexed, request.check != nil, !Self.hasDelays(request.records) { return found }
    let name: String = request.log ?? GroupSource.defaultLog
    found.refusal = .queue(name, found.isMissing ? .missing : .notAQueue)
    return found
  }

  private static func hasDelays(_ records: BatchRecords) -> Bool {
    var rest: BatchRecords = records
    while let record = rest.next() {
      if case let job = JobHeaders(record.headers), job.delay ?? job.at != nil { return true }
    }
    return false
  }

  @inline(__always)
  private mutating func existingTarget(_ name: String) -> Target? {
    if let id = logs.id(ifWritable: name) { return Target(log: id) }
    guard let log = unexpired(name) else { return nil }
    let settings: LogSettings = log.settings
    return Target(
      log: log.id, refusal: settings.appendRefusal(name),
      maxJobs: settings.queue?.effective.maxJobs ?? 0, holdsJSON: log.holdsJSON,
      isIndexed: log.isIndexed, compacts: log.isIndexed && log.compacts)
  }

  /// Why a log of JSON refuses these records; nil if it does not, or if the log has another type. An empty value is a tombstone,
  /// or a job without arguments. Kafka's producers and dead letters are not checked: neither knows of content types.
  func refusal(ofValues records: BatchRecords, in target: Target) -> LogFailure? {
    guard target.holdsJSON else { return nil }
    var rest: BatchRecords = records
    while let record = rest.next() {
      if record.value.isEmpty || JSONSyntax.isValid(record.value) { continue }
      let name: String = logs[id: target.log]?.name ?? ""
      return .log(.notJSON(name, place: records.count - rest.count - 1))
    }
    return nil
  }

  /// Why a queue refuses these jobs; nil if it does not, or if the log is not a queue.
  /// - Parameter pending: number of jobs that are accepted, but not appended yet.
  func refusal(
    ofJobs records: BatchRecords, in target: Target, from writer: Writer = .producer,
    pending: UInt64 = 0
  ) -> LogFailure? {
    guard target.maxJobs > 0, records.count > 0 else { return nil }
    func refused(_ why: QueueRefusal) -> LogFailure {
      .log(.queue(logs[id: target.log]?.name ?? "", why))
    }
    guard records.batch == nil else { return refused(.unconverted) }
    var rest: BatchRecords = records
    while let job = rest.next() {
      guard let flaw = JobHeaders(job.headers).flaw else { continue }
      return refused(.badJob(records.count - rest.count - 1, flaw: flaw))
    }
    switch writer {
    case .producer:
      return limit(reachedBy: pending + UInt64(records.count), in: target).map(refused)
    case .groupWorker: return limit(reachedBy: 1, in: target).map(refused)
    case .queueWorker(let unlimited):
      if !unlimited.contains(target.log), case .full(let most)? = limit(reachedBy: 1, in: target) {
        return refused(.full(limit: most))
      }
      // Only workers free the cluster's places. But jobs that multiply must not exhaust the leader's memory.
      return logs.jobs < QueueSettings.maxJobsInCluster / 2 * 3 ? nil : refused(.clusterFull)
    }
  }

  /// The limit that so many more jobs in a queue would exceed.
  func limit(reachedBy count: UInt64, in queue: Target) -> QueueRefusal? {
    var ended: UInt64 = 0
    _ = logs.visit(queue.log) { ended = $0.pointee.removed.count }
    guard nextOffset(of: queue.log) - ended + count <= queue.maxJobs else {
      return .full(limit: queue.maxJobs)
    }
    return logs.jobs + newJobs + count > QueueSettings.maxJobsInCluster ? .clusterFull : nil
  }

  /// Finds a log. One that has expired is deleted here: until the next retention run, it would take records only to lose them.
  mutating func unexpired(_ name: String) -> NamedLog? {
    guard let log = logs[name] else { return nil }
    guard log.hasExpired(at: clock) else { return log }
    var change = LogChange(of: log.id)
    change.deletes = true
    append(LogChanges([change]))
    lastTarget = nil
    return nil
  }

  private func log(_ id: UInt64) -> NamedLog? { changed.log(id, in: logs) }

  /// The number of partitions of a log's topic; 0 for a plain log. `mutating`, so that the builder is never copied for it.
  @inline(__always)
  mutating func partitions(of id: UInt64) -> UInt32 {
    if id == partLog { return changed.partitions }
    var count: UInt32 = 0
    _ = logs.visit(id) { count = $0.pointee.partitions }
    return count
  }

  /// Why a request with `needsOnePartition` is refused. The leader decides this: other servers may not know the partitions yet.
  @inline(__always)
  mutating func refusal(ofPlainName id: UInt64) -> LogFailure? {
    let count: UInt32 = partitions(of: id)
    return count > 1 ? .log(.partitionNeeded(logs.name(of: id) ?? "", among: count)) : nil
  }

  func failure(of target: Target, expecting expected: UInt64?) -> LogFailure? {
    if let refusal = target.refusal { return .log(refusal) }
    guard let expected else { return nil }
    let next = nextOffset(of: target.log)
    return expected == next ? nil : .offsetMismatch(next: next)
  }

  func nextOffset(of id: UInt64) -> UInt64 {
    id == 0
      ? tail.nextOffset : id == partLog ? batch.nextOffsetInPart : log(id)?.parts.endOffset ?? 0
  }

  /// Checks requests that are appended together. If none is refused, creates their missing logs.
  /// A group's requests include its dead letters, so `refusal(ofValuesIn:)` checks its outputs.
  mutating func prepare(
    _ targets: inout [Target], for requests: [AppendBatch.AtomicRequest], by subject: String,
    as writer: Writer = .producer
  ) -> LogFailure? {
    for (target, request) in zip(targets, requests) where request.needsOnePartition {
      if let failure = refusal(ofPlainName: target.log) { return failure }
    }
    var failures = zip(targets, requests).compactMap {
      failure(of: $0, expecting: $1.condition?.expectedOffset)?.naming($1.log)
        ?? refusal(ofJobs: $1.records, in: $0, from: writer)
        ?? (writer == .groupWorker ? nil : refusal(ofValues: $1.records, in: $0))
    }
    let missing = Set(zip(targets, requests).compactMap { $0.isMissing ? $1.log : nil })
    if let refusal = limits.refusal(ofLogs: missing.count, in: logs, by: subject) {
      failures.append(.log(refusal))
    }
    if let failure = failures.first { return failure }
    for place in targets.indices where targets[place].isMissing {
      let name = requests[place].log ?? ""
      targets[place] = logs[name].map { Target(log: $0.id) } ?? create(name, by: subject)
    }
    return nil
  }
}
