/// Where a run is in the order of all logs, as in `EntryRun`.
package typealias RunPlace = (entry: UInt64, position: UInt32)

/// Conversions between offsets, entries and times.
extension LogReader {
  /// The first of these records with this timestamp or a later one. A deleted record can make the result an earlier one.
  package func offset(at timestamp: UInt64, of log: PartTree, in offsets: Range<UInt64>)
    throws(CommitLogError) -> (offset: UInt64, timestamp: UInt64)?
  {
    guard log.log != 0 else {
      return try engine.offset(
        at: timestamp, from: offsets.lowerBound, below: offsets.upperBound, reach: reach)
    }
    var search: TimeSearch<D> = TimeSearch(for: timestamp, in: log, from: offsets.lowerBound, parts)
    return try search.run()
  }

  /// The first of these records that is in `entry` or a later one, and its entry; nil if there is none.
  package func first(of log: PartTree, in offsets: Range<UInt64>, fromEntry entry: UInt64)
    throws(CommitLogError) -> (offset: UInt64, entry: UInt64)?
  {
    guard log.log != 0 else {
      let offset: UInt64 =
        entry == 0 ? offsets.lowerBound : try firstOffset(of: log, in: offsets, fromEntry: entry)
      return offset < offsets.upperBound
        ? (offset, try engine.lastIndex(before: offset, reach: reach) + 1) : nil
    }
    guard entry <= log.lastEntry ?? 0 else { return nil }
    let near: UInt64 = engine.evictedThrough > 0 ? entry : 0
    return try PartSearch(log, parts).first(from: offsets.lowerBound, near: near) { $1 >= entry }
      .map {
        (log.removed.firstKept(from: max(offsets.lowerBound, $0.header.baseOffset)), $0.index)
      }
  }

  /// The offset of that record, or else the end of `offsets`.
  package func firstOffset(of log: PartTree, in offsets: Range<UInt64>, fromEntry entry: UInt64)
    throws(CommitLogError) -> UInt64
  {
    guard log.log == 0 else {
      return try first(of: log, in: offsets, fromEntry: entry)?.offset ?? offsets.upperBound
    }
    var high: UInt64 = offsets.upperBound
    var low: UInt64 = min(high, max(offsets.lowerBound, engine.offsets.lowerBound))
    // A local entry needs no bucket.
    if case let view = engine.currentView, entry > view.lastEvicted {
      low = min(high, max(low, view.evictedDefaultEnd))
    }
    while low < high {
      let middle: UInt64 = low + (high - low) / 2
      if try engine.lastIndex(before: middle, reach: reach) + 1 < entry {
        low = middle + 1
      } else {
        high = middle
      }
    }
    return low
  }

  /// The run with the record before `offset`. In a named log, that record may be deleted; the result may then be a later run.
  package func place(before offset: UInt64, of log: PartTree) throws(CommitLogError) -> RunPlace? {
    guard log.log != 0 else {
      return (try engine.lastIndex(before: offset - 1, reach: reach) + 1, 0)
    }
    return try PartSearch(log, parts).place(before: offset)
  }

  /// The number of an entry's records up to the one before `offset`; nil if this server's entry does not have that one.
  package func recordCount(in entry: UInt64, before offset: UInt64, of log: UInt64)
    throws(CommitLogError) -> UInt32?
  {
    var count: UInt32?
    try forEachRun(
      in: entry, of: [log],
      where: { $0 == log && $1.lowerBound < offset && offset <= $1.upperBound }
    ) {
      count = $0.recordsBefore + UInt32($0.count(before: offset))
    }
    return count
  }

  /// The end of a log's last run before a place. If deleted or removed runs have left the disk, it may be less.
  package func offset(before place: RunPlace, of log: PartTree, in offsets: Range<UInt64>)
    throws(CommitLogError) -> UInt64
  {
    guard log.log != 0 else {
      let stored: UInt64 = min(engine.firstOffset, offsets.lowerBound)
      guard place.entry >= firstKeptEntry else { return 0 }
      return try firstOffset(of: log, in: stored..<offsets.upperBound, fromEntry: place.entry)
    }
    return try PartSearch(log, parts).offset(before: place, start: offsets.lowerBound)
  }

  // MARK: Only for the default log, whose state does not have the entry of its start

  /// The last entry before the records from `start` on. A start that retention has moved meanwhile is as good.
  package func lastEntry(beforeDefaultStart start: UInt64) throws(CommitLogError) -> UInt64 {
    try engine.lastIndex(before: max(start, engine.offsets.lowerBound), reach: reach)
  }

  /// The entry with the deleted record before `start`, or a later one.
  package func lastDeletedEntry(beforeDefaultStart start: UInt64) throws(CommitLogError) -> UInt64 {
    guard start > engine.firstOffset else { return firstKeptEntry - 1 }
    do throws(CommitLogError) {
      return try engine.lastIndex(before: start - 1, reach: reach) + 1
    } catch .offsetTruncated {
      return .max
    }
  }

  // MARK: Only for named logs

  /// The first entry from `entry` on that may have records of these logs; `.max` if none has. `entry` must not fall between calls.
  package func firstEntry(among logs: inout [SearchedLog], from entry: UInt64)
    throws(CommitLogError) -> UInt64
  {
    try finder.firstEntry(among: &logs, from: entry)
  }

  /// The first record from `start` on with the highest timestamp, in whole units; nil if a few searches do not find it.
  package func latest(of log: PartTree, from start: UInt64, unit: UInt64) throws(CommitLogError)
    -> (offset: UInt64, timestamp: UInt64)?
  {
    var time: UInt64 = .max
    // Each miss gives the next time to try, which may be that of a deleted record.
    for _ in 0..<8 {
      var search: TimeSearch<D> = TimeSearch(for: time, in: log, from: start, parts)
      if let found = try search.run() {
        return found.timestamp >= time ? found : nil
      }
      time = search.passed / unit * unit
    }
    return nil
  }

  /// The sizes and times of the first run from `start` on that matches, and its entry. All runs after a match must match, too.
  package func first(
    of log: PartTree, from start: UInt64, where fits: (PartHeader, _ index: UInt64) -> Bool
  )
    throws(CommitLogError) -> (header: PartHeader, index: UInt64)?
  {
    try PartSearch(log, parts).first(from: start, where: fits)
  }

  /// The offset at which the first run from `start` on that this disk has begins. Throws if reading would block.
  package func firstStored(of log: PartTree, from start: UInt64, reach: Reach)
    throws(CommitLogError) -> UInt64?
  {
    let usual: Reach = exchange(&parts.loader.reach, with: min(reach, self.reach))
    defer { parts.loader.reach = usual }
    return try first(of: log, from: start) { _, _ in true }?.header.baseOffset
  }

  /// As in `PartSearch`: the offsets from `start` on that are in entries which this server lacks.
  package func offsets(of log: PartTree, from start: UInt64, inGap entries: ClosedRange<UInt64>)
    throws(CommitLogError) -> Range<UInt64>
  {
    try PartSearch(log, parts).offsets(from: start, inGap: entries)
  }
}
