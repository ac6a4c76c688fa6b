import CommitLog
import LogState
import Raft

/// The live records in a segment or pack, as counted from their headers. It tells without a read whether enough of them can
/// have died since to count again.
struct Census {
  /// Logs that are remembered one by one.
  private static let maxLogs = 256
  /// How long the other logs are taken as unchanged, unless the disk is full, in nanoseconds.
  private static let lifetime: UInt64 = 10_000_000_000

  /// The entry after those that were counted.
  private(set) var nextIndex: UInt64
  /// The size that the records take in a pack.
  private(set) var liveBytes: UInt64 = 0
  /// By the id of the log: the offset after its first live part, and its share of `liveBytes`.
  private var logs: [UInt64: (firstEnd: UInt64, bytes: UInt64)] = [:]
  private var otherBytes: UInt64 = 0
  private let taken: Instant
  /// `LogTable.bytes` at that time.
  private let namedBytes: UInt64

  init(from index: UInt64, _ liveness: Liveness, at now: Instant) {
    (nextIndex, taken, namedBytes) = (index, now, liveness.logs.bytes)
  }

  /// Adds the entries up to `last`.
  mutating func count(through last: UInt64, _ reader: PieceReader<some Disk>, _ liveness: Liveness)
    throws(CommitLogError)
  {
    while nextIndex <= last {
      let read = try reader.read(nextIndex...last) { part in
        guard liveness.isLive(part) else { return false }
        liveBytes += part.packedBytes
        if logs.count < Self.maxLogs || part.log == 0 || logs[part.log] != nil {
          logs[part.log, default: (part.endOffset, 0)].bytes += part.packedBytes
        } else {
          otherBytes += part.packedBytes
        }
        return false
      }
      nextIndex = read.indexes.upperBound + 1
    }
  }

  /// What is still live at least.
  func leastLiveBytes(_ run: PackingRun) -> UInt64 {
    let othersMayBeDead =
      run.liveness.logs.bytes != namedBytes
      && (run.pressure == .full || run.began.since(taken) >= Self.lifetime)
    return logs.reduce(othersMayBeDead ? 0 : otherBytes) { sum, log in
      run.liveness.isLive(log: log.key, endOffset: log.value.firstEnd) ? sum + log.value.bytes : sum
    }
  }
}
