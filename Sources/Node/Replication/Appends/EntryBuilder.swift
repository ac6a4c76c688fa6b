import ClusterProtocol
import CommitLog
package import Jobs
package import LogState
import Maintenance
import Mutants
import Protobuf
import Raft

/// Builds log entries from the records in append requests, in the format in which they are stored and served.
///
/// An entry holds requests of up to 256 KiB in total, or one larger request. This saves headers and checksums, and a
/// single record is still fast to verify. The requests are all for the default log, or all for named logs. Only an atomic
/// append, which has an entry of its own, can be for both.
package struct EntryBuilder {
  static let maxBytes = 256 << 10

  /// What the next request must have to join the open entry.
  private struct Open: Equatable {
    var isNamed: Bool
    /// The next stamp of the producer whose requests the entry has. nil: only requests without a producer may join.
    var stamp: ProducerStamp?
    /// The log of that producer's requests.
    var log: UInt64
  }

  let batch: FrameBatch
  let term: UInt64
  let committed: UInt64
  private(set) var tail: LogTail
  private var open: Open?
  /// The log of the open part; nil if no part is open.
  private(set) var partLog: UInt64?
  /// The finished parts of the open entry.
  private var parts: [PartHeader] = []
  /// The change of a log with which the open entry begins; empty if there is none.
  private var control: [UInt8] = []
  private var producers: ChangedProducers
  /// The named logs, without the parts of this batch.
  private(set) var logs: LogTable
  /// The logs with parts in this batch. Kept apart, because a change of `logs` would copy their neighbors.
  private(set) var changed = ChangedLogs()
  /// Number of jobs in this batch.
  private(set) var newJobs: UInt64 = 0
  /// Why the default log takes no records; nil if it does.
  let defaultRefusal: LogRefusal?
  /// The last request's `log`, and the id of that log, which takes any records. Saves the search for the next request.
  var lastTarget: (place: Int32?, log: UInt64)?
  /// The same for an indexed log, whose records are checked.
  private var lastIndexed: (place: Int32?, target: Target)?
  /// The id of the current history.
  let history: UInt64
  let recentTerms: RecentTerms
  /// The append time of this batch's entries, in nanoseconds since 1970. Never earlier than that of previous entries.
  package let logTime: UInt64
  /// The cluster time, by which logs expire; 0 if it is unknown. `logTime` is later if a clock was wrong.
  package let clock: UInt64
  /// As `JobClock.latest`.
  private let latestClock: UInt64
  /// The finished entries.
  package private(set) var entries: [PendingEntry] = []
  /// Whether a client, given by its subject, creates a log by appending to it.
  package let mayCreate: @Sendable (_ subject: String, _ log: String) -> Bool
  let limits: SubjectLimits
  /// Finds an entry before this batch.
  private let earlierEntry: (_ index: UInt64) -> RepeatedEntries.Lookup

  /// Takes parts of the `ReplicatedState`, because passing the whole would copy it.
  /// `answered` is the last entry that is acknowledged ahead of this server's disk, if there is one.
  @inline(__always)
  init(
    _ batch: FrameBatch, after tail: LogTail, _ producers: ProducerTable, _ logs: LogTable,
    _ settings: LogSettings, term: UInt64, committed: UInt64, clock: UInt64,
    latestClock: UInt64? = nil, answered: UInt64? = nil, limits: SubjectLimits = SubjectLimits(),
    history: UInt64 = 0, recentTerms: RecentTerms = RecentTerms(),
    mayCreate: @escaping @Sendable (String, String) -> Bool = { _, _ in false },
    earlierEntry: @escaping (UInt64) -> RepeatedEntries.Lookup = { _ in .known(nil) }
  ) {
    defaultRefusal = settings.appendRefusal("default")
    require(batch.isEmpty, "EntryBuilder needs an empty frame batch, but got one with entries")
    self.batch = batch
    self.tail = tail
    self.producers = ChangedProducers(producers, committed: answered ?? committed)
    self.logs = logs
    (self.term, self.committed, self.clock) = (term, committed, clock)
    self.latestClock = latestClock ?? clock
    self.limits = limits
    (self.history, self.recentTerms) = (history, recentTerms)
    self.mayCreate = mayCreate
    self.earlierEntry = earlierEntry
    logTime = max(clock, tail.lastLogTime)
  }

  package var jobClock: JobClock { JobClock(earliest: clock, latest: latestClock) }
  /// The timestamp of this batch's jobs, unless their delays begin later.
  package var jobTime: UInt64 { clock == 0 ? logTime : clock }

  /// Appends the requests to the entries being built, or records why a request is rejected.
  mutating func place(_ batch: AppendBatch) {
    (lastTarget, lastIndexed) = (nil, nil)
    batch.placeEach { request, condition, subject, records in
      place(request, of: batch, condition, subject, records)
    } atomically: { requests, subject in
      place(requests, subject)
    }
  }

  @inline(__always)
  private mutating func place(
    _ request: AppendBatch.Request, of requests: AppendBatch, _ condition: AppendBatch.Condition?,
    _ subject: String, _ records: BatchRecords
  ) -> AppendBatch.Placement {
    if let stream = request.stream {
      return place(stream: stream, request, of: requests, condition, subject, records)
    }
    // The usual case: a plain request continues the open entry.
    if condition == nil, let lastTarget, lastTarget.place == request.log, let open,
      case nil = open.stamp, open.log == 0, open.isNamed == (lastTarget.log != 0),
      batch.openBodyBytes + request.bytes <= Self.maxBytes,
      !request.needsOnePartition || partitions(of: lastTarget.log) <= 1
    {
      let first: (firstOffset: UInt64, timestamp: UInt64) = append(records, to: lastTarget.log)
      return placement(first, in: lastTarget.log)
    }
    return validateAndPlace(request, of: requests, condition, subject, records)
  }

  @inline(never)
  private mutating func validateAndPlace(
    _ request: AppendBatch.Request, of requests: AppendBatch, _ condition: AppendBatch.Condition?,
    _ subject: String, _ records: BatchRecords
  ) -> AppendBatch.Placement {
    let whole: Request = Request(
      log: requests.log(of: request), condition: condition, records: records,
      needsOnePartition: request.needsOnePartition)
    if condition?.route != nil { return place([whole], subject)[0] }
    var target: Target
    if condition?.needsQueue == true {
      target = self.target(of: whole, for: subject)
    } else if let lastTarget, lastTarget.place == request.log {
      target = Target(log: lastTarget.log)
    } else if let lastIndexed, lastIndexed.place == request.log {
      target = lastIndexed.target
    } else {
      target = self.target(whole.log, for: subject)
      if target.isIndexed {
        lastIndexed = (request.log, target)
      } else if target.takesAnyRecords {
        lastTarget = (request.log, target.log)
      }
    }
    let stamp = condition?.producer
    if let stamp, let known = producers.validate(stamp, request.count, subject, log: target.log),
      !Mutant.repeatIsGuarded.isOn || condition?.check == nil
    {
      return known
    }
    if let failure = failure(of: whole, in: target, on: .single, by: subject) {
      return .refused(failure)
    }
    if target.isMissing { target = create(whole.log ?? "", by: subject) }
    let next = Open(isNamed: target.log != 0, stamp: stamp, log: stamp == nil ? 0 : target.log)
    if open != next || batch.openBodyBytes + request.bytes > Self.maxBytes { end() }
    if open == nil { begin(next) }
    let placed = append(records, to: target.log)
    if let stamp {
      producers.note(stamp, request.count, at: placed.firstOffset, in: nextIndex, log: target.log)
      open?.stamp?.sequence += UInt64(request.count)
    }
    return placement(placed, in: target.log)
  }

  /// Appends a request of the Durable Streams protocol. If it changes more than the log's end, it gets an entry of its own,
  /// which has both the change and the records.
  @inline(never)
  private mutating func place(
    stream: Int32, _ request: AppendBatch.Request, of requests: AppendBatch,
    _ condition: AppendBatch.Condition?, _ subject: String,
    _ records: BatchRecords
  ) -> AppendBatch.Placement {
    let (write, name) = (requests.streams[Int(stream)], requests.log(of: request) ?? "")
    let whole: Request = Request(
      log: name, condition: condition, records: records,
      needsOnePartition: request.needsOnePartition)
    if condition?.needsQueue == true, case let found = target(of: whole, for: subject),
      found.maxJobs == 0, let refusal = found.refusal
    {
      ensureEntry()
      return .refused(.log(refusal))
    }
    // A write that takes any content type creates its log as a plain append does.
    if write.contentType.isEmpty, write.producer?.sequence == 0,
      condition?.expectedOffset ?? 0 == 0,
      case let found = target(name, for: subject), found.isMissing, found.refusal == nil
    {
      createLog(name, by: subject)
    }
    let log: NamedLog? = unexpired(name)
    let offset = log.map { nextOffset(of: $0.id) } ?? 0
    let change: LogChange
    do throws(LogRefusal) {
      change = try limits.admitting(
        write.change(of: name, endingAt: offset, in: logs, hasRecords: records.count > 0), to: logs,
        by: subject)
    } catch {
      // Clients do not repeat a refused request.
      ensureEntry()
      return .refused(.log(error))
    }
    let found: Target = log.map(Target.init) ?? Target(log: change.log, isMissing: true)
    let way: AppendWay = .stream(hasContentType: !write.contentType.isEmpty)
    if let failure = failure(of: whole, in: found, on: way, by: subject) {
      // `judge` has decided that for its own refusals.
      if case .guarded = failure { return .refused(failure) }
      ensureEntry()
      return .refused(failure)
    }
    let (next, isPlain) = (
      Open(isNamed: true, stamp: nil, log: 0), change == LogChange(of: change.log)
    )
    if !isPlain || open != next || batch.openBodyBytes > Self.maxBytes { end() }
    if !isPlain { (lastTarget, lastIndexed) = (nil, nil) }
    guard records.count > 0 else {
      if !isPlain { append(LogChanges([change])) }
      return .placed(firstOffset: offset, timestamp: 0)
    }
    if open == nil { begin(next) }
    if !isPlain {
      control = LogChanges([change]).serialized()
      batch.append(control: control)
      logs.apply(change, in: tail.nextIndex, at: logTime)
    }
    defer { if !isPlain { end() } }
    return append(whole, to: change.log)
  }

  /// Appends requests for different logs as one entry, or rejects all. The stamp of the first counts all their records.
  private mutating func place(
    _ requests: [AppendBatch.AtomicRequest], _ subject: String
  ) -> [AppendBatch.Placement] {
    var targets = requests.map { target(of: $0, for: subject) }
    let (stamp, count) = (
      requests[0].condition?.producer, requests.reduce(0) { $0 + $1.records.count }
    )
    // Records that are routed by key may all have gone to one log. `repeated` checks the logs.
    if let stamp,
      case let earlier = producers[stamp.id]?.appended.last(where: { $0.sequence == stamp.sequence }
      ),
      let known = producers.validate(
        stamp, count, subject, log: earlier?.log ?? ProducerTable.severalLogs)
    {
      guard case .duplicate = known else { return requests.map { _ in known } }
      return repeated(requests, targets, stamp)
    }
    if let failures = prepare(&targets, for: requests, on: .atomic, by: subject) {
      return failures.map { .refused($0) }
    }
    if requests.count == 1, stamp == nil {
      let next = Open(isNamed: targets[0].log != 0, stamp: nil, log: 0)
      if open != next || batch.openBodyBytes > Self.maxBytes { end() }
      if open == nil { begin(next) }
      return [append(requests[0], to: targets[0].log)]
    }
    end()
    begin(Open(isNamed: true, stamp: stamp, log: ProducerTable.severalLogs))
    var placements = [AppendBatch.Placement](
      repeating: .duplicate(firstOffset: 0), count: requests.count)
    // The records of the default log begin the entry.
    for place in targets.indices.sorted(by: { targets[$0].log == 0 && targets[$1].log != 0 }) {
      placements[place] = append(requests[place], to: targets[place].log)
      if Mutant.atomicAppendInPieces.isOn, stamp == nil {
        end()
        begin(Open(isNamed: true, stamp: nil, log: 0))
      }
    }
    if let stamp {
      producers.note(stamp, count, at: 0, in: nextIndex, log: ProducerTable.severalLogs)
    }
    end()
    return placements
  }

  /// The offsets of an atomic append that is in the log already. They are read from its entry.
  private func repeated(
    _ requests: [AppendBatch.AtomicRequest], _ targets: [Target], _ stamp: ProducerStamp
  ) -> [AppendBatch.Placement] {
    let count = requests.reduce(0) { $0 + $1.records.count }
    let index = producers[stamp.id]?.appended.last {
      $0.sequence == stamp.sequence && $0.count == count
    }?.index
    guard let index else { return requests.map { _ in .refused(.producer(.tooOld)) } }
    let entry: RepeatedEntries.Lookup =
      entries.last { $0.header.index == index }.map { .known($0) } ?? earlierEntry(index)
    return entry.placements(of: requests, in: targets.map(\.log), logs)
  }

  /// Appends validated records and the changes that belong to them as one entry.
  mutating func append(
    _ runs: [(log: UInt64, records: BatchRecords)], with changes: LogChanges,
    transactional: [Bool] = []
  ) {
    end()
    begin(Open(isNamed: true, stamp: nil, log: 0))
    for run in runs where run.log == 0 { _ = append(run.records, to: 0) }
    let body = changes.serialized()
    if !body.isEmpty { batch.append(control: body) }
    for (place, (log, records)) in runs.enumerated() where log != 0 {
      // An abort subtracts the bytes of whole parts.
      let isAlone: Bool = place < transactional.count && transactional[place]
      if isAlone { endPart() }
      if let sent = records.batch { append(sent, to: log) } else { _ = append(records, to: log) }
      if isAlone { endPart() }
    }
    // Only now, so that it counts for the size of no log.
    control = body
    end()
  }

  // MARK: Building

  /// The last entry so far, which may be open.
  var lastIndex: UInt64 { open == nil ? tail.nextIndex - 1 : tail.nextIndex }

  /// Makes the answers wait for a commit. It proves that this server still leads, and so knows the current state.
  mutating func ensureEntry() { if entries.isEmpty, open == nil { append(LogChanges()) } }

  /// Appends the entry that creates a log.
  mutating func create(_ name: String, by subject: String) -> Target {
    var change = logs.creation(of: name)
    change.creator = subject
    append(LogChanges([change]))
    return Target(log: change.log)
  }

  /// Appends an entry without records.
  mutating func append(_ changes: LogChanges, as kind: FrameKind = .logs) {
    end()
    let body = changes.serialized()
    tail.commitMark = committed
    batch.append(kind, body, behind: tail, term: term, clock: logTime)
    entries.append(PendingEntry(header: batch.last, body: body))
    for change in changes.changes { logs.apply(change, in: tail.nextIndex, at: logTime) }
    tail.nextIndex += 1
  }

  /// A request's records with their logs, as they go to the open entry or else the next one.
  func runs(of request: AppendBatch.AtomicRequest, in log: UInt64)
    -> [(log: UInt64, records: BatchRecords)]
  {
    request.routed(in: log, logs, entry: tail.nextIndex)?.map { ($0.log, $0.records) }
      ?? [(log, request.records)]
  }

  private mutating func append(_ request: AppendBatch.AtomicRequest, to log: UInt64)
    -> AppendBatch.Placement
  {
    guard let routed = request.routed(in: log, logs, entry: tail.nextIndex) else {
      let first: (firstOffset: UInt64, timestamp: UInt64) = append(request.records, to: log)
      return placement(first, in: log)
    }
    var first: (firstOffset: UInt64, timestamp: UInt64) = (0, 0)
    for (log, records, number) in routed {
      let placed = append(records, to: log)
      request.route?.offsets[number] = placed.firstOffset
      if number == 0 { first = placed }
    }
    return placement(first, in: log)
  }

  /// The outcome for records that have just been added to a log. `mutating`, so that the builder is never copied for it.
  @inline(__always)
  private mutating func placement(_ first: (firstOffset: UInt64, timestamp: UInt64), in log: UInt64)
    -> AppendBatch.Placement
  {
    let count = log == 0 ? 0 : changed.partitions
    return .placed(firstOffset: first.firstOffset, timestamp: first.timestamp, partitions: count)
  }

  /// Adds records to the open entry. Returns the offset and timestamp of the first.
  @inline(__always)
  private mutating func append(
    _ records: BatchRecords, to log: UInt64
  ) -> (firstOffset: UInt64, timestamp: UInt64) {
    var records = records
    if log != 0, log != partLog { beginPart(of: log) }
    if log != 0, changed.isQueue { return append(jobs: records) }
    let first: UInt64 = log == 0 ? tail.nextOffset : batch.nextOffsetInPart
    if log == 0 { tail.nextOffset += UInt64(records.count) }
    if log != 0, changed.isIndexed { noteTerms(of: records, at: first, of: log) }
    var timestamp: UInt64?
    while let record = records.next() {
      if timestamp == nil { timestamp = record.timestamp == 0 ? logTime : record.timestamp }
      if log == 0 { batch.append(record) } else { batch.appendToPart(record) }
    }
    return (first, timestamp ?? 0)
  }

  /// Adds records to the open part of a queue. Their delays count from their timestamps, so those are the cluster's.
  @inline(never)
  private mutating func append(jobs: BatchRecords) -> (firstOffset: UInt64, timestamp: UInt64) {
    let first: UInt64 = batch.nextOffsetInPart
    var rest: BatchRecords = jobs
    let clocksAgree: Bool = latestClock == jobTime
    var firstStamp: UInt64?
    while var job = rest.next() {
      let isDelayed: Bool = !clocksAgree && JobHeaders(job.headers).delay ?? 0 > 0
      job.timestamp = isDelayed ? latestClock : jobTime
      firstStamp = firstStamp ?? job.timestamp
      batch.appendToPart(job)
    }
    newJobs += UInt64(jobs.count)
    return (first, firstStamp ?? jobTime)
  }

  private mutating func append(_ sent: SentBatch, to log: UInt64) {
    beginPart(of: log)
    batch.fillPart(with: sent)
    endPart()
  }

  private mutating func beginPart(of id: UInt64) {
    endPart()
    let before = control.isEmpty || !parts.isEmpty ? 0 : UInt64(FrameHeader.size + control.count)
    changed.beginPart(of: id, in: logs, batch, afterBytes: before)
    partLog = id
  }

  private mutating func endPart() {
    guard partLog.take() != nil else { return }
    parts.append(changed.endPart(batch, in: tail.nextIndex))
  }

  private mutating func begin(_ next: Open) {
    open = next
    batch.begin(
      kind: .data, index: tail.nextIndex, term: term, baseOffset: tail.nextOffset,
      logTime: logTime, commitMark: committed, maxTimestampSoFar: tail.maxTimestamp,
      producerID: next.stamp?.id ?? 0, producerEpoch: next.stamp?.epoch ?? 0,
      baseSequence: next.stamp?.sequence ?? 0)
  }

  /// Finishes the open entry, if there is one.
  mutating func end() {
    guard open.take() != nil else { return }
    endPart()
    guard batch.end() else { return }
    entries.append(PendingEntry(header: batch.last, body: control, parts: parts))
    (control, parts) = ([], [])
    tail.maxTimestamp = batch.last.maxTimestamp
    tail.nextIndex += 1
  }
}
