import ClusterProtocol
import CommitLog
import Replication
import LogState
import Protobuf
import Raft

/// The logs of `KeyedClients` without compaction. It follows the committed entries, and checks each removal (rules 53 to 55).
struct KeyedModel {
  private let seed: UInt64
  /// The last entry that it has followed.
  private(set) var index: UInt64 = 0
  private(set) var removedRecords: Int = 0
  /// The entry that has raised the level to `FeatureLevel.sortedPacks`.
  private(set) var sortsFrom: UInt64 = .max
  /// By id, with the deleted ones.
  private var logs: [UInt64: KeyedLog] = [:]
  private var transactions: ReplayedTransactions = ReplayedTransactions()
  /// The first entry that the group has not passed.
  private var heldFrom: UInt64 = .max
  /// Full disks may end a hold, or keep the group from committing.
  var checksHolds: Bool = true

  init(seed: UInt64) { self.seed = seed }

  subscript(log: NamedLog) -> KeyedLog { logs[log.id] ?? KeyedLog(name: log.name) }

  /// The first of these offsets whose record was dead as of an entry. Nil also if the log is not one of this model.
  func firstDead(among offsets: Range<UInt64>, of log: UInt64, asOf index: UInt64) -> UInt64? {
    logs[log]?[offsets].first { min($0.removedBy, $0.deletedBy) <= index }?.record.offset
  }

  /// Describes a record that compaction has yet to remove.
  var obsolete: String? {
    logs.values.filter { checksHolds || $0.name != KeyedClients.Log.held.rawValue }
      .compactMap { log in log.obsolete.map { "offset \($0.record.offset) of \(log.name)" } }.min()
  }

  /// For a recovered server, which must know all that it lacks, but cannot tell why a record is gone.
  var withDeletionsAsRemovals: KeyedModel {
    var model: KeyedModel = self
    for (id, log) in logs {
      model.logs[id]?.written = log.written.map {
        KeyedLog.Written(
          record: $0.record, entry: $0.entry, number: $0.number,
          removedBy: min($0.removedBy, $0.deletedBy))
      }
    }
    return model
  }

  /// For a history that begins after this entry.
  func abortingOpen(asOf index: UInt64) -> KeyedModel {
    var model: KeyedModel = self
    for (id, log) in logs {
      for (offset, each) in log.written.enumerated()
      where each.entry <= index && index < each.endedBy {
        model.logs[id]?.written[offset].removedBy = index
      }
    }
    return model
  }

  /// What `record` takes in place of the epoch for a transactional batch, which shares its epoch with others.
  static func label(of stamp: ProducerStamp) -> UInt32 {
    let mixed: UInt32 = UInt32(truncatingIfNeeded: stamp.id &* 1_000_003 &+ stamp.sequence)
    return (mixed ^ (stamp.epoch << 16)) | 0x8000_0000
  }

  /// - Parameter number: the record's place in the batch with this epoch, or without one, its offset.
  func record(_ number: UInt64, of log: String, batch epoch: UInt32) -> Record {
    let place: UInt64 = UInt64(epoch) << 32 | number << 8 | UInt64(log.utf8.count)
    var random: SeededRandom = SeededRandom(seed: seed ^ place)
    var record: Record = Record(value: [])
    if !random.oneIn(16) {
      let keys: UInt64 = random.oneIn(2) ? 4 : 5 + seed % 60
      let key: UInt64 = random.below(keys)
      if key == 0 { record.hasEmptyKey = true } else { record.key = Array("k\(key)".utf8) }
      record.hasNullValue = random.oneIn(5)
    }
    let padding: Int = random.oneIn(200) ? 5_000 : random.below(120)
    if !record.hasNullValue {
      record.value = Array("\(place)".utf8) + [UInt8](repeating: 0, count: padding)
    }
    if epoch == 0, random.oneIn(4) {
      record.timestamp = UInt64(WallClock.start) + random.below((number + 1) * 30_000_000)
    }
    return record
  }

  mutating func follow(_ oracle: Oracle) throws {
    while index < oracle.lastCommitted {
      let entry: Oracle.Fingerprint = oracle.committed[Int(index)]
      index += 1
      if FrameKind(rawValue: entry.kind) == .level,
        try LevelEntry(serialized: oracle.bodies[index] ?? []).level >= FeatureLevel.sortedPacks
      {
        sortsFrom = min(sortsFrom, index)
      }
      let decoded: DecodedEntry = oracle.entry(index)
      let changes: LogChanges = decoded.logs
      for ending in transactions.apply(decoded) {
        for batch in ending.state.batches {
          logs[batch.log]?.end(batch.offsets, commits: ending.commits, by: index)
        }
      }
      for change in changes.groups where change.name == KeyedClients.Log.held.rawValue {
        if let position = change.positions.last ?? change.slots.last?.position {
          heldFrom = GroupPosition.index(position)
        }
      }
      for change in changes.changes { try apply(change, oracle) }
      var before: UInt32 = entry.count
      for part in oracle.parts[index] ?? [] {
        let batch: ProducerBatches? = changes.sequences.first {
          $0.log == part.log && $0.batches.last == part.baseOffset
        }
        add(part, after: before, batch)
        before += part.recordCount
      }
    }
  }

