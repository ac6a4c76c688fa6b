package import ClusterProtocol
package import CommitLog
import Jobs
import LogState

/// The entries of groups and queues, which hold changes of their state together with outputs.
extension EntryBuilder {
  /// Index of the next entry, or of the open one.
  package var nextIndex: UInt64 { tail.nextIndex }

  /// Id and end offset of a log; nil if it does not exist.
  package func find(_ name: String) -> (id: UInt64, end: UInt64)? {
    (name == GroupSource.defaultLog ? 0 : logs[name]?.id).map { ($0, nextOffset(of: $0)) }
  }

  /// A log's id and end offset, and why it takes no records; nil if it does not exist. `name` is nil for the default log.
  package mutating func existingLog(_ name: String?) -> (
    id: UInt64, end: UInt64, refusal: LogRefusal?
  )? {
    targetAndEnd(name).map { ($0.target.log, $0.end, $0.target.refusal) }
  }

  /// Whether a log is a queue that would refuse this dead letter.
  package mutating func refusesJob(_ letter: Record, in name: String) -> Bool {
    guard let target = targetAndEnd(name)?.target, target.maxJobs > 0 else { return false }
    var isFlawed: Bool = false
    letter.withFields { isFlawed = JobHeaders($0.headers).flaw != nil }
    return isFlawed || limit(reachedBy: 1, in: target) != nil
  }

  /// Why a queue refuses so many more jobs; nil if it takes them.
  package mutating func refusal(ofJobs count: UInt64, in name: String) -> LogFailure? {
    let target: Target = target(name, for: "")
    return (target.refusal ?? limit(reachedBy: count, in: target).map { .queue(name, $0) })
      .map(LogFailure.log)
  }

  package func refusalOfNewLog(by subject: String) -> LogRefusal? {
    limits.refusal(ofLogs: 1, in: logs, by: subject)
  }

  /// The log must be missing, and `refusalOfNewLog` nil.
  package mutating func createLog(_ name: String, by subject: String) {
    _ = create(name, by: subject)
  }

  /// Appends changes of groups and the records of these requests as one entry, or returns why it appends neither.
  package mutating func place(
    _ groups: [GroupChange], with requests: [AppendBatch.AtomicRequest], by subject: String
  ) -> LogFailure? {
    var changes = LogChanges()
    changes.groups = groups
    guard !requests.isEmpty else {
      append(changes, as: .groups)
      return nil
    }
    var targets = requests.map { target(of: $0, for: subject) }
    if let failures = prepare(&targets, for: requests, on: .groupWorker, by: subject) {
      return failures.first
    }
    let kept: [(log: UInt64, records: BatchRecords)] = runs(of: requests)
    if kept.isEmpty { append(changes, as: .groups) } else { append(kept, with: changes) }
    return nil
  }

  /// Why the outputs of a job are refused. If they are not, creates their missing logs.
  /// - Parameter unlimited: the ids of the queues that take them beyond their limits.
  package mutating func refusal(
    ofOutputs requests: [AppendBatch.AtomicRequest], by subject: String, unlimited: Set<UInt64>
  ) -> LogFailure? {
    var targets: [Target] = requests.map { target(of: $0, for: subject) }
    return prepare(&targets, for: requests, on: .queueWorker(unlimited: unlimited), by: subject)?
      .first
  }

  /// Appends a change of a queue, its notes and outputs as one entry.
  /// - Parameter outputs: have passed this builder's `refusal(ofOutputs:by:unlimited:)`.
  package mutating func append(
    _ change: QueueChange, outputs: [AppendBatch.AtomicRequest], notes: BatchRecords?
  ) {
    var changes = LogChanges()
    changes.queues = [change]
    var all: [(log: UInt64, records: BatchRecords)] = runs(of: outputs)
    // The sort is stable. Neighbors in the same log share a part.
    all.sort { $0.log < $1.log }
    if let notes { all.append((LogTable.notesID(of: change.queue), notes)) }
    all.removeAll { $0.records.count == 0 }
    if all.isEmpty { append(changes, as: .groups) } else { append(all, with: changes) }
  }

  /// The records to store of outputs whose logs exist.
  private mutating func runs(of outputs: [AppendBatch.AtomicRequest]) -> [(
    log: UInt64, records: BatchRecords
  )] {
    var all: [(log: UInt64, records: BatchRecords)] = []
    for output in outputs.withoutRepeats {
      all += runs(of: output, in: target(output.log, for: "").log)
    }
    return all
  }
}

/// The entries of erasures.
extension EntryBuilder {
  /// Appends these records as one entry, whatever the settings of their logs. Returns its parts.
  /// - Parameter ids: those of the requests' logs, which exist and differ.
  package mutating func append(tombstones requests: [AppendBatch.AtomicRequest], to ids: [UInt64])
    -> [PartHeader]
  {
    guard !requests.isEmpty else { return [] }
    append(zip(ids, requests).map { (log: $0, records: $1.records) }, with: LogChanges())
    return entries.last?.parts ?? []
  }

  /// - Parameter removals: each with the terms of its records, which guards need.
  package mutating func append(
    _ change: ErasureChange, removing removals: [(change: LogChange, terms: ErasedTerms)]
  ) {
    for (removal, terms) in removals {
      guard let log = logs[id: removal.log] else { continue }
      recentTerms.removals.add(
        terms, of: log, end: nextOffset(of: log.id), entry: nextIndex, in: term)
    }
    var changes: LogChanges = LogChanges(removals.map(\.change))
    changes.erasure = change
    append(changes)
  }
}
