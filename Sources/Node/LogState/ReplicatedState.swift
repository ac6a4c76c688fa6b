package import ClusterProtocol
package import CommitLog
import Mutants
import Protobuf
package import Raft

/// The state that every server computes from the log: it follows from all entries up to a certain one.
package struct ReplicatedState: Sendable {
  package internal(set) var tail: LogTail
  package internal(set) var producers = ProducerTable()
  package internal(set) var sequences = SequenceTable()
  package internal(set) var cursors = CursorTable()
  package internal(set) var logs = LogTable()
  package internal(set) var histories = Histories()
  package internal(set) var deletions = DeletionTable()
  package internal(set) var groups = GroupTable()
  package internal(set) var kafkaGroups = KafkaGroupTable()
  package internal(set) var queues = QueueTable()
  package internal(set) var access: AccessTable = .init()
  package internal(set) var erasures: Erasures = Erasures()
  package internal(set) var letterRoutes: LetterRoutes = LetterRoutes()
  /// The last stored time of the leaders' `IdleClock`, in nanoseconds.
  package internal(set) var idleTime: UInt64 = 0
  /// Each entry whose log time may be too early was appended before this time (`StampWatch`). It is `.max` while there can be
  /// more of them, and 0 if that is unknown.
  package internal(set) var doubtedUntil: UInt64 = 0
  /// Where the default log starts, as set by retention or a request. No log needs the entries up to its `index`.
  package internal(set) var start = LogStart()
  package internal(set) var settings = LogSettings()
  /// The group's feature level (`FeatureLevel`), which all members support.
  package internal(set) var featureLevel: UInt32 = 0
  /// The group's members, according to the last configuration entry.
  package internal(set) var members: [Member]
  package var bucket: BucketState = BucketState() {
    didSet { if !bucket.isOwned { erasures.forgetRestorePoints() } }
  }
  /// The last entry that calls for a restore point. Those of an idle cluster do not. Has a meaning only with a manifest.
  package internal(set) var lastChange: UInt64 = 0

  /// Whether the entries that the state includes may have live records, which have to be fetched. Has a meaning only in a
  /// state from another server, which sets it with `ReplicaDisk.forOtherServer`.
  package var isPacked = false

  package init(tail: LogTail, members: [Member], start: LogStart = LogStart()) {
    self.tail = tail
    self.members = members
    self.start = start
  }

  /// This state from a backup, as the first one of a new cluster.
  package func restored(for members: [Member]) -> ReplicatedState {
    var state = self
    state.members = members
    return state
  }

  /// How a log goes on that this state from another server replaces.
  package var restart: LogRestart {
    LogRestart(behind: tail, packedStart: isPacked ? start.offset : nil)
  }

  /// Index and term of the last entry that the state includes.
  package var position: LogPosition {
    LogPosition(term: tail.lastTerm, index: tail.nextIndex - 1)
  }

  /// Whether there are changes after the latest restore point.
  package var lacksRestorePoint: Bool {
    lastChange > bucket.restoreIndex || bucket.restoreIndex == 0
  }

  package var transactions: TransactionTable { logs.transactions }

  /// Whether a producer or a transactional id has been idle for less than `window` by the stored time. Looks at all of them.
  package func awaitsIdleTime(window: UInt64) -> Bool {
    guard sequences.count > 0 || logs.hasTransactionalIDs else { return false }
    return max(sequences.latestIdleFrom, transactions.latestUse) &+ window > idleTime
  }

  /// Updates the state with the next entry.
  /// - Parameter skipsParts: whether the caller brings `logs`, `deletions`, `queues`, `letterRoutes` and `cursors` up to date with
  ///   `shareTables`.
  /// - Returns: `PendingEntry.endedLogs`, unless it `skipsParts`.
  @discardableResult
  package mutating func apply(
    _ entry: PendingEntry, skipsParts: Bool = false
  ) -> [UInt64]? {
    let header = entry.header
    var ended: [UInt64]?
    if header.term != tail.lastTerm { histories.raiseLeaderEpoch(with: header, after: tail) }
    if Histories.isJump(from: tail.lastTerm, to: header.term), !Mutant.historyContinues.isOn {
      histories.begin(with: header, after: tail, logs)
      logs.firstID = histories.current
      groups.beginHistory(histories.current)
      kafkaGroups.beginHistory()
      bucket.isOwned = false
      if !Mutant.historyKeepsTransactions.isOn { ended = logs.abandonTransactions() }
    }
    cursors.sweep(LogTally.sweptPerEntry)
    sequences.sweep(LogTally.sweptPerEntry)
    tail.nextOffset = header.nextOffset
    tail.nextIndex = header.index + 1
    tail.lastTerm = header.term
    tail.lastLogTime = header.logTime
    tail.maxTimestamp = header.maxTimestamp
    switch header.kind {
    case .noOperation, .cursors, .logs, .groups: break
    default: lastChange = header.index
    }
    switch header.kind {
    case .data, .parts: applyRecords(in: entry, skipsParts: skipsParts)
    case .configuration:
      if let entry = try? MembersEntry(serialized: entry.body) { members = entry.members }
    case .producers:
      if let entry = try? ProducerEntry(serialized: entry.body) {
        producers.begin(
          id: entry.id, epoch: entry.epoch, subject: entry.subject, name: entry.name,
          index: header.index)
      }
    case .logStart:
      guard let entry = try? LogStart(serialized: entry.body) else { break }
      if featureLevel >= FeatureLevel.deletions, entry.offset > start.offset {
        deletions.noteTrim(of: 0, in: header.index, end: entry.deletedEnd)
      } else if gainsDeletedEnd(by: entry) {
        deletions.completeTrim(of: 0, end: entry.deletedEnd)
      }
      if Mutant.logStartMovesBack.isOn { start = entry }
      if entry.isBeyond(start) {
        start.offset = max(start.offset, entry.offset)
        start.index = max(start.index, entry.index)
        start.cause = entry.cause
      }
    case .settings:
      if let entry = try? LogSettings(serialized: entry.body) { settings = entry }
    case .level:
      if let entry = try? LevelEntry(serialized: entry.body) {
        if featureLevel < FeatureLevel.sortedPacks, entry.level >= FeatureLevel.sortedPacks {
          logs.requestDeletedPlaces()
        }
        if featureLevel < FeatureLevel.version2, entry.level >= FeatureLevel.version2 {
          doubtedUntil = header.logTime
        }
        if featureLevel < FeatureLevel.version21, entry.level >= FeatureLevel.version21 {
          letterRoutes.add(groups, logs)
        }
        featureLevel = max(featureLevel, entry.level)
        if featureLevel >= FeatureLevel.groups { histories.beginLeaderEpochs(at: header.logTime) }
      }
    case .cursors:
      if let entry = try? CursorsEntry(serialized: entry.body) {
        var idle: CursorsEntry = CursorsEntry()
        idle.idleTime = entry.idleTime
        if entry != idle { lastChange = header.index }
        cursors.apply(entry, at: header.logTime)
        for change in entry.kafkaGroups { kafkaGroups.apply(change) }
        idleTime = max(idleTime, entry.idleTime)
        for change in entry.transactions where !skipsParts {
          if let ids = applyTransaction(change, in: header) {
            ended = (ended.take() ?? []) + ids
          }
        }
      }
    case .logs, .groups: _ = applyChanges(in: entry, skipsLogs: skipsParts)
    default: break
    }
    return ended
  }

  /// Makes two states as of the same entry share the memory of their largest tables.
  /// - Parameter hasSkippedParts: whether this one was applied with `skipsParts`.
  package mutating func shareTables(with other: inout ReplicatedState, hasSkippedParts: Bool) {
    if hasSkippedParts {
      logs = other.logs
      deletions = other.deletions
      queues = other.queues
      letterRoutes = other.letterRoutes
      // Commits were skipped, too. An id is forgotten only for another, so none can have come and gone.
      if logs.hasTransactionalIDs { cursors = other.cursors }
    } else {
      other.logs = logs
    }
    if !groups.isEmpty { other.groups = groups }
    if !kafkaGroups.isEmpty { (other.kafkaGroups, other.cursors) = (kafkaGroups, cursors) }
  }

  /// Does what a deliberate bug does to a state outside of `apply`.
  package mutating func damageByMutant(latest: ReplicatedState) {
    if Mutant.snapshotWithoutProducers.isOn { producers = ProducerTable() }
    if Mutant.snapshotWithoutLeases.isOn { queues = QueueTable(queues.ids) }
    if Mutant.snapshotWithoutUsers.isOn { access = AccessTable() }
    if Mutant.snapshotWithoutSequences.isOn { sequences = SequenceTable() }
    if Mutant.snapshotWithoutTransactions.isOn {
      _ = logs.abandonTransactions(keepingRecords: true)
    }
    if Mutant.logStartBeforeCommit.isOn { start = latest.start }
    if Mutant.snapshotWithoutVectors.isOn { logs.takeRemovals(of: LogTable()) }
    if Mutant.compactsByUncommitted.isOn { logs.takeRemovals(of: latest.logs) }
  }

  private mutating func applyRecords(in entry: PendingEntry, skipsParts: Bool) {
    let header: FrameHeader = entry.header
    let stamps: [ProducerBatches]? =
      entry.body.isEmpty ? nil : applyChanges(in: entry, skipsLogs: skipsParts)
    if !skipsParts, let stamps, logs.hasOpenTransactions {
      logs.addParts(of: entry, with: stamps)
    } else if !skipsParts {
      var records: UInt32 = UInt32(header.recordCount)
      for part in entry.parts {
        records &+= UInt32(part.recordCount)
        logs.add(
          part, in: header.index, lastRecord: featureLevel >= FeatureLevel.groups ? records : 0,
          mayBeAhead: featureLevel >= FeatureLevel.futureTimestamps)
      }
    }
    if !skipsParts, featureLevel >= FeatureLevel.codecs {
      for part in entry.parts where part.codec != 0 { logs.noteCodec(of: part) }
    }
    guard header.producerID != 0 else { return }
    let (log, baseOffset, count): (UInt64, UInt64, UInt64) = entry.producerRequests
    producers.note(
      ProducerStamp(
        id: header.producerID, epoch: header.producerEpoch, sequence: header.baseSequence),
      count: count, baseOffset: baseOffset, index: header.index, log: log)
  }

  /// If the change ends a transaction, returns the logs in which that had records.
  private mutating func applyTransaction(
    _ change: TransactionChange, in header: FrameHeader
  ) -> [UInt64]? {
    var change: TransactionChange = change
    change.started = header.logTime
    // A pending offset takes as much space as its cursor, so that a commit needs none.
    for place in change.offsets.indices { change.offsets[place].updated = header.logTime }
    guard let ended = logs.applyTransaction(change) else { return nil }
    guard change.status == .committed || Mutant.abortMovesOffsets.isOn else { return ended.logs }
    for var offset in ended.transaction.offsets
    where offset.log == 0 || logs.visit(offset.log, { _ in }) {
      // As in Kafka, the offset that was sent last counts. A removal has its revision in `nextOffset`.
      let stored: UInt64 = cursors[offset.name, of: offset.log]?.revision ?? 0
      offset.updated = header.logTime
      let revision: UInt64 = offset.revision == 0 ? offset.nextOffset : offset.revision
      if revision >= stored { cursors.apply(offset) }
    }
    return ended.logs
  }

  /// Returns the stamps of Kafka's producers.
  private mutating func applyChanges(in entry: PendingEntry, skipsLogs: Bool) -> [ProducerBatches] {
    guard let all = entry.changes else { return [] }
    if let new = all.bucket {
      // Checkpoints without a manifest lack this number, so the servers may differ in it.
      if bucket.index == 0 { lastChange = entry.header.index - 1 }
      bucket = new
    } else if !entry.body.isEmpty {
      lastChange = entry.header.index
    }
    if all.doubtedUntil > 0 { doubtedUntil = all.doubtedUntil }
    if let change = all.erasure {
      erasures.apply(change, in: entry.header.index, histories)
      note(change.missed, in: entry.header.index)
    }
    if let changes = all.access { access.apply(changes, at: entry.header.logTime) }
    for change in all.groups { groups.apply(change) }
    for change in all.sequences { sequences.apply(change) }
    guard !skipsLogs else { return all.sequences }
    for change in all.groups where featureLevel >= FeatureLevel.version21 {
      guard let log = change.letters?.added.first, let group = groups[change.name] else { continue }
      letterRoutes.add(group.source, to: log)
    }
    for change in all.queues {
      queues.apply(change)
      logs.apply(change)
    }
    if !groups.isEmpty { groups.removeAll(of: Set(all.changes.filter(\.deletes).map(\.log))) }
    for change in all.changes {
      if featureLevel >= FeatureLevel.deletions {
        deletions.note(change, of: logs, groups, in: entry.header.index)
      }
      if gainsDeletedEnd(by: change) {
        deletions.completeTrim(of: change.log, end: change.deletedEnd)
      }
      if change.deletes, let name = logs.name(of: change.log) {
        letterRoutes.remove(change.log, named: name)
      }
      logs.apply(change, in: entry.header.index, at: entry.header.logTime)
      if !change.name.isEmpty, change.settings?.queue != nil { queues.create(change.log) }
      guard change.deletes else { continue }
      queues.remove(change.log)
      cursors.removeAll(of: change.log)
      sequences.removeAll(of: change.log)
    }
    return all.sequences
  }
}

