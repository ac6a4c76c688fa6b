package import ClusterProtocol
package import CommitLog
import DiskPlanner
package import LogState
import Mutants
import Raft
package import Synchronization

/// Checkpoints of the replicated state on a replica's disk. Any thread may call these methods, even during log writes.
package final class Checkpointer<D: Disk>: Sendable {
  /// The state from which the next checkpoint is computed. The log has all entries after it.
  ///
  /// While its lock is held, no other thread changes checkpoint files or removes entries from the log's start. Take
  /// this lock before that of the log's writer.
  package let known: Mutex<ReplicatedState>
  let engine: LogEngine<D>
  let meter: SpaceMeter<D>
  private let initialMembers: [Member]

  package init(
    _ engine: LogEngine<D>, _ meter: SpaceMeter<D>, initialMembers: [Member],
    checkpointed: ReplicatedState
  ) {
    (self.engine, self.meter, self.initialMembers) = (engine, meter, initialMembers)
    known = Mutex(checkpointed)
  }

  private var checkpoints: Checkpoints<D> { engine.checkpoints }

  /// Writes missing checkpoints of closed segments: at most 16 per call, so that segments can be removed in between.
  ///
  /// - Parameters:
  ///   - applied: the last applied entry.
  ///   - earlier: the state as of an applied entry. Saves reading and applying the entries before it a second time.
  func checkpointClosedSegments(
    applied: UInt64, earlier: ReplicatedState?
  ) throws(CommitLogError) {
    guard !Mutant.segmentsRemovedWithoutState.isOn else { return }
    for _ in 0..<16 {
      let isDone = try known.withLock { (known) throws(CommitLogError) in
        let done = known.position.index
        guard engine.lastClosedIndex > done,
          let end = engine.segmentEnds.first(where: { $0 > done }), end <= applied,
          meter.room.fits(.optionalCheckpoint(meter.stateSizes.withLock { $0.skipped }))
        else { return true }
        var state = try latest(known)
        if let earlier, (done...end).contains(earlier.position.index) { state = earlier }
        try engine.advance(&state, through: end)
        guard try saveIfAfforded(state) else { return true }
        known = state
        return false
      }
      if isDone { return }
    }
  }

  /// The state from which the next checkpoint is computed. Kept in memory, because the checkpoint file may be damaged.
  private func latest(_ known: ReplicatedState) throws(CommitLogError) -> ReplicatedState {
    guard Mutant.stateFallsBackToInitialMembers.isOn else { return known }
    let range = engine.firstIndex - 1...known.position.index
    return try checkpoints.latest(in: range, of: engine)
      ?? engine.initialState(members: initialMembers)
  }

  /// Removes the oldest segment with `remove`, after the state as of its last entry is saved and verified.
  ///
  /// - Parameters:
  /// - applied: the last applied entry. Later entries are not removed.
  /// - remove: calls `mayRemove` with the segment's last entry, and removes the segment only if the result is true.
  /// - Returns: the removed segment and its last entry; nil if none was removed.
  package func removeSegment(
    applied: UInt64,
    _ remove: (
      _ mayRemove: (_ last: UInt64) throws(CommitLogError) -> Bool
    ) throws(CommitLogError) -> RetentionStep?
  ) throws(CommitLogError) -> (step: RetentionStep, last: UInt64)? {
    try known.withLock { (known) throws(CommitLogError) in
      // The first call only finds the segment. Its state is then saved without the log's lock, so that writes continue.
      var oldest: UInt64?
      _ = try remove { last in
        oldest = last
        return false
      }
      guard let last = oldest, last <= applied else { return nil }
      let before = engine.firstIndex - 1
      try keepState(through: last, applied: applied, &known)
      guard let step = try remove({ _ in true }) else { return nil }
      // Removes only the checkpoint before this segment, to avoid listing the folder each time. The next start of the
      // server removes any older ones.
      engine.reserve.claim(checkpoints[before].path)
      try checkpoints[before].remove()
      if !meter.room.fits(.optionalCheckpoint(checkpoints.ofStop.bytes)) {
        try engine.reserve.remove(checkpoints.ofStop.path)
      }
      return (step, last)
    }
  }

  /// Ensures that the state as of `last`, an applied entry, or a later state is on disk and intact.
  private func keepState(
    through last: UInt64, applied: UInt64, _ known: inout ReplicatedState
  ) throws(CommitLogError) {
    var state: ReplicatedState?
    if try !isIntact(last) {
      if let later = meter.standIn, later >= last {
        try checkpoints.pass(engine.firstIndex - 1, onTo: last)
        return meter.stateSizes.withLock { $0.standIn = (last, later) }
      }
      let computed = try knownState(through: last, known)
      state =
        Mutant.segmentsRemovedWithoutState.isOn
        ? computed : try saveForRemoval(computed, through: last, applied: applied)
    } else if known.position.index < last {
      state = try checkpoints[last].read()
    }
    // Keeps the new state in memory, because the entries from which it could be computed are about to be removed.
    if let state, state.position > known.position { known = state }
  }

  /// The state as of the entry `index`, or a later state if the entries needed to compute it are damaged.
  private func knownState(
    through index: UInt64, _ known: ReplicatedState
  ) throws(CommitLogError) -> ReplicatedState {
    do throws(CommitLogError) {
      return try state(through: index, known)
    } catch {
      guard error.isDamage, let later = try checkpoints.earliest(from: index, of: engine) else {
        throw error
      }
      return later
    }
  }

  /// The request for another server's state as of the end of the segment with the entry `index`. Needed if entries of
  /// this segment are damaged and the other servers have removed theirs: retention can remove the segment only when
  /// the state at its end is saved here. nil if it is saved already, or if the segment is not closed yet.
  package func stateRequest(behind index: UInt64) -> StateRequest? {
    guard let end = engine.segmentEnds.first(where: { $0 >= index }),
      (try? isIntact(end)) != true
    else { return nil }
    return StateRequest(engine.identity, firstIndex: end, lastIndex: end)
  }

  /// Saves another server's state, from which the next checkpoints are computed.
  ///
  /// - Returns: false if this log does not contain the state's last entry.
  package func keep(_ state: ReplicatedState) throws(CommitLogError) -> Bool {
    try known.withLock { (known) throws(CommitLogError) in
      guard !state.members.isEmpty, try engine.contains(state.position) else { return false }
      try save(state.serialized(), as: state.position.index, using: engine.reserve)
      if state.position > known.position { known = state }
      return true
    }
  }

  /// Saves the checkpoint that lets the segment up to the entry `last` go, and returns its state.
  ///
  /// The reserve covers one checkpoint of the current state. Earlier states may be larger, and a row of growing ones would use it
  /// up. So a disk without other space gets the current state, which does for all closed segments.
  private func saveForRemoval(
    _ state: ReplicatedState, through last: UInt64, applied: UInt64
  ) throws(CommitLogError) -> ReplicatedState {
    let body: [UInt8] = state.serialized()
    let most: UInt64 = max(CheckpointFile<D>.size(ofBody: body.count), meter.checkpointBytes)
    let freed: UInt64 = max(
      checkpoints[engine.firstIndex - 1].bytes, CheckpointFile<D>.size(ofBody: 0))
    if engine.featureLevel >= FeatureLevel.laterCheckpoints,
      !meter.room.fits(.state(most, freed: 0)),
      most > min(meter.checkpointBytes, freed)
    {
      do throws(CommitLogError) {
        var current: ReplicatedState = state
        try engine.advance(&current, through: applied)
        try save(current.serialized(), as: last, using: engine.reserve)
        meter.stateSizes.withLock { $0.standIn = (last, current.position.index) }
        return current
      } catch {
        // The earlier state may still fit, and needs no later entry.
        guard error.isRetryable || error.damagedSegment != nil else { throw error }
      }
    }
    try save(body, as: state.position.index, using: engine.reserve)
    return state
  }

  /// Saves a checkpoint that only shortens the next start, unless records need its space.
  private func saveIfAfforded(_ state: ReplicatedState) throws(CommitLogError) -> Bool {
    let body: [UInt8] = state.serialized()
    let bytes: UInt64 = CheckpointFile<D>.size(ofBody: body.count)
    guard meter.room.fits(.optionalCheckpoint(bytes)) else {
      meter.stateSizes.withLock { $0.skipped = bytes }
      return false
    }
    try save(body, as: state.position.index, using: nil)
    return true
  }

  /// - Parameter reserve: only for a checkpoint that lets a segment go.
  private func save(_ body: [UInt8], as index: UInt64, using reserve: Reserve<D>?)
    throws(CommitLogError)
  {
    meter.stateSizes.withLock { if $0.standIn?.name == index { $0.standIn = nil } }
    try checkpoints[index].write(serialized: body, using: reserve)
    meter.noteSaved(bodyBytes: body.count)
  }

  /// Whether both copies of the checkpoint for the entry `index` are intact on disk.
  private func isIntact(_ index: UInt64) throws(CommitLogError) -> Bool {
    do throws(CommitLogError) {
      guard let position = try checkpoints[index].positionIfIntact() else { return false }
      return try engine.contains(position)
    } catch {
      guard error.isDamage else { throw error }
      return false
    }
  }

  /// The state as of the applied entry `index`, or the earliest later state if that one can no longer be computed.
  package func state(
    through index: UInt64, _ known: ReplicatedState
  ) throws(CommitLogError) -> ReplicatedState {
    let first = engine.firstIndex
    var state = known
    if state.position.index > index {
      let initial = first == 1 ? engine.initialState(members: initialMembers) : nil
      let earlier = try checkpoints.latest(in: first - 1...index, of: engine) ?? initial
      guard let earlier else {
        return try checkpoints.earliest(from: index, of: engine) ?? known
      }
      state = earlier
    }
    try engine.advance(&state, through: index)
    return state
  }

  /// The state for another server that has lost its checkpoints; nil if the requested entry is not applied here.
  ///
  /// - Parameter applied: the last applied entry.
  package func answer(
    _ request: StateRequest, applied: UInt64
  ) throws(CommitLogError) -> ReplicatedState? {
    guard request.clusterID == "\(engine.identity.clusterID)",
      request.logID == "\(engine.identity.logInstanceID)", request.firstIndex <= applied
    else { return nil }
    return try known.withLock { (known) throws(CommitLogError) in
      let index = max(engine.firstIndex - 1, min(request.lastIndex, applied))
      return forOtherServer(try state(through: index, known))
    }
  }

  /// Calls `begin` with the serialized state for a backup, and with the last entry that the state includes. No segment is
  /// removed meanwhile. It is the state before the log's first entry, or the earliest later one if that is lost.
  /// - Parameter applied: if set, the state is that of this entry, and `begin` also gets what is live in it. A backup of only
  ///   that lacks the erased records which no sweep has reached yet.
  package func withBackupState<Value: Sendable>(
    withoutErasedAsOf applied: UInt64?,
    _ begin: ([UInt8], _ index: UInt64, LiveLogs?) throws(CommitLogError) -> Value
  ) throws(CommitLogError) -> Value {
    try known.withLock { (known) throws(CommitLogError) in
      var state: ReplicatedState = try state(
        through: max(applied ?? 0, engine.firstIndex - 1), known)
      let index: UInt64 = state.position.index
      // A backup has the evicted records itself.
      state.bucket = BucketState()
      engine.noteCommitted(index)
      guard applied != nil else { return try begin(state.serialized(), index, nil) }
      state.removeErasureTombstones()
      var liveness: Liveness = Liveness(of: state, applied: index, now: nil, sorts: true)
      liveness.isExact = true
      return try begin(state.serialized(), index, liveness.all)
    }
  }

  /// Notes in a state for another server whether the entries that it replaces may have live records.
  package func forOtherServer(_ state: ReplicatedState) -> ReplicatedState {
    var state = state
    state.isPacked =
      engine.lastPacked > 0
      || engine.featureLevel >= FeatureLevel.packs
        && state.position.index >= engine.firstIndex
    return state
  }
}

extension StateRequest {
  package init(_ identity: LogIdentity, firstIndex: UInt64, lastIndex: UInt64) {
    self.init()
    clusterID = "\(identity.clusterID)"
    logID = "\(identity.logInstanceID)"
    self.firstIndex = firstIndex
    self.lastIndex = lastIndex
  }
}
