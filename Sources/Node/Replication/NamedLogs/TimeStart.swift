package import CommitLog
package import LogState

/// The start of a read of several logs at a time.
///
/// Each log begins at its first record with that timestamp or a later one, as for Kafka's clients. Producers choose the
/// timestamps, so these records can lie far apart in the order of commits. The read's place is the entry of the first of them.
/// Other logs may have records after that place but before their own start. `OrderPosition.cursors` passes those, and a server
/// finds these offsets again from the two numbers here. After `lastEntry`, the place alone is enough.
package struct TimeStart: Sendable, Equatable {
  /// In nanoseconds since 1970.
  package let time: UInt64
  /// The last entry with a record that is passed. Later records are read whatever their timestamps.
  package let lastEntry: UInt64

  package init(time: UInt64, lastEntry: UInt64) {
    self.time = time
    self.lastEntry = lastEntry
  }
}

extension OrderReader {
  /// Moves a position before the oldest records of the wanted logs to a time.
  package func seek(
    _ position: inout OrderPosition, toTime time: UInt64, _ logs: Logs,
    _ isWanted: (LogLabel) -> Bool
  ) throws(CommitLogError) {
    var starts: [(log: UInt64, offset: UInt64)] = []
    var first: UInt64 = logs.index + 1
    for log in logs.labels where isWanted(log) {
      let offset: UInt64 = try offset(at: time, of: log.id, logs)
      starts.append((log.id, offset))
      first = min(first, try entry(of: log.id, from: offset, logs) ?? .max)
    }
    position.index = max(position.index, first)
    var lastEntry: UInt64 = 0
    for (id, offset) in starts {
      let end: UInt64 = logs.parts(of: id).removed.endOfKept(before: offset)
      guard end > logs.offsets(of: id).lowerBound,
        let passed = try entry(of: id, from: end - 1, logs), passed >= position.index
      else { continue }
      position.cursors[id] = offset
      lastEntry = max(lastEntry, passed)
    }
    guard lastEntry > 0 else { return }
    position.timeStart = TimeStart(time: time, lastEntry: lastEntry)
    position.deletedAsOf = max(position.deletedAsOf, lastEntry)
  }

  /// The `cursors` of a position that a client has sent, by its `timeStart`.
  package func startOffsets(
    at position: OrderPosition, _ logs: Logs, _ isWanted: (LogLabel) -> Bool
  ) throws(CommitLogError) -> [UInt64: UInt64] {
    guard let start = position.timeStart else { return [:] }
    var offsets: [UInt64: UInt64] = [:]
    for log in logs.labels where isWanted(log) {
      let later: UInt64 = try reader.firstOffset(
        of: logs.parts(of: log.id), in: logs.offsets(of: log.id),
        fromEntry: min(start.lastEntry, logs.index) + 1)
      let offset: UInt64 = min(later, try offset(at: start.time, of: log.id, logs))
      // Deleted records at the start may be lost ones.
      if offset > logs.offsets(of: log.id).lowerBound { offsets[log.id] = offset }
    }
    return offsets
  }

  private func offset(at time: UInt64, of id: UInt64, _ logs: Logs) throws(CommitLogError) -> UInt64
  {
    let offsets: Range<UInt64> = logs.offsets(of: id)
    let found: UInt64? = try reader.offset(at: time, of: logs.parts(of: id), in: offsets)?.offset
    return min(found ?? .max, offsets.upperBound)
  }
}
