import ClusterProtocol
import CommitLog
import LogAPI
import LogState

extension ResetPreview {
  /// An operator asks once, and acts on the answer, so the sample is larger than that of a lag.
  private static let effort: Int = 16

  /// Counts what a move of all slots to `start` does. Those behind it skip records, and those ahead of it repeat some.
  init(moving group: ConsumerGroup, to start: SourceStart, in lookup: SourceLookup)
    throws(CommitLogError)
  {
    self.init()
    let target: UInt64 = min(start.position, lookup.end)
    let positions: [UInt64] = group.slots.map(\.position)
    let moved: [UInt64] = positions.map { _ in target }
    let afterwards: UInt64 = try GroupLag(of: moved, in: lookup, effort: Self.effort).records
    // The lags if only the slots ahead of `target` moved, and if only those behind it did.
    let behind: GroupLag = try .init(
      of: positions.map { min($0, target) }, in: lookup, effort: Self.effort)
    let ahead: GroupLag = try .init(
      of: positions.map { max($0, target) }, in: lookup, effort: Self.effort)
    skipped = behind.records - min(behind.records, afterwards)
    repeated = afterwards - min(afterwards, ahead.records)
    estimated = behind.isEstimate || ahead.isEstimate
    if start.offsets != group.source.startOffsets {
      // The reset also changes which records after `target` belong to the source. Those in `kept` are unhandled both ways.
      let both: SourceLookup = lookup.starting(
        at: start.offsets.merging(group.source.startOffsets, uniquingKeysWith: max))
      let kept: UInt64 = try GroupLag(
        of: positions.map { max($0, target) }, in: both, effort: Self.effort
      ).records
      let all: UInt64 = try GroupLag(
        of: moved, in: lookup.starting(at: start.offsets), effort: Self.effort
      ).records
      skipped += ahead.records - min(ahead.records, kept)
      repeated = all - min(all, kept)
    }
    let oldest: UInt64 = try lookup.start()
    let blockers: Int = group.slots.count {
      $0.hasSuspect && !$0.isRedriving && oldest <= $0.position && $0.position < target
    }
    skippedBlockers = UInt32(min(UInt64(blockers), skipped))
  }
}
