package import CommitLog
package import Raft

/// Decides when a replica's disk gets retention, compaction, packing and eviction. It takes events and `ReplicaFacts`, and
/// returns steps. It reads what the log's engine has in memory, and leaves the files to `MaintenanceExecutor`.
///
/// The events that need no facts are methods, because some occur in every turn.
package final class MaintenanceScheduler<D: Disk> {
  /// Keeps new jobs from starting. Only tests set it.
  package var isPaused: Bool = false
  package let keyIndexBudget: KeyIndexBudget
  package let packing: PackingSchedule

  let settings: MaintenanceSettings
  let executor: MaintenanceExecutor<D>
  let retention: RetentionSchedule
  var compaction: CompactionSchedule
  var fetcher: PackFetcher
  /// Nil without a bucket.
  let bucket: BucketSchedule?

  package init(
    of id: NodeID, _ executor: MaintenanceExecutor<D>, _ settings: MaintenanceSettings,
    lastIndex: UInt64, at now: Instant
  ) {
    (self.executor, self.settings) = (executor, settings)
    keyIndexBudget = KeyIndexBudget(settings.compaction)
    retention = RetentionSchedule(
      every: settings.retentionInterval, from: now, lastIndex: lastIndex)
    packing = PackingSchedule(hasFaults: executor.engine.packs.contains { !$0.isSound })
    compaction = CompactionSchedule(settings, keyIndexBudget)
    fetcher = PackFetcher(of: id)
    bucket = executor.engine.options.store == nil ? nil : BucketSchedule(settings)
  }

  var engine: LogEngine<D> { executor.engine }

  package var compactionStatus: CompactionStatus { compaction.status }

  package var isRunningJob: Bool {
    retention.timer.isRunning || packing.timer.isRunning || compaction.timer.isRunning
      || fetcher.isFetching || bucket?.isRunningJob == true
  }

  /// The applied entry as of which the last retention run, and the jobs that follow from it, have left nothing to do; nil while
  /// there is work. Time alone can bring more.
  package var idleIndex: UInt64? {
    !isRunningJob && packing.timer.isIdle && compaction.timer.isIdle ? retention.settledIndex : nil
  }

  /// Makes `idleIndex` wait for a retention run that begins from now on.
  package func recheck(at now: Instant) { retention.recheck(at: now) }

  /// When `dueTask` has the next one.
  package func deadline(applied: UInt64) -> Instant {
    guard !isPaused else { return .never }
    return min(min(retention.timer.due, packing.timer.due), compaction.due(applied: applied))
  }

  package func dueTask(applied: UInt64, at now: Instant) -> MaintenanceTask? {
    guard now >= deadline(applied: applied) else { return nil }
    return now >= retention.timer.due
      ? .retention : now >= packing.timer.due ? .packing : .compaction
  }

  package func handle(_ event: MaintenanceEvent, _ facts: ReplicaFacts) -> [MaintenanceStep] {
    switch event {
    case .due(.retention): return [startRetention(facts)]
    case .due(.packing): return startPacking(facts)
    case .due(.compaction): return compaction.begin(facts)
    case .returned(let result): return changes(by: result, facts)
    case .ended(.retention(let result)):
      checkMissingRecords(facts)
      packSoon(facts)
      return startBucketJobs(facts) + retention.end(result, at: facts.now)
    case .ended(.packing(let result)): return endPacking(result, facts)
    case .ended(.compaction(let result)): return compaction.end(result, facts)
    case .ended(.bucket(let result)):
      if result.change != nil { packNow(facts.now) }
      return bucket?.end(result, at: facts.now) ?? []
    case .ended(.fetch(let pieces)):
      fetcher.answered(pieces)
      if pieces == nil { retryPacking(after: facts.now) } else { packNow(facts.now) }
    case .ended(.referral(let referral)):
      // The next request goes to another server, which may still have the records.
      fetcher.referred(by: referral, at: facts.now)
      retryPacking(after: facts.now)
      bucket?.referral = referral
      return startBucketJobs(facts)
    case .logOpened: checkMissingRecords(facts)
    case .packingWanted: packSoon(facts)
    case .manifestChanged: return startBucketJobs(facts)
    }
    return []
  }

  /// What a job's result means for the replica.
  private func changes(by result: MaintenanceResult, _ facts: ReplicaFacts) -> [MaintenanceStep] {
    func fence(after error: CommitLogError?) -> [MaintenanceStep] {
      if case .poisoned(let why) = error { [.fence(.poisoned(why: why))] } else { [] }
    }
    switch result {
    case .retention(.success(.removed(_, let last))): return [.forgetEntries(through: last)]
    case .retention(.success(let found)): return entries(for: found, facts)
    case .retention(.failure(let error)): return fence(after: error)
    case .packing(let result):
      guard let (last, bytes) = result.removed else { return fence(after: result.failure) }
      return [.forgetEntries(through: last), .report(.packed(through: last, bytes: bytes))]
        + fence(after: result.failure)
    case .bucket(let result):
      guard let error = result.failure else { return entries(for: result.retention, facts) }
      return error.damagedSegment == nil ? fence(after: error) : [.repair(error)]
    case .compaction, .fetch, .referral: return []
    }
  }

  // MARK: Events without facts

  /// A log's start has moved, or the disk has to be measured, which follows each retention run.
  package func retainNow(_ now: Instant) { retention.timer.next = now }

  /// Answers the command `id` when a retention run that begins from now on has nothing left to remove.
  package func awaitRemoval(_ id: UInt64, at now: Instant) { retention.wait(id, at: now) }

  package func packNow(_ now: Instant) { packing.timer.next = now }

  package func retryPacking(after now: Instant) { packing.retry(after: now) }

  /// Replaces the segment with the damaged entry `index` by a pack from another server, which has packed its copy.
  package func replaceByPack(_ index: UInt64, at now: Instant) {
    packing.replaceSegment(endingAt: engine.segmentEnds.first { $0 >= index } ?? 0, at: now)
  }

  /// Call whenever an appended entry may be lost.
  package func stopCompaction() { compaction.stop() }

  /// Whether `manifestChanged` has to follow, because the last call had another name.
  package func isNew(manifest name: @autoclosure () -> String) -> Bool {
    bucket?.isNew(name()) ?? false
  }
}