extension FrameHeader {
  /// The error for an entry kind that only a later version knows; nil for a known kind.
  package var unknownKind: CommitLogError? {
    guard !kind.isKnown else { return nil }
    return .unsupportedFormat(
      file: "entry \(index) of the log", found: Int(kind.rawValue),
      supported: Int(FrameKind.groups.rawValue))
  }
}

extension LogChange {
  package var hasValidRemoval: Bool { removed.isEmpty || DeletionVector(encoded: removed) != nil }
}

/// A log entry that is not applied yet: its header, and its body without records.
package struct PendingEntry: Sendable {
  package var header: FrameHeader
  package var body: [UInt8]
  package var parts: [PartHeader]
  /// If the entry ends transactions: the logs in which they had records. Known once it is applied at the log's end.
  package var endedLogs: [UInt64]?
  /// The decoded `body`. The array is a box, which keeps other entries small.
  private var decoded: [LogChanges]?

  package init(header: FrameHeader, body: [UInt8] = [], parts: [PartHeader] = []) {
    self.header = header
    self.body = body
    self.parts = parts
  }

  /// The body of an entry with records, or of the kind `logs` or `groups`; nil if it is invalid.
  package var changes: LogChanges? { decoded?.first ?? (try? LogChanges(serialized: body)) }

  /// A copy that does not decode `changes` again. Its body must not be changed.
  package var withDecodedChanges: PendingEntry {
    guard header.kind.hasRecords || header.kind == .logs || header.kind == .groups else {
      return self
    }
    var entry: PendingEntry = self
    entry.decoded = changes.map { [$0] }
    return entry
  }

  /// The error for a removal that cannot be decoded. A server that went on would serve the removed records.
  package var invalidRemoval: CommitLogError? {
    guard header.kind == .logs, let all = changes,
      let change = all.changes.first(where: { !$0.hasValidRemoval })
    else { return nil }
    return .corrupt(
      file: "entry \(header.index)", position: 0, offset: header.baseOffset,
      what: "the removed offsets of the log with id \(change.log) cannot be decoded")
  }

  /// The offsets of a log's first records in this entry; nil if there are none. The default log has the id 0.
  package func offsets(of log: UInt64) -> Range<UInt64>? {
    guard log != 0 else { return header.recordCount > 0 ? header.offsets : nil }
    return parts.first { $0.log == log }.map { $0.baseOffset..<$0.endOffset }
  }

  /// What the table of producers remembers of an entry that has a producer.
  fileprivate var producerRequests: (log: UInt64, baseOffset: UInt64, count: UInt64) {
    let count = parts.reduce(UInt64(header.recordCount)) { $0 + UInt64($1.recordCount) }
    guard let part = parts.first else { return (0, header.baseOffset, count) }
    return part.recordCount == count
      ? (part.log, part.baseOffset, count) : (ProducerTable.severalLogs, 0, count)
  }
}
