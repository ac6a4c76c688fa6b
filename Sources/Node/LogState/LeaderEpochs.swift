import CommitLog

/// The leader epochs of one log, by which Kafka's consumers learn that offsets were used again (KIP-320; rule 49).
///
/// A consumer keeps the epoch in which it has got its position. When it sees a later one, it asks where its own has ended.
/// Elections give up no committed records, so only a new history and the creation of the log begin an epoch. Clients ignore
/// an epoch below one that they have seen, even in an abandoned history. So it is a time: the seconds since 2020.
package struct LeaderEpochs: Sendable {
  /// How far the records that a consumer could read in some epoch are still those of this log.
  package enum End: Equatable, Sendable {
    /// None was given up.
    case open
    case before(UInt64)
    /// The epoch belongs to an abandoned history, of which nothing is known.
    case unknown
  }

  /// Seconds from 1970 to 2020.
  private static let origin: UInt64 = 1_577_836_800
  /// For clocks that are far off. Lower epochs are a client's default, or come from Kafka. Higher ones are left for `next`.
  private static let times: ClosedRange<UInt64> = 1 << 24...UInt64(Int32.max) - 1 << 24
  /// The most that `next` adds for a clock that is behind.
  private static let maxStep: UInt64 = 200_000

  package private(set) var current: Int32
  /// Earlier epochs belong to another log with this name.
  private let created: Int32
  /// Oldest first.
  private var ended: [(epoch: Int32, end: UInt64)] = []

  /// - Parameter created: the log's creation, in nanoseconds since 1970.
  init(first: Int32, created: UInt64) {
    self.created = Self.epoch(at: created)
    current = max(first, self.created)
  }

  /// - Parameter offset: the log's end at that time.
  mutating func begin(_ epoch: Int32, at offset: UInt64) {
    guard epoch > current else { return }
    ended.append((current, offset))
    current = epoch
  }

  package func end(of epoch: Int32) -> End {
    if epoch == current || epoch < Self.times.lowerBound { return .open }
    if epoch < created { return .before(0) }
    return ended.first { $0.epoch == epoch }.map { .before($0.end) } ?? .unknown
  }

  /// Whether a consumer may have reached `offset` by reading records that were given up.
  package func isAbandoned(_ offset: UInt64, of epoch: Int32) -> Bool {
    switch end(of: epoch) {
    case .open: false
    case .before(let end): offset > end
    case .unknown: offset > 0
    }
  }

  /// - Parameter time: in nanoseconds since 1970.
  static func epoch(at time: UInt64) -> Int32 {
    let seconds: UInt64 = max(origin, time / 1_000_000_000) - origin
    return Int32(min(max(seconds, times.lowerBound), times.upperBound))
  }

  /// The epoch of the history that begins with the entry `first`. It is above those of all logs. If the clock is behind, the
  /// random length of the term's jump keeps it apart from those of abandoned histories.
  static func next(after latest: Int32, _ tail: LogTail, _ first: FrameHeader) -> Int32 {
    let used: Int32 = max(latest, epoch(at: tail.lastLogTime))
    let time: Int32 = epoch(at: first.logTime)
    guard time < used || first.logTime <= tail.lastLogTime else { return max(time, used + 1) }
    return Int32(clamping: UInt64(used) + min(first.term - tail.lastTerm, maxStep))
  }
}
