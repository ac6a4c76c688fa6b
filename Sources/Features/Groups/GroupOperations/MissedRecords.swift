import LogAPI
import LogState
import Synchronization

/// Counts the deleted records that this server has reported to the members of each group. Every slot passes the same gap,
/// which counts once. Any thread.
final class MissedRecords: Sendable {
  private struct Count {
    var total: UInt64 = 0
    /// The latest gaps that are counted.
    var source: Range<UInt64> = 0..<0
    var queue: Range<UInt64> = 0..<0
  }

  /// By the id of the group.
  private let counts: Mutex<[UInt64: Count]> = Mutex([:])

  func total(of group: UInt64) -> UInt64 { counts.withLock { $0[group]?.total ?? 0 } }

  /// Takes the losses of a page. One of unknown size counts as one record.
  /// - Parameter start: the lowest position of the request.
  func note(_ page: SlotPage, from start: UInt64, of group: UInt64, among groups: GroupTable) {
    let known: UInt64 = page.losses.reduce(0) { $0 + $1.records }
    let end: UInt64 = known > 0 ? start &+ known : page.positions.min() ?? start
    change(group, among: groups) { count in
      let isSameGap: Bool = count.source.overlaps(start..<max(start, end))
      let new: UInt64 = Self.extend(&count.source, by: start..<max(start, end))
      count.total &+= known > 0 ? new : isSameGap ? 0 : 1
    }
  }

  func note(letters places: Range<UInt64>, of group: ConsumerGroup, among groups: GroupTable) {
    change(group.id, among: groups) { $0.total &+= Self.extend(&$0.queue, by: places) }
  }

  private func change(_ group: UInt64, among groups: GroupTable, _ body: (inout Count) -> Void) {
    counts.withLock { counts in
      if counts.count > 2 * groups.count {
        let ids: Set<UInt64> = Set(groups.all.map(\.id))
        counts = counts.filter { ids.contains($0.key) }
      }
      body(&counts[group, default: Count()])
    }
  }

  /// Returns how many positions are new.
  private static func extend(_ counted: inout Range<UInt64>, by gap: Range<UInt64>) -> UInt64 {
    let old: Range<UInt64> = gap.clamped(to: counted)
    let touches: Bool = gap.lowerBound <= counted.upperBound && counted.lowerBound <= gap.upperBound
    counted =
      touches
      ? min(gap.lowerBound, counted.lowerBound)..<max(gap.upperBound, counted.upperBound) : gap
    return (gap.upperBound - gap.lowerBound) - (old.upperBound - old.lowerBound)
  }
}
