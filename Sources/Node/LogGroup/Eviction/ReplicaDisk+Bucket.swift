import ClusterProtocol
import CommitLog
import DiskPlanner
import LogState
import Synchronization

/// Changes of the packs that this server reads from the bucket. A job prepares each, and a packing run makes it.
extension ReplicaDisk {
  /// Waits for the bucket.
  package func perform(reading job: BucketJob) -> BucketJobResult {
    var result: BucketJobResult = BucketJobResult(isRetention: job.isRetention)
    do throws(CommitLogError) {
      switch job.work {
      case .retention(let run): result.retention = try starts.find(run)
      case .packs(let run):
        gaps.searchBucket()
        try prepareChange(run, &result)
      }
    } catch {
      result.failure = error
    }
    return result
  }

  private func prepareChange(_ run: BucketRun, _ result: inout BucketJobResult)
    throws(CommitLogError)
  {
    result.checks = run.checks
    downloaded.take()?.discard()
    guard let store = engine.options.store, featureLevel >= FeatureLevel.bucket else { return }
    let layout = DiskLayout(
      run.terms, files: engine.files(with: engine.localPacks), coverage: coverage, room: meter.room)
    var job = BucketPreparation(
      run: run, layout: layout, engine: engine, store: store, mutant: mutant, result: result)
    defer { result = job.result }
    downloaded = try job.prepare()
  }

  /// For the thread that packs. A snapshot or retention may have made the change obsolete.
  func make(_ change: BucketChange, _ run: PackingRun, _ result: inout PackingResult)
    throws(CommitLogError)
  {
    switch change {
    case .adopt(let manifest, let index):
      result.hasMadeChange = try checkpointed.withLock { (_) throws(CommitLogError) in
        try engine.adopt(manifest, by: index)
      }
    case .evict(let eviction, let index):
      let isDone: Bool = try checkpointed.withLock { (_) throws(CommitLogError) in
        try engine.evict(eviction, by: index)
      }
      // Segments go without a copy.
      while isDone, engine.segmentEnds.first ?? .max <= engine.evictedThrough {
        // The checkpoint may need it.
        meter.refillReserve()
        guard try removePackedSegment(run, &result) else { break }
      }
      result.hasMadeChange = isDone
    case .repair(let pieces): result.hasMadeChange = try store(pieces, run)
    case .fetchBack:
      guard let writer = downloaded.take() else { return }
      defer { writer.discard() }
      result.hasMadeChange = try checkpointed.withLock { (_) throws(CommitLogError) -> Bool in
        guard writer.nextIndex == engine.evictedThrough + 1 else { return false }
        return try engine.install(writer)
      }
    }
  }
}
