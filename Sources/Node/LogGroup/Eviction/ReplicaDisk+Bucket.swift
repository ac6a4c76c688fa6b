import CommitLog
import LogState
import Synchronization

/// Changes of the packs that this server reads from the bucket. A job prepares each, and holds no lock while it waits.
extension ReplicaDisk {
  /// Waits for the bucket.
  package func perform(reading job: BucketJob) -> BucketJobResult {
    var result: BucketJobResult = BucketJobResult(isRetention: job.isRetention)
    do throws(CommitLogError) {
      switch job.work {
      case .retention(let run): result.retention = try findStarts(run)
      case .packs(let run): result.change = try nextChange(run)
      }
    } catch {
      result.failure = error
    }
    return result
  }

  private func nextChange(_ run: BucketRun) throws(CommitLogError) -> BucketChange? {
    guard let store = engine.options.store else { return nil }
    // After a restart, the applied state may name an earlier manifest than the adopted one.
    if let name = run.manifest, let adopted = engine.manifest?.name, adopted < name {
      return .adopt(try Manifest(name, from: store), by: run.liveness.asOfIndex)
    }
    return try download(run) ? .fetchBack : nil
  }

  /// Copies the live records of the newest remote pack, if there is room.
  private func download(_ run: BucketRun) throws(CommitLogError) -> Bool {
    downloaded.take()?.discard()
    guard run.spareBytes > 0, !run.liveness.isAhead,
      let pack = engine.packs.last(where: \.isRemote),
      pack.indexes.upperBound < min(engine.firstIndex, run.liveness.index + 1),
      pack.remoteBytes < run.spareBytes
    else { return false }
    let reader: PieceReader<D> = PieceReader(engine, sharesCache: false)
    let writer: PackWriter<D> = try PackWriter(
      engine, from: pack.indexes.lowerBound, name: "downloaded")
    defer { if downloaded == nil { writer.discard() } }
    let logs: LiveLogs = run.liveness.all
    try writer.add(through: pack.indexes.upperBound) { (next) throws(CommitLogError) in
      try reader.read(next, keeping: logs)
    }
    try writer.finish()
    downloaded = writer
    return true
  }

  /// For the thread that packs. A snapshot or retention may have made the change obsolete.
  func make(_ change: BucketChange, _ run: PackingRun, _ result: inout PackingResult)
    throws(CommitLogError)
  {
    result.hasMadeChange = try checkpointed.withLock { (_) throws(CommitLogError) -> Bool in
      switch change {
      case .adopt(let manifest, let index): return try engine.adopt(manifest, by: index)
      case .fetchBack:
        guard let writer = downloaded.take() else { return false }
        defer { writer.discard() }
        guard writer.nextIndex == engine.evictedThrough + 1 else { return false }
        return try engine.install(writer)
      }
    }
  }

  /// The result of `body`; nil if it would have to wait for the bucket.
  func withoutBucket<Value>(_ body: () throws(CommitLogError) -> Value) throws(CommitLogError)
    -> Value?
  {
    do throws(CommitLogError) {
      let (value, wasRefused): (Value, Bool) = try RemoteReads.refusing(body)
      return wasRefused ? nil : value
    } catch {
      guard error.isRemote else { throw error }
      return nil
    }
  }
}