  private mutating func add(_ part: PartHeader, after before: UInt32, _ batch: ProducerBatches?) {
    guard var log = logs.removeValue(forKey: part.log) else { return }
    log.parts.append(part)
    let epoch: UInt32 = batch.map { $0.isTransactional ? Self.label(of: $0.stamp) : $0.epoch } ?? 0
    let endedBy: UInt64 = batch?.isTransactional == true ? .max : 0
    for (number, offset) in zip(before..., part.offsets) {
      var record: Record = self.record(
        epoch == 0 ? offset : offset - part.baseOffset, of: log.name, batch: epoch)
      record.offset = offset
      if record.timestamp == 0 { record.timestamp = part.logTime }
      log.written.append(
        KeyedLog.Written(record: record, entry: index, number: number, endedBy: endedBy))
      if let key = log.written.last?.key { log.offsetsOfKey[key, default: []].append(Int(offset)) }
    }
    logs[part.log] = log
  }

  private mutating func apply(_ change: LogChange, _ oracle: Oracle) throws {
    if KeyedClients.owns(change.name) { logs[change.log] = KeyedLog(name: change.name) }
    guard var log = logs.removeValue(forKey: change.log) else { return }
    defer { logs[change.log] = log }
    log.settings = change.settings ?? log.settings
    let stableEnd: UInt64 = log.stableEnd(asOf: index)
    for offset in change.removedOffsets where log.written[Int(offset)].isKept {
      if let why = objection(toRemoving: log.written[Int(offset)], from: log, stableEnd, oracle) {
        throw Breach("\(why): entry \(index) removes offset \(offset) of \(log.name)")
      }
      log.written[Int(offset)].removedBy = index
      removedRecords += 1
    }
    if let start = change.start?.offset, start > stableEnd,
      !oracle.truncations.contains(where: { $0.name == log.name && $0.offset >= start })
    {
      throw Breach("not stable: entry \(index) deletes offset \(stableEnd) of \(log.name)")
    }
    let lost: Int? = log[0..<(change.start?.offset ?? 0)].lastIndex { $0.isKept }
    if let lost, log.settings.retentionRecords > 0 { try checkLimit(of: log, after: lost) }
    for offset in 0..<(change.deletes ? log.written.count : (lost ?? -1) + 1) {
      log.written[offset].deletedBy = min(index, log.written[offset].deletedBy)
    }
  }

  private func objection(
    toRemoving record: KeyedLog.Written, from log: KeyedLog, _ stableEnd: UInt64, _ oracle: Oracle
  )
    -> String?
  {
    func isYounger(_ entry: UInt64, than milliseconds: Int64) -> Bool {
      oracle.age(of: entry).map {
        $0 + Simulation.clockTolerance < UInt64(milliseconds) * 1_000_000
      } ?? false
    }
    guard log.settings.compacts else { return "compaction is off" }
    guard record.record.offset < stableEnd else { return "not stable" }
    guard let key = record.key,
      let offsets = log.offsetsOfKey[key]?.filter({ UInt64($0) < stableEnd })
    else { return "no key" }
    if isYounger(record.entry, than: log.settings.effectiveCompactAfterMs) { return "too young" }
    if checksHolds, log.settings.retainForCursors > 0, record.entry >= heldFrom {
      return "not held"
    }
    guard offsets.last == Int(record.record.offset) else { return nil }
    guard record.record.hasNullValue else { return "the latest record is lost" }
    if log.name == KeyedClients.Log.held.rawValue, record.entry >= heldFrom {
      return "the group misses a deletion"
    }
    let earlier: [KeyedLog.Written] = offsets.dropLast().map { log.written[$0] }
    if earlier.contains(where: \.isKept) { return "a deleted key returns" }
    guard log[record.record.offset + 1..<stableEnd].contains(where: \.isKept) else {
      return "the last record is lost"
    }
    let pass: UInt64 = earlier.map(\.removedBy).filter { $0 != .max }.reduce(record.entry, max)
    return isYounger(pass, than: log.settings.effectiveTombstoneRetentionMs)
      ? "the tombstone goes early" : nil
  }

  /// Retention counts only remaining records, and no open ones. It may have counted before the latest removals.
  private func checkLimit(of log: KeyedLog, after lost: Int) throws {
    let later: ArraySlice<KeyedLog.Written> = log.written[(lost + 1)...]
    for entry in later.reversed().map({ min(index, max($0.entry, $0.endedBy)) }) {
      let count: Int = later.count { $0.isKept(asOf: entry) && $0.endedBy <= entry }
      if count >= log.settings.retentionRecords { return }
    }
    throw Breach("below the limit: entry \(index) deletes offset \(lost) of \(log.name)")
  }
}
