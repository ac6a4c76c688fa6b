import ClusterProtocol
import CommitLog
import LogState
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// Follows the committed entries, and checks the invariants of the queues with a `QueueModel` for each.
struct QueueChecker {
  /// The last entry that was checked, and its term.
  private(set) var index: UInt64 = 0
  private(set) var term: UInt64 = 0
  /// By the id of the log; without those that are deleted.
  private(set) var queues: [UInt64: QueueModel] = [:]
  /// The offset of each label.
  private(set) var places: [UInt64: UInt64] = [:]
  private(set) var handled: Int = 0
  private(set) var scheduleChanges: Int = 0
  private var termBegan: UInt64 = 0
  private var names: [UInt64: String] = [:]
  private var transactions = ReplayedTransactions()

  mutating func follow(_ oracle: Oracle, _ archive: EntryArchive, _ book: JobBook) throws {
    while index < oracle.lastCommitted {
      index += 1
      do {
        try follow(oracle.entry(index), oracle, archive, book)
      } catch {
        throw Breach("queues, entry \(index): \(error)")
      }
    }
  }

  private mutating func follow(
    _ entry: DecodedEntry, _ oracle: Oracle, _ archive: EntryArchive, _ book: JobBook
  ) throws {
    let print: Oracle.Fingerprint = oracle.committed[Int(index - 1)]
    var stamp = archive.stamp(of: print, at: index) ?? .init(time: termBegan, clusterTime: nil)
    if book.usesTrueTime { stamp.clusterTime = UInt64(WallClock.start) + stamp.time }
    followTerm(entry, stamp)
    for change in entry.logs.changes { follow(change) }
    if let time = stamp.clusterTime, book.profile == .queues { doubtStamps(at: time) }
    var records: [UInt64: [EntryArchive.Stored]] = [:]
    for part in oracle.parts[index] ?? [] where names[part.log] != nil {
      records[part.log] = archive.records(of: part.log, in: print, at: index)
      guard records[part.log]?.contains(where: { $0.record.offset == part.baseOffset }) == true
      else { throw Breach("no server has written the records of log \(part.log)") }
    }
    let written = records.filter { queues[$0.key - 1] == nil }.sorted { $0.key < $1.key }
    let labels = Set(written.flatMap(\.value).map { JobBook.label(of: $0.record) })
    var outputs: [UInt64: UInt64] = [:]
    for change in entry.logs.queues {
      guard var queue = queues.removeValue(forKey: change.queue) else {
        throw Breach("the log \(change.queue) is no queue")
      }
      let part = QueueModel.Entry(
        index: index, term: term, stamp: stamp, termBegan: termBegan, change: change,
        notes: records.removeValue(forKey: change.queue + 1)?.map(\.record) ?? [], labels: labels)
      let before: [UInt64: QueueModel.Job] = change.schedules.isEmpty ? [:] : queue.jobs
      book.retried.formUnion(queue.skippedJobs(in: change).compactMap { before[$0]?.sent.label })
      for job in queue.replacedJobs(in: change).compactMap({ before[$0] }) {
        book.purged[job.sent.label, default: []].insert(.retrying)
      }
      do {
        for label in try queue.apply(part, book) { outputs[label] = queue.id }
        let added: [Record] = records[queue.id]?.map(\.record) ?? []
        try queue.applySchedules(part, before: before, records: added, book)
      } catch {
        throw Breach("\(error), in \(queue.name)")
      }
      queues[change.queue] = queue
      handled += Int(change.handled)
      scheduleChanges += change.schedules.count
    }
    guard records.count == written.count else { throw Breach("notes without a change") }
    for (log, all) in written {
      let isOpen: Bool = entry.logs.sequences.contains { $0.log == log && $0.isTransactional }
      try checkLimit(of: log, all, outputs, stamp, book)
      guard
        !all.map(\.record).contains(where: ScheduleOperator.isScheduled)
          || entry.logs.queues.contains(where: { $0.queue == log })
      else { throw Breach("not in one entry: log \(log) gets a job without its schedule") }
      for stored in all { try add(stored, to: log, stamp, isOpen: isOpen, outputs, book) }
    }
  }

  mutating func doubtStamps(at time: UInt64) {
    for id in queues.keys { queues[id]?.doubtStamps(at: time) }
  }

  private mutating func followTerm(_ entry: DecodedEntry, _ stamp: EntryArchive.Stamp) {
    if Histories.isJump(from: term, to: entry.term) {
      for id in queues.keys { queues[id]?.beginHistory() }
    }
    if entry.term != term { (term, termBegan) = (entry.term, stamp.time) }
    for ending in transactions.apply(entry) {
      for batch in ending.state.batches {
        queues[batch.log]?.endTransaction(batch.offsets, commits: ending.commits, in: index)
      }
    }
  }

  private mutating func follow(_ change: LogChange) {
    if JobBook.owns(change.name) { names[change.log] = change.name }
    if let settings = change.settings?.queue, let name = names[change.log] {
      queues[change.log, default: QueueModel(id: change.log, name: name, settings: settings)]
        .follow(settings, in: index)
    }
    if change.deletes { (queues[change.log], names[change.log]) = (nil, nil) }
  }

