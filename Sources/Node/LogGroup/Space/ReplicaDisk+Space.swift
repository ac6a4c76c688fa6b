import CommitLog
import Raft
import Synchronization

/// The reserve and the free space of a replica's disk. For the thread that applies retention.
extension ReplicaDisk {
  private func plan(total: UInt64) -> SpacePlan {
    SpacePlan(
      marks, total: total, segmentBytes: UInt64(engine.options.segmentBytes),
      checkpointBytes: checkpointBytes.load(ordering: .relaxed), packs: packs)
  }

  /// Errors are ignored: the next run tries again, and the measurement shows what is missing.
  package func refillReserve() {
    let wanted = plan(total: engine.disk.space(of: engine.folder).total).reserve
    try? engine.reserve.refill(to: mutant == .reserveIsFreeSpace ? [:] : wanted)
  }

  /// Nil if the disk reports no size.
  package func measureSpace() -> SpaceMeasurement? {
    // In this order, a write in between makes the result too small, never too large.
    let (written, uses) = (writtenBytes.load(ordering: .relaxed), engine.reserve.timesUsed)
    let (unwritten, held) = (engine.unwrittenBytes, engine.reserve.held)
    let space = engine.disk.space(of: engine.folder)
    guard space.total > 0 else { return nil }
    let plan = plan(total: space.total)
    var free = space.free + unwritten + held.values.reduce(0, +)
    // A quota does not show in the free space, but keeps the reserve from being refilled.
    if uses > 0, held[.entries] == nil, plan.reserve[.entries] != nil { free -= space.free }
    return SpaceMeasurement(free: free, plan: plan, written: written, reserveUses: uses)
  }
}
