import ClusterProtocol
import CommitLog
import Replication
import LogState
import Protobuf
import Raft

/// The expected state of the named logs, computed by code that the server does not use.
struct ReplayedLogs {
  struct Log {
    var name: String
    var settings: LogSettings
    var offsets: Range<UInt64> = 0..<0
    var removed: Set<UInt64> = []
    /// The last request of the log's only named producer.
    var producer: StreamProducer?
    var order = ""
  }

  /// By id.
  private(set) var logs: [UInt64: Log] = [:]
  /// The first committed entry that should not have been written; nil if there is none.
  private(set) var fault: String?
  private(set) var transactions: ReplayedTransactions = ReplayedTransactions()

  /// Takes every entry, before its other changes.
  mutating func applyTransactions(in entry: DecodedEntry) {
    for ending in transactions.apply(entry) where !ending.commits {
      for batch in ending.state.batches {
        guard let offsets = logs[batch.log]?.offsets else { continue }
        logs[batch.log]?.removed.formUnion(batch.offsets.clamped(to: offsets))
      }
    }
    fault = fault ?? transactions.fault
  }

  mutating func apply(_ change: LogChange) {
    if !change.name.isEmpty {
      if logs[change.log] != nil || logs.values.contains(where: { $0.name == change.name }) {
        fault = fault ?? "the log \(change.name) is created twice"
      }
      logs[change.log] = Log(name: change.name, settings: LogSettings())
    }
    if change.deletes { logs[change.log] = nil }
    if let producer = change.producer { logs[change.log]?.producer = producer }
    if !change.order.isEmpty { logs[change.log]?.order = change.order }
    if let settings = change.settings { logs[change.log]?.settings = settings }
    guard var log = logs.removeValue(forKey: change.log) else { return }
    let (old, removed): (Range<UInt64>, [UInt64]) = (log.offsets, change.removedOffsets)
    if let last = removed.last,
      last >= old.upperBound || !log.settings.compacts && !change.isErasure
    {
      fault = fault ?? "offset \(last) of \(log.name) must not be removed"
    }
    log.removed.formUnion(removed.filter { old.contains($0) })
    if let start = change.start?.offset,
      let lost = old.clamped(to: 0..<start).last(where: { !log.removed.contains($0) })
    {
      (log.offsets, log.removed) = (lost + 1..<old.upperBound, log.removed.filter { $0 > lost })
    }
    logs[change.log] = log
  }

  /// Removes jobs and notes, which must be those of earlier entries.
  mutating func apply(_ changes: [QueueChange]) {
    for change in changes {
      for (id, encoded) in [
        (change.queue, change.removedJobs), (change.queue + 1, change.removedNotes),
      ] {
        for offset in DeletionVector.offsets(in: encoded)
        where logs[id]?.offsets.contains(offset) != true
          || logs[id]?.removed.insert(offset).inserted != true
        {
          fault = fault ?? "log \(id) has no offset \(offset) to remove"
        }
      }
    }
  }

  /// Applies an entry with records. A change in it that closes a log takes effect after them.
  mutating func apply(_ changes: [LogChange], _ parts: [PartHeader]) {
    for change in changes {
      apply(change)
      if change.settings?.isClosed == true { logs[change.log]?.settings.isClosed = false }
    }
    for part in parts { apply(part) }
    for change in changes where change.settings?.isClosed == true {
      logs[change.log]?.settings.isClosed = true
    }
  }

  private mutating func apply(_ part: PartHeader) {
    guard let log = logs[part.log], log.offsets.upperBound == part.baseOffset,
      !log.settings.isClosed,
      log.settings.readOnly <= 0
    else { return fault = fault ?? "log \(part.log) must not get the offset \(part.baseOffset)" }
    logs[part.log]?.offsets = log.offsets.lowerBound..<part.endOffset
  }

  /// Whether a part has records that are neither deleted nor removed.
  func needs(_ part: PartHeader) -> Bool {
    logs[part.log].map { !$0.removed.isSuperset(of: part.offsets.clamped(to: $0.offsets)) } ?? false
  }

  /// The first difference between `table` and the expected logs; nil if there is none.
  func difference(from table: LogTable) -> String? {
    let count: Int = logs.values.count { !$0.settings.isNotes }
    guard table.count == count, table.all.count == logs.count else {
      return "it has \(table.count) named logs, not \(count)"
    }
    guard table.bytes == table.all.reduce(0, { $0 + $1.bytes }),
      table.limited == table.all.filter(\.isLimited),
      table.jobs == table.all.filter(\.isQueue).reduce(0, { $0 + $1.records })
    else { return "its sums over the named logs are wrong" }
    for found in table.all {
      guard let log = logs[found.id],
        log.settings.isNotes || table[log.name]?.id == found.id,
        found.offsets == log.offsets,
        found.settings == log.settings, found.stream.producers.last == log.producer,
        found.stream.order == log.order,
        found.removed.runs().flatMap(\.offsets) == log.removed.sorted()
      else {
        let removed: [UInt64] = found.removed.runs().flatMap(\.offsets)
        return "the log \(found.name) differs: it has \(found.offsets) without \(removed), "
          + "expected \(logs[found.id]?.offsets ?? 0..<0) without \(logs[found.id]?.removed.sorted() ?? [])"
      }
    }
    return fault
  }
}

