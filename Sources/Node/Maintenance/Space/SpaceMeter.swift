package import CommitLog
package import DiskPlanner
package import LogState
import Mutants
import Raft
package import Synchronization

/// What the reserve for checkpoints is sized by.
struct StateSizes: Sendable {
  var current: StateSize
  /// The size of the newest checkpoint on disk.
  var saved: UInt64
  /// The size of the checkpoint after it, if that was left out for lack of space; otherwise 0.
  var skipped: UInt64 = 0
  /// The entry after which a checkpoint is named, and the later one whose state it has.
  var standIn: (name: UInt64, index: UInt64)?
  /// The state that the next `measure` measures.
  var next: (state: ReplicatedState, growth: UInt64)?
  /// A `StateAhead`, before and after it is measured.
  var nextAhead: ReplicatedState?
  var ahead: StateSize?

  /// A full follower must not keep space for state that is deleted: it needs that space to reach the deletion.
  var planned: StateSize {
    ahead.flatMap { $0.withAllowance < current.withAllowance ? $0 : nil } ?? current
  }
}

/// Measures a replica's disk, and keeps its reserve filled.
package final class SpaceMeter<D: Disk>: Sendable {
  /// The bytes of all entries that this process has written.
  package let writtenBytes: Atomic<UInt64> = Atomic(0)
  /// Never held during other work, so the event loop may take it.
  let stateSizes: Mutex<StateSizes>
  private let engine: LogEngine<D>
  private let marks: FreeSpace

  package init(
    _ engine: LogEngine<D>, applied: ReplicatedState, settings: MaintenanceSettings
  ) {
    (self.engine, marks) = (engine, settings.freeSpace)
    let floor: UInt64 = engine.firstIndex - 1
    stateSizes = Mutex(
      StateSizes(
        current: StateSize(applied, growth: 0), saved: engine.checkpoints.sizes.last ?? 0,
        standIn: (try? engine.checkpoints[floor].positionIfIntact()).map { (floor, $0.index) }))
  }

  /// Any thread may ask, but may have to wait for the disk.
  package var room: DiskRoom { measureRoom()?.room ?? .unlimited }

  /// The entry whose state the oldest checkpoint has, if that is in the log and not before it.
  var standIn: UInt64? {
    guard let (name, index) = stateSizes.withLock({ $0.standIn }), name + 1 == engine.firstIndex,
      index > name
    else { return nil }
    return index
  }

  package func noteSaved(bodyBytes: Int) {
    stateSizes.withLock { ($0.saved, $0.skipped) = (CheckpointFile<D>.size(ofBody: bodyBytes), 0) }
  }

  /// Any thread may call this.
  package func measureNext(_ state: ReplicatedState, growth: UInt64) {
    stateSizes.withLock { $0.next = (state, growth) }
  }

  /// Any thread may call this.
  package func planAhead(for state: ReplicatedState?) {
    stateSizes.withLock { ($0.nextAhead, $0.ahead) = (state, state == nil ? nil : $0.ahead) }
  }

  /// The size that a checkpoint of the last measured state would have.
  package var checkpointBytes: UInt64 {
    CheckpointFile<D>.size(ofBody: Int(stateSizes.withLock { $0.current.bytes }))
  }

  private func plan(total: UInt64) -> SpacePlan {
    let (state, saved): (StateSize, UInt64) = stateSizes.withLock {
      ($0.planned, max($0.saved, CheckpointFile<D>.size(ofBody: 0)))
    }
    let bytes: UInt64 = CheckpointFile<D>.size(ofBody: Int(state.bytes))
    let follows: Bool = !Mutant.reserveIgnoresState.isOn
    return SpacePlan(
      marks, total: total, segmentBytes: UInt64(engine.options.segmentBytes),
      checkpointBytes: follows ? CheckpointFile<D>.size(ofBody: Int(state.withAllowance)) : saved,
      unsavedBytes: follows ? max(bytes, saved) - saved : 0)
  }

  /// Errors are ignored: the next run tries again, and the measurement shows what is missing.
  package func refillReserve() {
    let wanted = plan(total: engine.disk.space(of: engine.folder).total).reserve
    try? engine.reserve.refill(
      to: Mutant.reserveIsFreeSpace.isOn ? ReserveSizes() : wanted, checkpointBytes: checkpointBytes
    )
  }

  /// Whether a snapshot's file of this size may replace the log.
  package func hasRoom(forSnapshot bytes: UInt64, keepsPacks: Bool) -> Bool {
    guard bytes > stateSizes.withLock({ max($0.saved, CheckpointFile<D>.size(ofBody: 0)) }) else {
      return true
    }
    let log: UInt64 =
      engine.unwrittenBytes + (keepsPacks ? engine.segmentBytes.all : engine.sizeBytes)
    let checkpoints: UInt64 = engine.checkpoints.sizes.reduce(
      engine.reserve.held.checkpoint, +)
    // Such a pack is a second name of its segment.
    let linked: UInt64 = engine.localPacks.reduce(0) {
      $1.isSegment && $1.indexes.upperBound >= engine.firstIndex ? $0 + $1.bytes : $0
    }
    return room.fits(.state(bytes, freed: max(log + checkpoints, linked) - linked))
  }

  /// Fits the reserve to the state, and measures what is left. Nil if the disk reports no size.
  package func measure() -> SpaceMeasurement? {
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
    // In this order, a write in between makes the result too small, never too large.
    let (written, uses) = (writtenBytes.load(ordering: .relaxed), engine.reserve.counts)
    guard let (room, plan) = measureRoom() else { return nil }
    return SpaceMeasurement(
      free: room.free, plan: plan, written: written, reserveUses: uses,
      state: stateSizes.withLock { $0.current })
  }

  private func measureRoom() -> (room: DiskRoom, plan: SpacePlan)? {
    let (unwritten, held) = (engine.unwrittenBytes, engine.reserve.held)
    let space: DiskSpace = engine.disk.space(of: engine.folder)
    guard space.total > 0 else { return nil }
    let plan: SpacePlan = plan(total: space.total)
    let unused: UInt64 = min(space.free, DiskRoom.unlimited.free)
    // A quota does not show in the unused space, but keeps the reserve from being refilled.
    let isOverQuota: Bool =
      engine.reserve.timesUsed > 0 && held.entries == 0 && plan.reserve.entries > 0
    var room = DiskRoom(
      unused: unused, free: held.all + (isOverQuota ? 0 : unused),
      reserveForPack: engine.reserve.largestFile, endOfFull: plan.resume, endOfLow: plan.endOfLow)
    room.free += engine.reserve.awaitedBytes
    // Only entries can use what the open segment has taken ahead. They must not grow a state that has no room for its checkpoint.
    if room.fits(.state(stateSizes.withLock { $0.planned.bytes }, freed: held.checkpoint)) {
      room.free += unwritten
    }
    return (room, plan)
  }
}
