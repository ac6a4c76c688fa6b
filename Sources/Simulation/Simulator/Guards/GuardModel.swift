import ClusterProtocol
import CommitLog
import LogState
import Terms

/// All records that the logs of `GuardClients` have had in this history. It follows the committed entries, and checks each
/// stored write by a full scan (rule 63).
struct GuardModel {
  enum Loss: Equatable {
    case aborted, deleted
    /// With the number of the erasure in its log, counted from 1.
    case erased(UInt64)
  }

  struct Stored {
    let write: Int
    let place: Int
    let terms: [RecordTerm]
    /// The entry that has ended its transaction; `.max` while that is open, and 0 without one.
    var endedBy: UInt64
    /// Its share of the log's bytes.
    let bytes: UInt64
    /// The entry that has aborted, deleted or erased it.
    var goneBy: UInt64 = .max
    var loss: Loss?

    var isKept: Bool { goneBy == .max }

    func has(_ wanted: [RecordTerm]) -> Bool { terms.contains(where: wanted.contains) }
  }

  /// The last entry that it has followed.
  private(set) var index: UInt64 = 0
  /// By the id of the log, with the deleted ones, and then by offset.
  private(set) var logs: [UInt64: [Stored]] = [:]
  /// The entries that have stored each write, other than for a Kafka producer.
  private(set) var entries: [Int: [UInt64]] = [:]
  /// By the id of the log: the terms of the records that each of its erasures has named.
  private(set) var erasures: [UInt64: [[RecordTerm]]] = [:]
  private(set) var history: UInt64 = 0
  private var indexed: Set<UInt64> = []
  private var transactions: ReplayedTransactions = ReplayedTransactions()

  /// - Parameter history: that of the new entries.
  mutating func follow(
    _ oracle: Oracle, in history: UInt64, _ archive: EntryArchive, _ writes: [GuardedWrite]
  ) throws {
    self.history = history
    while index < oracle.lastCommitted {
      index += 1
      let entry: DecodedEntry = oracle.entry(index)
      for ending in transactions.apply(entry) {
        for batch in ending.state.batches { end(batch, commits: ending.commits) }
      }
      for change in entry.logs.changes { apply(change) }
      var archived: [UInt64: EntryArchive.Stored] = [:]
      for part in oracle.parts[index] ?? [] where logs[part.log] != nil {
        let fingerprint: Oracle.Fingerprint = oracle.committed[Int(index - 1)]
        for each in archive.records(of: part.log, in: fingerprint, at: index) {
          archived[each.record.offset] = each
        }
        for offset in part.offsets {
          let batch: ProducerBatches? = entry.logs.sequences.first {
            $0.log == part.log && $0.batches.count == 3 && $0.offsets.contains(offset)
          }
          try add(archived[offset], of: batch, to: part.log, writes)
        }
      }
    }
  }

  /// The first offset in the range whose record has one of the terms, and is not gone.
  func first(_ terms: [RecordTerm], in offsets: Range<UInt64>, of log: UInt64) -> Int? {
    self[log, offsets].firstIndex { $0.isKept && $0.has(terms) }
  }

  func hasDeleted(after own: GuardedWrite.Guard, in log: UInt64) -> Bool {
    !own.isBare && self[log, own.origin.offset..<UInt64.max].contains { $0.loss == .deleted }
  }

  /// Whether an erasure has changed the history that the guard's client has read. If the guard does not say which erasures that
  /// client has seen, this asks whether one may hide a conflict.
  private func hasErased(from own: GuardedWrite.Guard, in log: UInt64) -> Bool {
    let origin: GuardOrigin = own.origin
    let offsets: Range<UInt64> =
      origin.erasures > 0 ? 0..<origin.offset : origin.offset..<UInt64.max
    return !own.isBare
      && self[log, offsets].contains {
        guard case .erased(let number) = $0.loss else { return false }
        return number >= origin.erasures && $0.has(own.terms)
      }
  }

