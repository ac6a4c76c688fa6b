package import ClusterProtocol
package import CommitLog

/// All logs except the default log. Part of the replicated state. Copies are cheap, also when one of them changes.
package struct LogTable: Sendable, Equatable {
  /// Maximum number of named logs.
  package static let limit = 100_000

  private struct Name: Keyed {
    let key: String
    let id: UInt64
  }

  /// Sums that would otherwise need a scan of all logs. They wrap around.
  private struct Totals {
    var records: UInt64 = 0
    var recordsEver: UInt64 = 0
    /// The number of logs that do not start at offset 0.
    var trimmed: UInt64 = 0
    var indexed: UInt64 = 0

    /// - Parameter sign: 1 to add the log, or `.max` to take it away.
    @inline(__always) mutating func add(_ log: borrowing NamedLog, times sign: UInt64) {
      if !log.isNotes { records &+= sign &* log.records }
      recordsEver &+= sign &* log.offsets.upperBound
      if log.offsets.lowerBound > 0 { trimmed &+= sign }
      if log.isIndexed { indexed &+= sign }
    }
  }

  private var logs = SortedTree<NamedLog>()
  /// A log that gets one part after another. Replaces its element of `logs`, so that its commits copy no nodes.
  private var busy: NamedLog?
  /// Whether `busy` is set. Comparing it with nil would copy it.
  private var hasBusy: Bool = false
  /// The log of the last part. Only this one can be `busy`.
  private var lastAdded: UInt64 = 0
  private var names = SortedTree<Name>()
  /// Those of `names` that are of partitions after a topic's first.
  private var partitionNames: SortedTree<Name> = .init()
  /// Stored, because another module would copy the table to call a getter.
  package private(set) var count: Int = 0
  /// The highest id that a log has had.
  package private(set) var lastID: UInt64 = 0
  /// New logs get no lower id: an abandoned history may have used it.
  var firstID: UInt64 = 0
  /// The sum of `NamedLog.bytes`.
  package private(set) var bytes: UInt64 = 0
  private var totals: Totals = Totals()
  /// Number of logs in `limited`. Idle logs without limits cost retention no scan.
  private var limitedCount = 0
  /// Number of logs that await compaction.
  private var awaitingCount: Int = 0
  /// The encoded size of all deletion vectors, but for those of queues.
  package private(set) var vectorBytes: Int = 0
  /// Number of unfinished jobs in all queues.
  package private(set) var jobs: UInt64 = 0
  package private(set) var queueCount: Int = 0
  /// The sum of `NamedLog.producerCount`.
  private var producerCount = 0
  package private(set) var creators = SubjectCounts()
  /// One element at most. The array is a box that is copied on write, so a copy of the table counts only one more reference.
  var transactional: [Transactional] = []

  package init() {}

  init(_ states: [NamedLogState], lastID: UInt64) {
    for state in states { insert(NamedLog(state)) }
    self.lastID = max(self.lastID, lastID)
  }

  package static func == (left: LogTable, right: LogTable) -> Bool {
    left.lastID == right.lastID && left.all.elementsEqual(right.all)
  }

  package var nextID: UInt64 { max(lastID + 1, firstID) }
  /// Whether a named log has ever existed. Until then, all records on disk belong to the default log.
  package var wasUsed: Bool { lastID > 0 }
  /// False if no log has removed records.
  package var mayHaveRemovals: Bool { vectorBytes > 0 || queueCount > 0 }
  /// In the order of their creation, with the notes of queues.
  package var all: FlattenSequence<[[NamedLog]]> { settled.all }

  package subscript(id id: UInt64) -> NamedLog? { isBusy(id) ? busy : logs[id] }

  private func isBusy(_ id: UInt64) -> Bool { id == lastAdded && hasBusy }

  /// The id of a log whose settings cannot refuse an append; otherwise nil. Faster than a copy of the log.
  package func id(ifWritable name: String) -> UInt64? {
    guard let id = names.find(name, { $0.pointee.id }) else { return nil }
    let isWritable = isBusy(id) ? busy?.isWritable : logs.find(id) { $0.pointee.isWritable }
    return isWritable == true ? id : nil
  }

  /// Passes a log to `body` without copying it. Returns false if it does not exist.
  package func visit(_ id: UInt64, _ body: (UnsafePointer<NamedLog>) -> Void) -> Bool {
    guard isBusy(id), let log = busy else { return logs.find(id, body) != nil }
    withUnsafePointer(to: log, body)
    return true
  }

  /// Whether a log exists and has records. Faster than a copy of the log.
  package func hasRecords(_ id: UInt64) -> Bool {
    var count: UInt64 = 0
    _ = visit(id) {
      count = $0.pointee.parts.endOffset - $0.pointee.start.offset - $0.pointee.parts.removed.count
    }
    return count > 0
  }

  /// Faster than a copy of the log.
  package func isIndexed(_ id: UInt64) -> Bool {
    totals.indexed > 0
      && (isBusy(id) ? busy?.isIndexed : logs.find(id) { $0.pointee.isIndexed }) == true
  }

  package func expiresWhenIdle(_ id: UInt64) -> Bool {
    limitedCount > 0 && (isBusy(id) ? busy?.idleMs : logs.find(id) { $0.pointee.idleMs }) ?? 0 > 0
  }

  /// - Parameter name: a valid name of a log.
  package subscript(name: String) -> NamedLog? {
    hasBusy && busy?.name == name && busy?.isNotes == false
      ? busy : names[name].flatMap { self[id: $0.id] }
  }

  /// Passes the logs after the name `after` whose names start with `prefix` to `body`, by name, until it returns false.
  package func forEach(_ prefix: String, after: String = "", while body: (NamedLog) -> Bool) {
    names.forEach(from: max(prefix, after)) { name in
      name.key == after || name.key.hasPrefix(prefix) && self[id: name.id].map(body) == true
    }
  }

  /// Like `forEach`, but faster, since it passes only names and ids.
  package func forEachName(_ prefix: String, while body: (String, _ id: UInt64) -> Bool) {
    names.forEach(from: prefix) { $0.key.hasPrefix(prefix) && body($0.key, $0.id) }
  }

  /// The number of logs whose names start with `prefix`. Much faster than `forEachName`.
  package func count(withPrefix prefix: String, atMost limit: Int = .max) -> Int {
    names.count(from: prefix, atMost: limit) { $0.key.hasPrefix(prefix) }
  }

  /// The same, if all partitions of a topic count as one.
  package func topicCount(withPrefix prefix: String) -> Int {
    count(withPrefix: prefix)
      - partitionNames.count(from: prefix, atMost: .max) { $0.key.hasPrefix(prefix) }
  }

  /// The logs with these names or prefixes, each once; nil if they are so many that a scan of the table is faster than a search
  /// by name.
  package func few(named wanted: Set<String>, orWith prefixes: [String]) -> [NamedLog]? {
    var left: Int = 16 + count / 128
    for prefix in prefixes where left > 0 { left -= count(withPrefix: prefix, atMost: left) }
    guard left > 0 else { return nil }
    var found: [NamedLog] = wanted.sorted().compactMap { self[$0] }
    var seen: Set<UInt64> = Set(found.map(\.id))
    for prefix in prefixes {
      forEach(prefix) { log in
        if seen.insert(log.id).inserted { found.append(log) }
        return true
      }
    }
    return found
  }

  /// Passes all logs to `body` without copying them, in the order of their creation.
  func scan(_ body: (UnsafePointer<NamedLog>) -> Void) { settled.scan(body) }

  /// The sum of the logs' end offsets.
  package var recordsEver: UInt64 { totals.recordsEver }
  /// Number of records in all logs, without the deleted ones and the notes of queues.
  package var records: UInt64 { totals.records }

  /// The log with the oldest record; nil if none has records.
  package var oldest: NamedLog? {
    var oldest = (id: UInt64(0), index: UInt64.max)
    settled.scan { log in
      guard !log.pointee.offsets.isEmpty, log.pointee.start.index < oldest.index else { return }
      oldest = (log.pointee.id, log.pointee.start.index)
    }
    return self[id: oldest.id]
  }

  package var limited: [NamedLog] {
    var found: [NamedLog] = []
    if limitedCount > 0 { settled.scan { if $0.pointee.isLimited { found.append($0.pointee) } } }
    return found
  }

  package var awaitsCompaction: Bool { awaitingCount > 0 }

  package func idsAwaitingCompaction(where isDue: (NamedLog) -> Bool) -> [UInt64] {
    var ids: [UInt64] = []
    scan { if $0.pointee.awaitsCompaction, isDue($0.pointee) { ids.append($0.pointee.id) } }
    return ids
  }

  /// The logs that may have deleted records in this entry or a later one.
  package func trimmed(fromEntry index: UInt64) -> [NamedLog] {
    var found: [NamedLog] = []
    guard totals.trimmed > 0 else { return found }
    scan { if $0.pointee.isTrimmed(fromEntry: index) { found.append($0.pointee) } }
    return found
  }

  /// The last entry that no named log needs, nor any entry before it; `.max` if they need none at all.
  package var lastUnneeded: UInt64 { oldest.map { max(1, $0.start.index) - 1 } ?? .max }

  // MARK: Applying entries

  /// Applies a change in the entry `index`, which was appended at `time`. The entry has no `invalidRemoval`.
  package mutating func apply(_ change: LogChange, in index: UInt64, at time: UInt64) {
    if !change.name.isEmpty {
      var log = NamedLog(
        id: change.log, name: change.name, settings: change.settings ?? LogSettings(), at: time,
        creator: change.creator)
      log.noteStream(change, in: index, at: time, room: 1)
      insert(log)
    } else if change.deletes {
      settle()
      guard let log = logs[change.log] else { return }
      producerCount -= log.producerCount
      logs.remove(log.id)
      if !log.isNotes {
        creators.add(-1, to: log.creator)
        names.remove(log.name)
        partitionNames.remove(log.name)
        count -= 1
      }
      if log.isQueue { (jobs, queueCount) = (jobs - log.jobs, queueCount - 1) }
      bytes -= log.bytes
      totals.add(log, times: .max)
      if log.isLimited { limitedCount -= 1 }
      if log.awaitsCompaction { awaitingCount -= 1 }
      vectorBytes -= log.limitedVectorBytes
    } else {
      let room = StreamState.room(ifAllLogsHave: producerCount, logs: count)
      updateWithVector(change.log) { log in
        if let settings = change.settings { log.settings = settings }
        if !change.removed.isEmpty, let records = DeletionVector(encoded: change.removed) {
          log.remove(records)
        }
        if change.isErasure { log.erasures += 1 }
        if let end = change.lastKept { log.note(end: end) }
        if let start = change.start { log.moveStart(to: start) }
        log.noteStream(change, in: index, at: time, room: room)
        if let state = change.compaction { log.compaction = state }
        if let graces = change.graces { log.graces = graces }
      }
    }
    if change.deletes || change.start != nil { trimOpenRecords(of: change.log) }
  }

  /// Like `update`, for a change that may affect the log's deletion vector.
  mutating func updateWithVector(_ id: UInt64, _ body: (inout NamedLog) -> Void) {
    var growth: Int = 0
    update(id) { log in
      growth -= log.limitedVectorBytes
      body(&log)
      growth += log.limitedVectorBytes
    }
    vectorBytes += growth
  }

  /// Has the leader look up where the last deleted record of each log was. Only links say that, and sorted packs have none.
  mutating func requestDeletedPlaces() {
    for log in all where log.start.offset > 0 && !log.offsets.isEmpty {
      update(log.id) { $0.moveStart(to: NamedLogStart(roughly: log.start.offset)) }
    }
  }

  /// Applies a part of the entry `index`.
  package mutating func add(
    _ part: PartHeader, in index: UInt64, lastRecord: UInt32 = 0, mayBeAhead: Bool = false
  ) {
    if part.log != lastAdded {
      settle()
    } else if !hasBusy, let log = logs[part.log] {
      busy = log
      hasBusy = true
    }
    lastAdded = part.log
    update(part.log) { $0.add(part, in: index, lastRecord: lastRecord, mayBeAhead: mayBeAhead) }
  }

  mutating func noteCodec(of part: PartHeader) {
    let known: UInt8? = isBusy(part.log) ? busy?.codec : logs.find(part.log) { $0.pointee.codec }
    if known != part.codec { update(part.log) { $0.codec = part.codec } }
  }

  /// Changes a log, if it exists, and the sums over all logs.
  mutating func update(_ id: UInt64, _ body: (inout NamedLog) -> Void) {
    var (sum, count, producers) = (bytes, limitedCount, producerCount)
    var (awaiting, unfinished): (Int, UInt64) = (awaitingCount, jobs)
    var others: Totals = totals
    func counting(_ log: inout NamedLog) {
      others.add(log, times: .max)
      if log.awaitsCompaction { awaiting -= 1 }
      defer { if log.awaitsCompaction { awaiting += 1 } }
      unfinished -= log.jobs
      defer { unfinished += log.jobs }
      producers -= log.producerCount
      defer { producers += log.producerCount }
      (sum, count) = (sum - log.bytes, count - (log.isLimited ? 1 : 0))
      body(&log)
      // In a `defer`, this would copy the log.
      others.add(log, times: 1)
      (sum, count) = (sum + log.bytes, count + (log.isLimited ? 1 : 0))
    }
    if isBusy(id), var log = busy.take() {
      counting(&log)
      busy = log
    } else {
      logs.change(id, counting)
    }
    (bytes, limitedCount, producerCount) = (sum, count, producers)
    (awaitingCount, jobs, totals) = (awaiting, unfinished, others)
  }

  /// Gives the logs the deletion vectors that they have in `other`. Only for deliberate bugs.
  mutating func takeRemovals(of other: LogTable) {
    for old in all {
      update(old.id) { log in
        log.forgetRemovals()
        log.remove(other[id: old.id]?.removed ?? DeletionVector())
      }
    }
  }

  /// Puts `busy` back into `logs`.
  private mutating func settle() {
    guard hasBusy, let log = busy.take() else { return }
    hasBusy = false
    logs.change(log.id) { $0 = log }
  }

  private var settled: SortedTree<NamedLog> {
    var table = self
    table.settle()
    return table.logs
  }

  /// The change that creates a log.
  package func creation(of name: String, _ settings: LogSettings = LogSettings()) -> LogChange {
    var change = LogChange(of: nextID)
    change.name = name
    change.settings = settings
    return change
  }

  private mutating func insert(_ log: NamedLog) {
    guard logs[log.id] == nil else { return }
    bytes += log.bytes
    totals.add(log, times: 1)
    producerCount += log.producerCount
    if log.isLimited { limitedCount += 1 }
    if log.awaitsCompaction { awaitingCount += 1 }
    vectorBytes += log.limitedVectorBytes
    if log.isQueue { (jobs, queueCount) = (jobs + log.jobs, queueCount + 1) }
    logs.insert(log)
    lastID = max(lastID, log.id)
    // Notes can be found only by their id, and count for no limit.
    guard !log.isNotes else { return }
    creators.add(1, to: log.creator)
    count += 1
    let name = Name(key: log.name, id: log.id)
    names.insert(name)
    if Self.topic(ofPartition: log.name) != nil { partitionNames.insert(name) }
  }
}
