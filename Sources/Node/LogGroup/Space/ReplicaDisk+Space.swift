import CommitLog
import LogState
import Raft
import Synchronization

/// What the reserve for checkpoints is sized by.
struct StateSizes: Sendable {
  var current: StateSize
  /// The size of the newest checkpoint on disk.
  var saved: UInt64
  /// The size of the checkpoint after it, if that was left out for lack of space; otherwise 0.
  var skipped: UInt64 = 0
  /// The entry after which a checkpoint is named, and the later one whose state it has.
  var standIn: (name: UInt64, index: UInt64)?
  /// The state that the next `measureSpace` measures.
  var next: (state: ReplicatedState, growth: UInt64)?
  /// A `StateAhead`, before and after it is measured.
  var nextAhead: ReplicatedState?
  var ahead: StateSize?

  /// A full follower must not keep space for state that is deleted: it needs that space to reach the deletion.
  var planned: StateSize {
    ahead.flatMap { $0.withAllowance < current.withAllowance ? $0 : nil } ?? current
  }
}

/// The reserve and the free space of a replica's disk. For the thread that applies retention.
extension ReplicaDisk {
  /// Any thread may call this.
  func measureNext(_ state: ReplicatedState, growth: UInt64) {
    stateSizes.withLock { $0.next = (state, growth) }
  }

  /// Any thread may call this.
  func planAhead(for state: ReplicatedState?) {
    stateSizes.withLock { ($0.nextAhead, $0.ahead) = (state, state == nil ? nil : $0.ahead) }
  }

  /// The size that a checkpoint of the last measured state would have.
  var checkpointBytes: UInt64 {
    CheckpointFile<D>.size(ofBody: Int(stateSizes.withLock { $0.current.bytes }))
  }

  private func plan(total: UInt64) -> SpacePlan {
    let (state, saved): (StateSize, UInt64) = stateSizes.withLock {
      ($0.planned, max($0.saved, CheckpointFile<D>.size(ofBody: 0)))
    }
    let bytes: UInt64 = CheckpointFile<D>.size(ofBody: Int(state.bytes))
    let follows: Bool = mutant != .reserveIgnoresState
    return SpacePlan(
      marks, total: total, segmentBytes: UInt64(engine.options.segmentBytes),
      checkpointBytes: follows ? CheckpointFile<D>.size(ofBody: Int(state.withAllowance)) : saved,
      unsavedBytes: follows ? max(bytes, saved) - saved : 0, packs: packs)
  }

  /// Errors are ignored: the next run tries again, and the measurement shows what is missing.
  package func refillReserve() {
    let wanted = plan(total: engine.disk.space(of: engine.folder).total).reserve
    try? engine.reserve.refill(
      to: mutant == .reserveIsFreeSpace ? [:] : wanted, checkpointBytes: checkpointBytes)
  }

  /// Whether a checkpoint of this size leaves room for records. One of the least size is too small to matter.
  func affords(checkpoint bytes: UInt64) -> Bool {
    guard bytes > CheckpointFile<D>.size(ofBody: 0), let space = freeSpace() else { return true }
    return space.free >= space.plan.resume + bytes
  }

  /// Whether the next checkpoint fits once a snapshot's file of this size has replaced the log. Otherwise no segment could ever be removed.
  func affords(snapshot bytes: UInt64, keepsPacks: Bool) -> Bool {
    let saved: UInt64 = stateSizes.withLock { max($0.saved, CheckpointFile<D>.size(ofBody: 0)) }
    guard bytes > saved, case let free = freeBytes, free < 2 * bytes else { return true }
    let log: UInt64 =
      engine.unwrittenBytes + (keepsPacks ? engine.segmentBytes.all : engine.sizeBytes)
    let checkpoints: UInt64 = engine.checkpoints.sizes.reduce(
      engine.reserve.held[.checkpoint] ?? 0, +)
    // Such a pack is a second name of its segment.
    let linked: UInt64 = engine.localPacks.reduce(0) {
      $1.isSegment && $1.indexes.upperBound >= engine.firstIndex ? $0 + $1.bytes : $0
    }
    return free + log + checkpoints >= 2 * bytes + linked
  }

  /// Fits the reserve to the state, and measures what is left. Nil if the disk reports no size.
  package func measureSpace() -> SpaceMeasurement? {
    if let next = stateSizes.withLock({ $0.next.take() }) {
      let size: StateSize = StateSize(next.state, growth: next.growth)
      stateSizes.withLock { $0.current = size }
      refillReserve()
    }
    if let ahead = stateSizes.withLock({ $0.nextAhead }) {
      let size: StateSize = StateSize(ahead, growth: 0)
      stateSizes.withLock {
        if $0.nextAhead?.position == ahead.position { ($0.nextAhead, $0.ahead) = (nil, size) }
      }
      refillReserve()
    }
    return freeSpace()
  }

  private func freeSpace() -> SpaceMeasurement? {
    // In this order, a write in between makes the result too small, never too large.
    let (written, uses) = (writtenBytes.load(ordering: .relaxed), engine.reserve.counts)
    let (unwritten, held) = (engine.unwrittenBytes, engine.reserve.held)
    let space = engine.disk.space(of: engine.folder)
    guard space.total > 0 else { return nil }
    let plan = plan(total: space.total)
    var free = space.free + unwritten + held.values.reduce(0, +)
    // A quota does not show in the free space, but keeps the reserve from being refilled.
    if uses.all > 0, held[.entries] == nil, plan.reserve[.entries] != nil { free -= space.free }
    // Only entries can use what the open segment has taken ahead. They must not grow a state that has no room for its checkpoint.
    let needed: UInt64 = 2 * stateSizes.withLock { $0.planned.bytes }
    if space.free + (held[.checkpoint] ?? 0) < needed { free -= unwritten }
    return SpaceMeasurement(
      free: free, plan: plan, written: written, reserveUses: uses,
      state: stateSizes.withLock { $0.current })
  }
}
