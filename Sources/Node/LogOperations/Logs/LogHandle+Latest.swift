import CommitLog
import ReplicaAccess

/// The search for the record with the highest timestamp. May wait for the disk.
extension LogHandle {
  typealias Stamped = (offset: UInt64, timestamp: UInt64)

  /// Timestamps are compared in whole milliseconds.
  private static let unit: UInt64 = 1_000_000
  private static let maxScannedBytes: Int = 32 << 20

  /// The first record with the highest timestamp; nil if there is no record. If a deleted record's timestamp makes a search by
  /// time end early, it is the best of those that were found and of the last `maxScannedBytes`.
  func latestRecord(in group: any ReplicaAccess, reach: Reach) throws(CommitLogError) -> Stamped? {
    if let found = try LogReader(log: group.log, reach: reach).latest(
      of: parts, from: offsets.lowerBound, unit: Self.unit)
    {
      return found
    }
    var (times, best): (Range<UInt64>, Stamped?) = (0..<UInt64.max / Self.unit, nil)
    while !times.isEmpty {
      let middle: UInt64 = times.lowerBound + (times.upperBound - times.lowerBound) / 2
      guard case (let offset, let time?) = try offset(at: middle * Self.unit, reach: reach) else {
        times = times.lowerBound..<middle
        continue
      }
      guard time >= middle * Self.unit else {
        return try scanEnd(of: group, reach: reach, after: best)
      }
      best = (offset, time)
      times = min(time / Self.unit + 1, times.upperBound)..<times.upperBound
    }
    return best
  }

  /// Reads backwards, in steps that double.
  private func scanEnd(of group: any ReplicaAccess, reach: Reach, after found: Stamped?)
    throws(CommitLogError)
    -> Stamped?
  {
    let reader: LogReader<LinuxDisk> = LogReader(log: group.log, reach: reach)
    var (best, end, step, bytes): (Stamped?, UInt64, UInt64, Int) = (
      found, offsets.upperBound, 1, 0
    )
    while end > offsets.lowerBound, bytes < Self.maxScannedBytes {
      let start: UInt64 = end - min(step, end - offsets.lowerBound)
      var (cursor, outcome): (LogCursor, ReadOutcome) = (LogCursor(nextOffset: start), .run)
      while outcome == .run, bytes < Self.maxScannedBytes {
        outcome = try reader.read(
          &cursor, of: parts, limit: end, maxRecords: .max, maxBytes: 1 << 20
        ) { run in
          bytes += run.bytes.count
          for record in run.decoded where Self.precedes((record.offset, record.timestamp), best) {
            best = (record.offset, record.timestamp)
          }
        }
      }
      (end, step) = (start, 2 * step)
    }
    return best
  }

  private static func precedes(_ new: Stamped, _ best: Stamped?) -> Bool {
    best.map { (new.timestamp / unit, $0.offset) > ($0.timestamp / unit, new.offset) } ?? true
  }
}