  subscript(log: UInt64, offsets: Range<UInt64>) -> ArraySlice<Stored> {
    let all: [Stored] = logs[log] ?? []
    let own: Range<UInt64> = offsets.clamped(to: 0..<UInt64(all.count))
    return all[Int(own.lowerBound)..<Int(own.upperBound)]
  }

  private mutating func end(_ batch: ProducerBatches, commits: Bool) {
    for offset in self[batch.log, batch.offsets].indices {
      logs[batch.log]?[offset].endedBy = index
    }
    if !commits { remove(batch.offsets, of: batch.log, as: .aborted) }
  }

  private mutating func remove(_ offsets: Range<UInt64>, of log: UInt64, as loss: Loss) {
    for offset in self[log, offsets].indices where logs[log]?[offset].isKept == true {
      logs[log]?[offset].goneBy = index
      logs[log]?[offset].loss = loss
    }
  }

  private mutating func apply(_ change: LogChange) {
    if change.name == GuardClients.log { logs[change.log] = [] }
    if let settings = change.settings {
      if settings.index > 0 { indexed.insert(change.log) } else { indexed.remove(change.log) }
    }
    let end: UInt64 = change.deletes ? .max : change.start?.offset ?? 0
    remove(0..<end, of: change.log, as: .deleted)
    guard change.isErasure else { return }
    let records: [Range<UInt64>] = change.removedOffsets.map { $0..<$0 + 1 }
    let terms: [RecordTerm] = records.flatMap { self[change.log, $0].flatMap(\.terms) }
    erasures[change.log, default: []].append(terms)
    let number: UInt64 = UInt64(erasures[change.log]?.count ?? 0)
    for offsets in records { remove(offsets, of: change.log, as: .erased(number)) }
  }

  /// - Parameter batch: nil unless a Kafka producer has sent the record.
  private mutating func add(
    _ stored: EntryArchive.Stored?, of batch: ProducerBatches?, to log: UInt64,
    _ writes: [GuardedWrite]
  ) throws {
    let numbers: [Int] =
      batch.flatMap { $0.isTransactional ? nil : [Int($0.epoch), 0] }
      ?? String(decoding: stored?.record.value ?? [], as: UTF8.self).split(separator: ".")
      .compactMap { Int($0) }
    guard numbers.count == 2, writes.indices.contains(numbers[0]) else {
      throw Breach("entry \(index) has a record from elsewhere")
    }
    let (write, place): (GuardedWrite, Int) = (writes[numbers[0]], numbers[1])
    if place == 0, batch == nil {
      if let why = objection(to: write, in: log) {
        throw Breach("\(why): entry \(index) stores \(write) in log \(log)")
      }
      entries[write.number, default: []].append(index)
    }
    logs[log]?.append(
      Stored(
        write: write.number, place: place, terms: write.terms[place],
        endedBy: batch?.isTransactional == true ? .max : 0, bytes: stored?.bytes ?? 0))
  }

  private func objection(to write: GuardedWrite, in log: UInt64) -> String? {
    if write.stamp != nil, entries[write.number] != nil { return "a repeat is stored" }
    guard indexed.contains(log) else { return write.guards.isEmpty ? nil : "not indexed" }
    if write.repeatsID || first(write.ids.map(\.id), in: 0..<UInt64.max, of: log) != nil {
      return "an id is stored twice"
    }
    for own in write.guards {
      if own.origin.history ?? history != history { return "a guard of another history" }
      if own.origin.log != 0, own.origin.log != log { return "a guard of another log" }
      if own.origin.offset > logs[log]?.count ?? 0 { return "a guard past the end" }
      if hasDeleted(after: own, in: log) { return "a guard from before a removal" }
      if hasErased(from: own, in: log) { return "a guard from before an erasure" }
      if first(own.terms, in: own.origin.offset..<UInt64.max, of: log) != nil {
        return "a conflict is stored"
      }
    }
    return nil
  }
}
