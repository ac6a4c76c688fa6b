import CommitLog
import DiskPlanner

/// Changes of the packs that this server reads from the bucket. A job prepares each, and a packing run makes it.
extension MaintenanceExecutor {
  /// Waits for the bucket.
  package func perform(reading job: BucketJob) -> BucketJobResult {
    var result: BucketJobResult = BucketJobResult(isRetention: job.isRetention)
    do throws(CommitLogError) {
      switch job {
      case .retention(let run): result.retention = try starts.find(run)
      case .packs(let run):
        gaps.searchBucket()
        result.checks = run.checks
        downloaded.take()?.discard()
        guard let store = engine.options.store, featureLevel >= FeatureLevel.bucket else { break }
        let files: [LogFile] = engine.files(with: engine.localPacks)
        let layout = DiskLayout(run.terms, files: files, coverage: coverage, room: meter.room)
        var next = BucketPreparation(
          run: run, layout: layout, engine: engine, store: store, result: result)
        defer { result = next.result }
        downloaded = try next.prepare()
      }
    } catch {
      result.failure = error
    }
    return result
  }

  /// For the thread that packs. A snapshot or retention may have made the change obsolete.
  func make(_ change: BucketChange, _ run: PackingRun, _ result: inout PackingResult)
    throws(CommitLogError)
  {
    switch change {
    case .adopt(let manifest, let index):
      result.hasMadeChange = try exclusively(engine.adopt(manifest, by: index))
    case .evict(let eviction, let index):
      let isDone: Bool = try exclusively(engine.evict(eviction, by: index))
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
      result.hasMadeChange = try exclusively(
        writer.nextIndex == engine.evictedThrough + 1 ? engine.install(writer) : false)
    }
  }
}