/// Checks of the entries for named logs.
extension Oracle {
  /// Checks that entries up to `index`, which a node removes or may remove, have no records that a named log still has.
  mutating func checkUnneeded(through index: UInt64) {
    guard index > unneeded, !parts.isEmpty else { return }
    for entry in unneeded + 1...index {
      guard let part = parts[entry]?.first(where: newest.needs) else { continue }
      return fail(
        "entry \(entry) is removed, but log \(part.log) still has the offset \(part.endOffset - 1)")
    }
    unneeded = index
  }

  mutating func noteRequested(_ command: Command) {
    if case .changeLog(let change) = command, case .truncate(let offset) = change.action {
      truncations.append((change.name, offset))
    }
  }

  /// Follows a newly committed entry.
  mutating func noteLogs(_ entry: PendingEntry) {
    let index = entry.header.index
    if !entry.parts.isEmpty { parts[index] = entry.parts }
    for part in entry.parts { partsOfLog[part.log, default: []].append((index, part)) }
    let decoded: DecodedEntry = self.entry(index)
    let changes: [LogChange] = decoded.logs.changes
    newest.applyTransactions(in: decoded)
    newest.apply(decoded.logs.queues)
    if !entry.parts.isEmpty { newest.apply(changes, entry.parts) }
    for change in changes {
      if let start = change.start {
        checkTrim(of: change.log, to: start.offset)
        checkDeletedPlace(of: change.log, start)
      }
      if !change.name.isEmpty { created.append((change.log, change.name)) }
      if change.deletes, deleted[change.log] == nil { deleted[change.log] = now }
      if entry.parts.isEmpty { newest.apply(change) }
    }
    if let fault = newest.fault { fail("entry \(index): \(fault)") }
  }

  /// Checks that a start does not name a place before its last deleted record. A consumer there would not be told of its loss.
  private mutating func checkDeletedPlace(of id: UInt64, _ start: NamedLogStart) {
    guard start.deletedIndex > 0,
      let last = partsOfLog[id]?.last(where: { $0.part.baseOffset < start.offset }),
      (start.deletedIndex, start.deletedPosition) < (last.index, last.part.position)
    else { return }
    fail(
      "log \(id) starts at \(start), but the record before is in entry \(last.index), at byte \(last.part.position)"
    )
  }

  /// Checks that a client or a limit asks for the new start of a log.
  private mutating func checkTrim(of id: UInt64, to offset: UInt64, by settings: LogSettings? = nil)
  {
    guard let log = newest.logs[id], offset > log.offsets.lowerBound,
      !truncations.contains(where: { $0.name == log.name && $0.offset >= offset }),
      let all = partsOfLog[id], let last = all.last(where: { $0.part.baseOffset < offset })
    else { return }
    let settings = settings ?? log.settings
    let kept = all.reduce(0) { $1.part.endOffset > offset ? $0 + $1.part.bytes : $0 }
    // The limits of a log that an append has created are those of the servers.
    guard settings.retentionBytes != 0 else { return }
    if settings.retentionRecords > 0, log.offsets.upperBound - offset >= settings.retentionRecords {
      return
    }
    if settings.retentionBytes > 0, kept >= settings.retentionBytes { return }
    if settings.retentionMs > 0, let age = age(of: last.index),
      age + Simulation.clockTolerance >= settings.retentionMs * 1_000_000
    {
      return
    }
    fail(
      "the log \(log.name) loses its records before offset \(offset) (entry \(last.index), \((age(of: last.index) ?? 0) / 1_000_000) ms old), "
        + "which neither a client nor a limit asks for: it has \(log.offsets) and \(settings)"
    )
  }
}

extension LogChange {
  var removedOffsets: [UInt64] { DeletionVector.offsets(in: removed) }
}

extension DeletionVector {
  static func offsets(in encoded: [UInt8]) -> [UInt64] {
    DeletionVector(encoded: encoded)?.runs().flatMap(\.offsets) ?? []
  }
}

extension LogChanges {
  /// The changes in an entry; none unless its kind can have some.
  init(of kind: FrameKind, _ body: [UInt8]) {
    self =
      (kind == .logs || kind == .groups || kind == .parts ? try? LogChanges(serialized: body) : nil)
      ?? LogChanges()
  }
}
