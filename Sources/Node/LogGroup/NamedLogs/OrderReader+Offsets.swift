package import CommitLog
import LogState

/// Converts between a position and the offsets of single logs, which are given by their ids and must exist.
extension OrderReader {
  /// For each log, the offset of the first record that a consumer at `position` has not passed. That record may be deleted.
  package func offsets(of ids: [UInt64], at position: OrderPosition, _ logs: Logs)
    throws(CommitLogError) -> [UInt64]
  {
    var inEntry: [UInt64: UInt64] = [:]
    for run in position.record > 0 ? try runs(of: ids, in: position.index) : []
    where run.recordsBefore < position.record {
      inEntry[run.log] = run.offsets.prefix(Int(position.record - run.recordsBefore)).upperBound
    }
    return try ids.map { (id) throws(CommitLogError) in
      let start: UInt64 = position.starts.first { $0.log == id }?.offset ?? 0
      let passed: UInt64 = try reader.offset(
        before: (position.index, position.part), of: logs.parts(of: id), in: logs.offsets(of: id))
      return max(start, inEntry[id] ?? 0, passed)
    }
  }

  /// The first entry that has a live record of the log from `offset` on; nil if there is none.
  package func entry(of id: UInt64, from offset: UInt64, _ logs: Logs) throws(CommitLogError)
    -> UInt64?
  {
    let offsets: Range<UInt64> = logs.offsets(of: id)
    let first: UInt64 = max(offset, offsets.lowerBound)
    guard first < offsets.upperBound else { return nil }
    return try reader.place(before: first + 1, of: logs.parts(of: id))?.entry
  }

  /// Moves a position before the oldest records of the logs to the last `count` of them.
  package func seek(
    _ position: inout OrderPosition, toLast count: UInt64, of ids: [UInt64], _ logs: Logs
  ) throws(CommitLogError) {
    func records(fromEntry index: UInt64) throws(CommitLogError) -> UInt64 {
      var sum: UInt64 = 0
      for id in ids {
        let offsets: Range<UInt64> = logs.offsets(of: id)
        sum +=
          try offsets.upperBound
          - engine.firstOffset(of: logs.named[id: id], in: offsets, fromEntry: index)
      }
      return sum
    }
    guard ids.reduce(0, { $0 + UInt64(logs.offsets(of: $1).count) }) > count else { return }
    // Invariant: there are more than `count` from `low` on, and `later` from `high` on. The steps begin small, because a log
    // that ends before an entry needs no search.
    var (low, high, later, step): (UInt64, UInt64, UInt64, UInt64) = (
      position.index, logs.index + 1, 0, 1
    )
    while low + 1 < high, later < count {
      step = min(2 * step, (high - low) / 2)
      let found: UInt64 = try records(fromEntry: high - step)
      if found > count { low = high - step } else { (high, later) = (high - step, found) }
    }
    position.index = high
    for run in later < count ? try runs(of: ids, in: low).reversed() : [] where later < count {
      let live: Range<UInt64> = run.offsets.clamped(to: logs.offsets(of: run.log))
      let taken: UInt64 = min(UInt64(live.count), count - later)
      later += taken
      position.index = low
      position.record = run.recordsBefore + run.count - UInt32(taken)
      position.part = run.position
    }
  }

  /// Their records cannot be read afterwards.
  private func runs(of ids: [UInt64], in index: UInt64) throws(CommitLogError) -> [EntryRun] {
    let wanted: Set<UInt64> = Set(ids)
    var found: [EntryRun] = []
    try reader.forEachRun(in: index, where: { log, _ in wanted.contains(log) }) { found.append($0) }
    return found
  }
}

extension OrderReader.Logs {
  package func offsets(of id: UInt64) -> Range<UInt64> { named[id: id]?.offsets ?? offsets }
  func parts(of id: UInt64) -> PartTree { named[id: id]?.parts ?? .default }
}
