import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Maintenance

/// Finds the log of a request.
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

    /// Whether only a request's own conditions can fail. Further requests without any then bypass the checks.
    var takesAnyRecords: Bool {
      refusal == nil && !isMissing && maxJobs == 0 && !holdsJSON && !isIndexed
    }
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
    let checksIDs: Bool = request.check != nil || request.outputVerdict != nil
    // A compacted log refuses ids later, with a better reason.
    if found.isIndexed, checksIDs || found.compacts, !Self.hasDelays(request.records) {
      return found
    }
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
    return unexpired(name).map(Target.init)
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

  func nextOffset(of id: UInt64) -> UInt64 {
    id == 0
      ? tail.nextOffset : id == partLog ? batch.nextOffsetInPart : log(id)?.parts.endOffset ?? 0
  }
}

extension EntryBuilder.Target {
  init(_ log: NamedLog) {
    let settings: LogSettings = log.settings
    self.init(
      log: log.id, refusal: settings.appendRefusal(log.name),
      maxJobs: settings.queue?.effective.maxJobs ?? 0, holdsJSON: log.holdsJSON,
      isIndexed: log.isIndexed, compacts: log.isIndexed && log.compacts)
  }
}
