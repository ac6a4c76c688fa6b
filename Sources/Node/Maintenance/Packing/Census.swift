import CommitLog
import DiskPlanner
import LogState
import Raft

/// The live records in a segment or pack, as estimated from their headers. It tells without a read whether enough of them can
/// have died since to count again.
struct Census {
  /// One log's parts in the file.
  private struct Share {
    var offsets: Range<UInt64>
    var bytes: Double = 0
    /// How many of the offsets were live.
    var count: UInt64 = 0

    /// A last deleted record that stays counts, too.
    func liveCount(_ live: LiveRecords?) -> UInt64 {
      live.map { $0.count(in: offsets) + ($0.keeps(offsets) ? 1 : 0) } ?? 0
    }
  }

  /// Logs that are remembered one by one.
  static let maxLogs = 256
  /// How long the other logs are taken as unchanged, unless the disk is full, in nanoseconds.
  private static let lifetime: UInt64 = 10_000_000_000

  /// The entry after those that were counted.
  private(set) var nextIndex: UInt64
  /// By the id of the log.
  private var logs: [UInt64: Share] = [:]
  private var otherBytes: Double = 0
  /// The true size of a pack, divided by the estimate.
  private var correction: Double = 1
  private let taken: Instant
  /// How long `likelyLiveBytes` relies on this count. It doubles while the file stays, up to a day.
  private var longLifetime: UInt64 = 600_000_000_000
  /// `LogTable.bytes` at that time.
  private let namedBytes: UInt64

  init(from index: UInt64, _ liveness: Liveness, at now: Instant, after earlier: Census? = nil) {
    (nextIndex, taken, namedBytes) = (index, now, liveness.logs.bytes)
    guard let earlier else { return }
    correction = earlier.correction
    longLifetime = max(earlier.longLifetime, 2 * min(now.since(earlier.taken), 43_200_000_000_000))
  }

  /// The size that the records take in a pack.
  var liveBytes: UInt64 { sum(others: true) { _, _ in 1 } }

  /// Adds the entries up to `last`.
  mutating func count(
    through last: UInt64, _ reader: PieceReader<some Disk>, _ liveness: Liveness,
    rest: () -> Void = {}
  )
    throws(CommitLogError)
  {
    guard nextIndex <= last else { return }
    try reader.weigh(nextIndex...last, keeping: liveness.all) { part, bytes in
      rest()
      guard logs.count < Self.maxLogs || part.log == 0 || logs[part.log] != nil else {
        return otherBytes += bytes
      }
      let old: Share = logs[part.log] ?? Share(offsets: part.offsets)
      logs[part.log] = Share(
        offsets: min(old.offsets.lowerBound, part.baseOffset)..<part.endOffset,
        bytes: old.bytes + bytes)
    }
    for (id, share) in logs { logs[id]?.count = share.liveCount(liveness.records(of: id)) }
    nextIndex = last + 1
  }

  /// Takes the size that a pack of these records has turned out to have.
  mutating func correct(to bytes: UInt64) {
    if liveBytes == 0 { (otherBytes, correction) = (1, 1) }
    correction *= Double(bytes + 1) / Double(liveBytes)
  }

  /// What is still live at least.
  func leastLiveBytes(_ run: PackingRun) -> UInt64 {
    let othersMayBeDead: Bool =
      run.liveness.logs.bytes != namedBytes
      && (run.terms.pressure == .full || run.began.since(taken) >= Self.lifetime)
    return sum(others: !othersMayBeDead) {
      $1.liveCount(run.liveness.records(of: $0)) == $1.count ? 1 : 0
    }
  }

  /// What is still live if a log's records are of one size. For a server that can wait.
  func likelyLiveBytes(_ run: PackingRun) -> UInt64 {
    guard run.began.since(taken) < longLifetime else { return leastLiveBytes(run) }
    return sum(others: true) {
      Double($1.liveCount(run.liveness.records(of: $0))) / Double(max(1, $1.count))
    }
  }

  /// Adds whole bytes, so that the order of the logs does not matter.
  private func sum(others: Bool, _ portion: (_ log: UInt64, Share) -> Double) -> UInt64 {
    let bytes: Double = logs.reduce(others ? otherBytes.rounded(.up) : 0) {
      $0 + ($1.value.bytes * portion($1.key, $1.value)).rounded(.up)
    }
    return UInt64(bytes * correction)
  }
}
