import ClusterProtocol
import LogState
package import Maintenance
import Mutants
import Raft
package import CommitLog
import DiskPlanner
import Synchronization

/// A replica's files. One thread performs jobs, one at a time. Another thread may save checkpoints and remove segments
/// in parallel, which can take seconds.
package final class ReplicaDisk<D: Disk>: @unchecked Sendable {
  // Safe: `engine` is Sendable, and only the disk thread uses `hardState`, `lastError`, `failure` and `single`.
  package let engine: LogEngine<D>
  private var hardState: HardStateFile<D.File>
  package let meter: SpaceMeter<D>
  package let checkpointer: Checkpointer<D>
  package let maintenance: MaintenanceExecutor<D>
  /// Highest feature level that this server supports.
  let featureLevel: UInt32
  /// The error of the last failed write in the current list of jobs.
  private var lastError: CommitLogError?
  /// The first failure of a job. All later jobs fail too, because they may depend on the failed one.
  private var failure: CommitLogError?
  /// The batch of a single write while that runs. Kept for its memory.
  private var single: [FrameBatch] = []

  init(
    _ engine: LogEngine<D>, _ hardState: HardStateFile<D.File>, initialMembers: [Member],
    checkpointed: ReplicatedState, applied: ReplicatedState, settings: Replica<D>.Settings
  ) {
    featureLevel = settings.featureLevel
    (self.engine, self.hardState) = (engine, hardState)
    meter = SpaceMeter(engine, applied: applied, settings: settings.maintenance)
    checkpointer = Checkpointer(
      engine, meter, initialMembers: initialMembers, checkpointed: checkpointed)
    maintenance = MaintenanceExecutor(checkpointer, applied: applied, featureLevel: featureLevel)
  }

  /// Performs jobs in order, and combines consecutive writes into as few writes and fsyncs as segments allow. Stops at
  /// the first job that fails or finds the disk full. After a failure, all later jobs fail.
  package func perform(_ jobs: [DiskJob]) -> DiskTurn {
    if let failure { return DiskTurn(results: [.failed(failure)], left: []) }
    var turn = DiskTurn(results: [], left: [])
    lastError = nil
    var next = 0
    while next < jobs.count {
      var end: Int = next
      while end < jobs.count, jobs[end].isWrite { end += 1 }
      if end - next > 1 {
        next += write(Array(jobs[next..<end]), &turn)
      } else {
        turn.results.append(perform(jobs[next]))
        next += 1
      }
      switch turn.results.last {
      case .failed(let error):
        failure = error
        return turn
      case .full:
        turn.diskFullError = lastError
        let rest = jobs[(next - 1)...]
        turn.left = rest.filter { !$0.isSave }
        // Saves term and vote even if the disk is full: their file needs no more space, and elections go on (rule 39).
        for save in rest where save.isSave { turn.results.append(perform(save)) }
        for case .failed(let error) in turn.results { failure = failure ?? error }
        return turn
      default: break
      }
    }
    return turn
  }

  /// Performs several writes at once. Returns how many of the jobs now have a result.
  private func write(_ jobs: [DiskJob], _ turn: inout DiskTurn) -> Int {
    var batches: [FrameBatch] = []
    var mark: UInt64 = 0
    for case .write(let batch, _, let own) in jobs {
      mark = max(mark, own)
      batches.append(batch)
    }
    let (written, error) = write(batches, mark: mark)
    for case .write(let batch, let ticket, _) in jobs[..<written] {
      turn.results.append(.written(ticket: ticket, batch))
    }
    guard let error else { return written }
    lastError = error
    turn.results.append(error.isRetryable ? .full : .failed(error))
    return written + 1
  }

  /// Writes entries. If `mark` includes one of them, saves the commit mark, too.
  private func write(
    _ batches: [FrameBatch], mark: UInt64
  ) -> (written: Int, error: CommitLogError?) {
    let result = engine.write(batches, committed: mark)
    for place in 0..<result.written {
      meter.writtenBytes.add(UInt64(batches[place].bytes), ordering: .relaxed)
    }
    guard result.written > 0, mark >= batches[0].firstIndex ?? .max else { return result }
    do { try engine.saveCommitMark(mark) } catch { return (0, error) }
    return result
  }

  /// Makes sure that a restart applies the log up to this applied entry, without waiting for a leader. Returns whether it will.
  /// Any thread may call this, but it waits for the disk.
  package func confirm(through index: UInt64) -> Bool {
    if Mutant.confirmsBeforeSave.isOn { return true }
    // A failure poisons the log, and the next run of retention reports it.
    if engine.savedCommitMark < index { try? engine.saveCommitMark(index) }
    return engine.savedCommitMark >= index
  }

  /// A snapshot for a follower: the state before the log's first entry. Any thread may call this.
  /// - Parameters:
  ///   - liveness: nil if the members cannot fetch packed records.
  ///   - room: the follower's. If it is too small, a log with packs sends its current state, if deletions have made that smaller.
  package func readSnapshot(session: UInt64, _ liveness: Liveness?, room: UInt64 = .max)
    -> Result<StateSnapshot, CommitLogError>
  {
    let first: Result<StateSnapshot, CommitLogError> = snapshot(through: 0, session, liveness)
    guard case .success(let old) = first, old.cost > room,
      case let size = CheckpointFile<D>.size(ofBody: old.count),
      size > CheckpointFile<D>.size(ofBody: 0),
      engine.lastPacked > 0, engine.featureLevel >= FeatureLevel.laterCheckpoints, let liveness,
      case .success(let current) = snapshot(through: liveness.index, session, liveness),
      CheckpointFile<D>.size(ofBody: current.count) < size
    else { return first }
    return .success(current)
  }

  /// The snapshot as of the applied entry `index`, or the earliest later one that this log can give.
  private func snapshot(through index: UInt64, _ session: UInt64, _ liveness: Liveness?)
    -> Result<StateSnapshot, CommitLogError>
  {
    Result { () throws(CommitLogError) in
      var state = try checkpointer.known.withLock { (known) throws(CommitLogError) in
        checkpointer.forOtherServer(
          try checkpointer.state(through: max(index, engine.firstIndex - 1), known))
      }
      // The follower may have the only copy of what this server lacks, so it must keep its log until it has packs.
      if let liveness, maintenance.missing.lacksRecords(liveness) { state.isPacked = true }
      if Mutant.isAnyOn { state.damageByMutant(latest: state) }
      return StateSnapshot(session: session, position: state.position, bytes: state.serialized())
    }
  }

  /// Replaces the log with a snapshot. If a crash interrupts this, either the old log is still intact, or the next
  /// start of the server completes the replacement.
  private func install(_ snapshot: StateSnapshot) throws(CommitLogError) -> DiskResult {
    let bytes: [UInt8] = snapshot.bytes
    // If the leader's snapshot is invalid, ignore it, as if it had been lost on the network. It may have no members: a log
    // that the library has written names them after its records, and a leader that has joined later knows none before.
    guard let state = try? ReplicatedState(serialized: bytes),
      state.position == snapshot.position
    else { return .notInstalled }
    guard state.featureLevel <= featureLevel else {
      throw .laterVersion(what: "the leader's snapshot", level: state.featureLevel)
    }
    return try checkpointer.known.withLock { (known) throws(CommitLogError) in
      // The old log may have one of only two copies of a record. It stays until there is another one on this disk (rule 48).
      guard
        !state.isPacked || maintenance.coverage.admitsSnapshot(through: state.position.index)
          || Mutant.snapshotBeforeFetch.isOn
      else { return .needsPacks(snapshot) }
      let size: UInt64 = CheckpointFile<D>.size(ofBody: bytes.count)
      guard meter.hasRoom(forSnapshot: size, keepsPacks: state.isPacked) else {
        return .needsSpace(state.position)
      }
      if Mutant.snapshotInstalledBeforeDurable.isOn { try engine.restart(state.restart) }
      do throws(CommitLogError) {
        try engine.raiseFeatureLevel(to: state.featureLevel)
        // A small one would take the file that the new log needs.
        let isLarge: Bool = size > CheckpointFile<D>.size(ofBody: 0)
        try engine.checkpoints.snapshot.write(
          serialized: bytes, using: isLarge ? engine.reserve : nil)
      } catch {
        if case .diskFull = error { return .needsSpace(state.position) }
        guard error.isRetryable else { throw error }
        return .notInstalled
      }
      try engine.restart(state.restart)
      try engine.checkpoints.adoptSnapshot(state)
      known = state
      meter.noteSaved(bodyBytes: bytes.count)
      return .installed(state, bytes: UInt64(bytes.count))
    }
  }

  func perform(_ job: DiskJob) -> DiskResult {
    do throws(CommitLogError) {
      switch job {
      case .save(let state):
        try hardState.save(state)
        return .saved
      case .truncate(let index):
        try engine.truncateSuffix(fromIndex: index)
        return .truncated
      case .write(let batch, let ticket, let mark):
        single.append(batch)
        let (_, error) = write(single, mark: mark)
        single.removeLast()
        guard let error else { return .written(ticket: ticket, batch) }
        lastError = error
        guard error.isRetryable else { throw error }
        return .full
      case .confirmTail:
        // Clears the recorded loss first. After a crash before the next step, the next start records the loss again.
        try hardState.note(nil)
        try engine.confirmTail()
        return .confirmed
      case .raiseLevel(let level):
        do throws(CommitLogError) {
          try engine.raiseFeatureLevel(to: level)
        } catch {
          lastError = error
          guard error.isRetryable else { throw error }
          return .full
        }
        return .raised
      case .install(let snapshot): return try install(snapshot)
      }
    } catch {
      return .failed(error)
    }
  }
}
