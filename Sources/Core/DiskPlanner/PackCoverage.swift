/// Which entries a log's packs cover, and so which ones it has to fetch (rule 48).
package struct PackCoverage: Sendable {
  /// A pack that is damaged, or missing: a gap.
  package typealias Fault = (indexes: ClosedRange<UInt64>, isGap: Bool)

  /// The first entry of the oldest segment.
  package let floor: UInt64
  /// The last entry that packs cover, with the remote ones and the faults; 0 if there are none.
  package let lastPacked: UInt64
  private let faults: [Fault]
  private let skippable: Range<UInt64>?

  /// - Parameter skippable: once a snapshot no longer waits for the bucket, the entries that another server has evicted and
  ///   this log has not committed.
  package init(
    floor: UInt64, lastPacked: UInt64, faults: [Fault] = [], skippable: Range<UInt64>? = nil
  ) {
    (self.floor, self.lastPacked, self.faults, self.skippable) = (
      floor, lastPacked, faults, skippable
    )
  }

  func isSound(_ indexes: ClosedRange<UInt64>) -> Bool {
    !faults.contains { $0.indexes.overlaps(indexes) }
  }

  /// Whether a snapshot of the entries up to `index` may replace the log.
  package func admitsSnapshot(through index: UInt64) -> Bool {
    lastPacked >= index && !faults.contains(where: delaysSnapshot)
  }

  /// The entries to fetch next: the oldest, unless they can wait and a snapshot cannot.
  package func wanted(goal: UInt64) -> ClosedRange<UInt64>? {
    let oldest: ClosedRange<UInt64>? = faults.first?.indexes
    guard floor <= goal else { return oldest }
    let urgent: Fault? = faults.first { skippable == nil || delaysSnapshot($0) }
    return urgent?.indexes ?? (lastPacked < goal ? lastPacked + 1...goal : oldest)
  }

  /// The first of these entries that no pack has.
  package func firstUnpacked(of indexes: ClosedRange<UInt64>) -> ClosedRange<UInt64>? {
    let gap: ClosedRange<UInt64> =
      faults.first { $0.isGap && $0.indexes.overlaps(indexes) }?.indexes ?? lastPacked
      + 1...UInt64.max
    return gap.overlaps(indexes) ? gap.clamped(to: indexes) : nil
  }

  private func delaysSnapshot(_ fault: Fault) -> Bool {
    guard fault.indexes.upperBound >= floor else { return false }
    guard fault.isGap, let skippable else { return true }
    return !skippable.contains(max(floor, fault.indexes.lowerBound))
      || !skippable.contains(fault.indexes.upperBound)
  }
}
