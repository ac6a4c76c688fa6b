import ClusterProtocol
import CommitLog
import Replication
import LogState
import Raft
import SimulatedDisk

/// Reads several compacted logs in the order of their commits, each time from any server. It must get all remaining records,
/// and be told of a loss exactly if a record before it was deleted. It must stop before the first entry with an open record.
struct KeyedConsumer {
  private typealias Logs = OrderReader<SimulatedDisk>.Logs

  private var names: Set<String> = []
  private var position: OrderPosition?
  /// It has not lost what was deleted up to this entry.
  private var began: UInt64 = 0
  /// It was told of all deletions up to this entry.
  private var warned: UInt64 = 0

  /// Begins anew with some of the logs: at their oldest records, at their last ones, or at "next".
  mutating func begin(on reader: KeyedReader, _ model: KeyedModel, _ random: inout SeededRandom)
    throws
  {
    let names: Set<String> = Set(KeyedClients.logs.filter { _ in !random.oneIn(3) })
    let (index, wanted): (UInt64, [NamedLog]) = (
      reader.known.lowerBound, reader.logs.filter { names.contains($0.name) }
    )
    let logs: Logs = Logs(reader.table, index: index, default: 0..<0)
    if wanted.contains(where: { $0.firstOpenIndex != nil }), random.oneIn(2) {
      let next: OrderPosition = try reader.order.stableEnd(logs) { names.contains($0.name) }
      try check(next: next, of: wanted, model, asOf: index)
      (self.names, position, began, warned) = (names, next, index, index)
      return
    }
    var start: OrderPosition = try reader.order.earliest(logs) { names.contains($0.name) }
    let count: Int = random.oneIn(2) ? .max : 1 + random.below(100)
    if count != .max {
      try reader.order.seek(&start, toLast: UInt64(count), of: wanted.map(\.id), logs)
    }
    let kept: [KeyedLog.Written] = wanted.flatMap { model[$0].kept(asOf: index) }
    let ahead: Int = kept.count { ($0.entry, $0.number) >= (start.index, start.record) }
    guard ahead == min(count, kept.count) else {
      throw Breach("search: \(ahead) records follow \(start), not \(min(count, kept.count))")
    }
    (self.names, position, began, warned) = (names, start, index, index)
  }

  /// A start at "next" lies before all open records, and after all entries before their transactions' first records.
  private func check(
    next: OrderPosition, of logs: [NamedLog], _ model: KeyedModel, asOf index: UInt64
  ) throws {
    let open: [KeyedLog.Written] = logs.flatMap { log in
      model[log].written.filter { $0.entry <= index && index < $0.endedBy }
    }
    let (least, most): (UInt64?, UInt64?) = (
      open.map(\.entry).min(), open.filter { $0.isKept(asOf: index) }.map(\.entry).min()
    )
    guard next.record == 0, next.index >= least ?? index + 1, next.index <= most ?? index + 1 else {
      throw Breach("not stable: a start at \"next\" is at \(next), as of entry \(index)")
    }
  }

  /// Checks the offsets that cursors would store for the position: no remaining record lies between the two.
  func checkOffsets(on reader: KeyedReader, _ model: KeyedModel) throws {
    guard let position, case let index = reader.known.lowerBound, position.neededIndex <= index
    else { return }
    for log in reader.logs where names.contains(log.name) {
      let found: UInt64 = try reader.order.offsets(
        of: [log.id], at: position, Logs(reader.table, index: index, default: 0..<0))[0]
      let right: UInt64 = model[log].offset(at: position.index, position.record)
      if model[log][min(found, right)..<max(found, right)].contains(where: {
        $0.isKept(asOf: index)
      }) {
        throw Breach("search: \(position) is at offset \(right) of \(log.name), not \(found)")
      }
    }
  }

  mutating func read(on reader: KeyedReader, _ model: KeyedModel, _ random: inout SeededRandom)
    throws
  {
    guard let from = position, case let index = reader.known.lowerBound, from.neededIndex <= index
    else { return }
    let (names, logs): (Set<String>, Logs) = (
      self.names, Logs(reader.table, index: index, default: 0..<0)
    )
    let wanted: [NamedLog] = reader.logs.filter { names.contains($0.name) }
    var (to, left): (OrderPosition, Int) = (from, 1 + random.below(12))
    var (records, losses): ([UInt64: [Record]], Set<UInt64>) = ([:], [])
    let isWarned: Bool = try reader.order.skipRemoved(&to, logs) { names.contains($0.name) }
    if isWarned,
      !wanted.contains(where: {
        mayHaveLost(
          $0, model[$0], from: from, isExact: reader.order.reader.hasPartialEntries,
          placedFrom: model.sortsFrom)
      })
    {
      throw Breach("false loss: \(names.sorted()) from \(from), as of entry \(index)")
    }
    let list: TopicList? = random.oneIn(2) ? TopicList(names: names, prefixes: []) : nil
    try reader.order.read(&to, through: .max, logs, { names.contains($0.name) }, only: list) {
      found in
      guard left > 0 else { return nil }
      let run: RecordRun = found.run.prefix(maxRecords: left, maxBytes: .max)
      records[found.log.id, default: []] += run.decoded
      if found.lost > 0 { losses.insert(found.log.id) }
      left -= run.count
      return run.count
    }
    (position, warned) = (to, isWarned ? index : warned)
    let lastEntry: UInt64? = wanted.compactMap { (log: NamedLog) -> UInt64? in
      records[log.id]?.last.map { model[log].written[Int($0.offset)].entry }
    }.max()
    for log in wanted {
      let all: KeyedLog = model[log]
      if let lastEntry, let open = all.written.dropFirst(Int(all.stableEnd(asOf: index))).first,
        // A consumer that has begun after all records of a log does not wait for them.
        open.entry <= lastEntry, all.offset(at: from.index, 0) < log.offsets.upperBound
      {
        throw Breach(
          "not stable: a reader of several logs passes offset \(open.record.offset) of \(log.name)")
      }
      let passed: Range<UInt64> =
        all.offset(at: from.index, from.record)..<all.offset(at: to.index, to.record)
      try all.check(records[log.id] ?? [], in: passed.clamped(to: log.offsets), known: reader.known)
      if losses.contains(log.id) {
        guard mayHaveLost(log, all, from: from, isExact: true) else {
          throw Breach("false loss: \(passed) of \(log.name), as of entry \(index)")
        }
      } else if all[passed].contains(where: {
        $0.removedBy == .max && $0.deletedBy > warned && $0.deletedBy <= index
      }) {
        throw Breach("silent loss: \(passed) of \(log.name) from \(from), as of entry \(index)")
      }
    }
  }

  /// - Parameter isExact: whether the server can know the entry of the last deleted record, once the start is looked up.
  /// - Parameter placedFrom: for a report about removed or packed entries, the entry from which deletions store their place.
  private func mayHaveLost(
    _ log: NamedLog, _ model: KeyedLog, from position: OrderPosition, isExact: Bool,
    placedFrom: UInt64 = 0
  ) -> Bool {
    guard let last = model[0..<log.start.offset].last, last.deletedBy > began else { return false }
    // A start from before `FeatureLevel.sortedPacks` has only the entry of the first remaining record.
    if last.deletedBy < placedFrom, log.lastDeleted == nil, log.start.index >= position.index {
      return true
    }
    return last.entry >= position.index || log.start.lacksPart || !isExact
  }
}