  /// A request of a producer, or of another queue's worker, may pass the limit, but not begin beyond it. That worker may
  /// while this queue's own workers wait for space in its queue. A schedule's job has no need of space.
  private func checkLimit(
    of log: UInt64, _ all: [EntryArchive.Stored], _ outputs: [UInt64: UInt64],
    _ stamp: EntryArchive.Stamp, _ book: JobBook
  ) throws {
    let mayWait: Bool = book.lastFeeds[log].map { stamp.time < $0 + 3 * Plan.second } ?? false
    let sources: [UInt64?] = all.filter { !ScheduleOperator.isScheduled($0.record) }
      .map { outputs[JobBook.label(of: $0.record)] }
    guard let queue = queues[log], queue.jobs.count >= queue.settings.effective.maxJobs,
      sources.contains(where: { $0 == nil || $0 != log && !mayWait })
    else { return }
    throw Breach("\(queue.name) has \(queue.jobs.count) jobs, and takes more from a producer")
  }

  private mutating func add(
    _ stored: EntryArchive.Stored, to log: UInt64, _ stamp: EntryArchive.Stamp, isOpen: Bool,
    _ outputs: [UInt64: UInt64], _ book: JobBook
  ) throws {
    let record: Record = stored.record
    // The jobs of a schedule are all alike, so each gets its label here.
    let isScheduled: Bool = ScheduleOperator.isScheduled(record)
    let label: UInt64 =
      isScheduled ? book.newRecord(for: names[log] ?? "").label : JobBook.label(of: record)
    guard label < book.sent.count, case let sent = book.sent[Int(label)], sent.log == names[log],
      !sent.isRefused, isScheduled || sent.record.headers == record.headers
    else { throw Breach("offset \(record.offset) of log \(log) was refused, or never sent") }
    guard places.updateValue(record.offset, forKey: label) == nil else {
      throw Breach("not once: record \(label) is stored twice")
    }
    guard !sent.isOutput || outputs[label] != nil else {
      throw Breach("not once: the output \(label) is stored without the end of its job")
    }
    guard queues[log] != nil else { return }
    // A delay begins at the latest time that it can be.
    let time: UInt64 = stamp.clusterTime ?? record.timestamp
    let latest: UInt64 = book.usesTrueTime ? time : record.timestamp
    guard latest == time || latest > time && sent.delayMs != nil else {
      throw Breach("job \(record.offset) has the time \(record.timestamp), at \(stamp)")
    }
    queues[log]?.add(stored, sent, in: index, written: time...latest, isOpen: isOpen, book)
  }

  /// Whether a server's log has no changes of the queue but those that were checked.
  func isCurrent(_ queue: QueueModel, on server: Replica<SimulatedDisk>) -> Bool {
    let (applied, latest): (ReplicatedState, ReplicatedState) = (server.applied, server.latest)
    return server.core.hard.term == term && (queue.changed...index).contains(applied.position.index)
      && latest.queues[queue.id] == applied.queues[queue.id]
      && [queue.id, queue.id + 1].allSatisfy { latest.logs[id: $0] == applied.logs[id: $0] }
  }

  /// Reads the jobs and notes of a server. It may lack those that a later entry than its state has removed.
  func read(on server: Replica<SimulatedDisk>) throws {
    for queue in queues.values.sorted(by: { $0.id < $1.id }) { try read(queue, on: server) }
  }

  private func read(_ queue: QueueModel, on server: Replica<SimulatedDisk>) throws {
    guard let jobs = server.applied.logs[id: queue.id],
      let notes = server.applied.logs[id: queue.id + 1]
    else { return }
    let reader = LogReader(server.engine, reach: .bucket)
    func records(of log: NamedLog, _ live: some Sequence<UInt64>) throws -> [Record] {
      try live.sorted().filter(log.offsets.contains).map { offset in
        let found = try reader.records(
          of: log.parts, from: offset, limit: offset + 1, maxRecords: 1)
        guard let record = found.first, record.offset == offset else {
          throw Breach("lost: offset \(offset) of \(log.name) cannot be read")
        }
        return record
      }
    }
    for record in try records(of: jobs, queue.jobs.keys)
    where record != queue.jobs[record.offset]?.stored.record {
      throw Breach("job \(record.offset) of \(queue.name) has changed")
    }
    _ = try records(of: notes, queue.notes.keys)
    guard queue.changed <= server.applied.position.index else { return }
    let bytes: UInt64 = queue.jobs.values.reduce(0) { $0 + $1.stored.bytes }
    guard jobs.bytes == bytes, jobs.records == queue.jobs.count, notes.records == queue.notes.count,
      notes.bytes == 0 || !queue.notes.isEmpty
    else {
      throw Breach(
        "\(queue.name) counts \(jobs.records) jobs of \(jobs.bytes) bytes, not \(queue.jobs.count) of \(bytes), "
          + "and \(notes.records) notes of \(notes.bytes) bytes")
    }
  }
}
