import CommitLog

/// The leader epochs of one log, by which Kafka's consumers learn that offsets were used again (KIP-320; rule 49).
///
/// A consumer keeps the epoch in which it has got its position. When it sees a later one, it asks which of its records were
/// given up since. Each term raises the epoch, because librdkafka 2.4 to 2.6 follows no new leader otherwise. Clients ignore an
/// epoch below one that they have seen, even in entries that a restore has lost. So it is a time: the seconds since 2020.
package struct LeaderEpochs: Sendable {
  /// Seconds from 1970 to 2020.
  private static let origin: UInt64 = 1_577_836_800
  /// For clocks that are far off. Lower epochs are a client's default, or come from Kafka. Higher ones are left for `next`.
  private static let times: ClosedRange<UInt64> = 1 << 24...UInt64(Int32.max) - 1 << 24
  /// How many seconds quick elections may put the epoch ahead of a correct clock.
  private static let maxLead: Int32 = 3_600
  /// The most that `next` adds for a clock that is behind.
  private static let maxStep: UInt64 = 200_000

  package let current: Int32
  /// Earlier epochs belong to another log with this name.
  private let created: Int32
  private let histories: [(firstEpoch: Int32, start: UInt64)]

  /// - Parameters:
  ///   - created: the log's creation, in nanoseconds since 1970.
  ///   - histories: oldest first, each with the log's end at its beginning.
  init(cluster: Int32, created: UInt64, histories: [(firstEpoch: Int32, start: UInt64)]) {
    (self.created, self.histories) = (Self.epoch(at: created), histories)
    current = max(cluster, self.created)
  }

  /// The offset from which on the records that a consumer could read in `epoch` were given up; nil if none was.
  package func firstLost(since epoch: Int32) -> UInt64? {
    guard epoch >= Self.times.lowerBound else { return nil }
    return epoch < created ? 0 : histories.first { $0.firstEpoch > epoch }?.start
  }

  /// Whether a consumer may have reached `offset` by reading records that were given up.
  package func isAbandoned(_ offset: UInt64, of epoch: Int32) -> Bool {
    epoch > current || offset > firstLost(since: epoch) ?? .max
  }

  /// Whether a consumer with this epoch, or with -1 for none, may have got its position before records were given up.
  package func mayPrecedeLoss(_ epoch: Int32) -> Bool {
    histories.last.map { epoch < $0.firstEpoch } ?? false
  }

  /// - Parameter time: in nanoseconds since 1970.
  static func epoch(at time: UInt64) -> Int32 {
    let seconds: UInt64 = max(origin, time / 1_000_000_000) - origin
    return Int32(min(max(seconds, times.lowerBound), times.upperBound))
  }

  /// The epoch of the term that begins with the entry `first`. It is above those of all logs. If a history begins with a clock
  /// that is behind, the length of the term's jump, as a day or two, has to cover the epochs of the lost entries.
  static func next(after latest: Int32, _ tail: LogTail, _ first: FrameHeader) -> Int32 {
    let used: Int32 = max(latest, epoch(at: tail.lastLogTime))
    let time: Int32 = epoch(at: first.logTime)
    let isBehind: Bool = first.logTime <= tail.lastLogTime || used - time > maxLead
    let step: UInt64 =
      isBehind && Histories.isJump(from: tail.lastTerm, to: first.term)
      ? min(first.term - tail.lastTerm, maxStep) : 1
    return max(time, Int32(clamping: UInt64(used) + step))
  }
}
