package import CommitLog
import LogState
import Maintenance

/// Converts between a position and the offsets of single logs, which are given by their ids and must exist.
extension OrderReader {
  /// For each log, the offset of the first record that a consumer at `position` has not passed. That record may be deleted.
  package func offsets(of ids: [UInt64], at position: OrderPosition, _ logs: Logs)
    throws(CommitLogError) -> [UInt64]
  {
    var inEntry: [UInt64: UInt64] = [:]
    if position.record > 0 {
      try forEachRun(of: ids, in: position.index) { run in
        guard run.recordsBefore < position.record else { return }
        inEntry[run.log] = run.offset(after: Int(position.record - run.recordsBefore))
      }
    }
    let wanted: Set<UInt64> = Set(ids)
    let atTime: [UInt64: UInt64] = try startOffsets(at: position, logs) { wanted.contains($0.id) }
    return try ids.map { (id) throws(CommitLogError) in
      let start: UInt64 = position.starts.first { $0.log == id }?.offset ?? 0
      let passed: UInt64 = try reader.offset(
        before: (position.index, position.part), of: logs.parts(of: id), in: logs.offsets(of: id))
      let hasPassedDeleted: Bool =
        logs.named[id: id]?.lastDeleted.map { $0 < (position.index, position.part) } ?? false
      return logs.parts(of: id).removed.firstKept(
        from: max(
          start, inEntry[id] ?? 0, atTime[id] ?? 0, passed,
          hasPassedDeleted ? logs.offsets(of: id).lowerBound : 0))
    }
  }

  /// The first entry that has a live record of the log from `offset` on; nil if there is none.
  package func entry(of id: UInt64, from offset: UInt64, _ logs: Logs) throws(CommitLogError)
    -> UInt64?
  {
    let offsets: Range<UInt64> = logs.offsets(of: id)
    let first: UInt64 = logs.parts(of: id).removed.firstKept(from: max(offset, offsets.lowerBound))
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
        let first: UInt64 = try reader.firstOffset(
          ofNamed: logs.named[id: id], in: offsets, fromEntry: index)
        sum += logs.parts(of: id).removed.keptCount(in: first..<offsets.upperBound)
      }
      return sum
    }
    guard
      ids.reduce(0, { $0 + logs.parts(of: $1).removed.keptCount(in: logs.offsets(of: $1)) }) > count
    else { return }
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
    guard later < count else { return }
    var runs: [(log: UInt64, live: Range<UInt64>, end: UInt32, position: UInt32)] = []
    try forEachRun(of: ids, in: low) { run in
      runs.append(
        (
          run.log, run.offsets.clamped(to: logs.offsets(of: run.log)),
          run.recordsBefore + run.count, run.position
        ))
    }
    for run in runs.reversed() where later < count {
      let removed: DeletionVector = logs.parts(of: run.log).removed
      let taken: Range<UInt64> =
        removed.start(ofLast: count - later, in: run.live)..<run.live.upperBound
      later += removed.keptCount(in: taken)
      position.index = low
      position.record = run.end - UInt32(taken.count)
      position.part = run.position
    }
    // A pack that is newer than `logs` lacks the records that were deleted since.
    if later < count, low < reader.firstWholeEntry { throw .incomplete(entries: low...low) }
  }

  /// Moves a position before the oldest records of the logs to the last `count` of some of their records.
  /// - Parameter chosen: by the id of each log, the offsets of those records, the highest first.
  package func seek(
    _ position: inout OrderPosition, toLast count: UInt64, among chosen: [UInt64: [UInt64]],
    _ logs: Logs
  ) throws(CommitLogError) {
    typealias Head = (log: UInt64, rest: ArraySlice<UInt64>, place: RunPlace)
    func head(_ id: UInt64, _ offsets: ArraySlice<UInt64>) throws(CommitLogError) -> [Head] {
      guard let first = offsets.first, logs.offsets(of: id).contains(first),
        let place = try reader.place(before: first + 1, of: logs.parts(of: id))
      else { return [] }
      return [(id, offsets, place)]
    }
    var (heads, last): ([Head], Head?) = ([], nil)
    for id in chosen.keys.sorted() { heads += try head(id, (chosen[id] ?? [])[...]) }
    for _ in 0..<count {
      guard let latest = heads.indices.max(by: { heads[$0].place < heads[$1].place }) else { break }
      let taken: Head = heads.remove(at: latest)
      heads += try head(taken.log, taken.rest.dropFirst())
      last = taken
    }
    guard let last, let offset = last.rest.first, last.place.entry >= position.index else { return }
    position.index = last.place.entry
    try forEachRun(of: [last.log], in: last.place.entry) { run in
      guard run.offsets.contains(offset) else { return }
      position.record = run.recordsBefore + run.count - UInt32(run.offsets.upperBound - offset)
      position.part = run.position
    }
  }

  private func forEachRun(of ids: [UInt64], in index: UInt64, _ body: (EntryRun) -> Void)
    throws(CommitLogError)
  {
    let wanted: Set<UInt64> = Set(ids)
    try reader.forEachRun(in: index, of: ids, where: { log, _ in wanted.contains(log) }) {
      body($0)
    }
  }
}

extension OrderReader.Logs {
  package func offsets(of id: UInt64) -> Range<UInt64> { named[id: id]?.offsets ?? offsets }
  func parts(of id: UInt64) -> PartTree { named[id: id]?.parts ?? .default }
}

extension OrderReader {
  /// The `GroupPosition` after an existing log's last deleted record, for a `DeletionTable` that lacks it. Nil if `entry`
  /// does not have that record's run, or if its object is lost.
  package func deletedEnd(of id: UInt64, in entry: UInt64, _ logs: Logs) throws(CommitLogError)
    -> UInt64?
  {
    do throws(CommitLogError) {
      return try reader.position(
        in: entry, afterRecordBefore: logs.offsets(of: id).lowerBound, of: id)
    } catch {
      guard case .remote(_, true, _) = error else { throw error }
      return nil
    }
  }
}
