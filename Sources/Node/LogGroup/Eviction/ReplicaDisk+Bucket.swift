import ClusterProtocol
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
    guard let store = engine.options.store else { return }
    do throws(CommitLogError) {
      if let referral = run.referral {
        result.change = try follow(referral, run, store, &result.checks)
      }
    } catch {
      // One unreadable object must not keep this server on a manifest that expires.
      result.failure = error
    }
    guard result.change == nil else { return }
    let adopted: ObjectName? = engine.manifest?.name
    // After a restart, the applied state may name an earlier manifest than the adopted one.
    if let name = ObjectName(run.state.manifest), name >= adopted ?? name {
      let ends: [UInt64] = filesToEvict(run)
      let last: UInt64? = ends.last { $0 <= run.state.index }
      if last == nil { result.awaitedIndex = ends.first ?? 0 }
      let isNewer: Bool = name != adopted ?? name
      if isNewer || last != nil {
        let manifest: Manifest = try readManifest(name, store)
        // This change stands if eviction fails.
        if isNewer { result.change = .adopt(manifest, by: run.liveness.asOfIndex) }
        if let last,
          let eviction = try prepareEviction(
            through: last, by: manifest, run, store, &result.checks)
        {
          result.change = .evict(eviction, by: run.liveness.asOfIndex)
        }
        return
      }
    }
    if try download(run) { result.change = .fetchBack }
  }

  func readManifest(_ name: ObjectName, _ store: any ObjectStore) throws(CommitLogError) -> Manifest
  {
    if let adopted = engine.manifest, adopted.name == name { return adopted }
    let manifest: Manifest = try Manifest(name, from: store)
    // The entries of a restored backup name the manifests of the log that it was taken from.
    guard manifest.log == engine.identity.logInstanceID else {
      throw .remote(
        object: "\(name)", isLost: false, why: "it belongs to another log, \(manifest.log)")
    }
    return manifest
  }

  /// Copies the live records of the newest remote pack, if there is room.
  private func download(_ run: BucketRun) throws(CommitLogError) -> Bool {
    downloaded.take()?.discard()
    guard run.spareBytes > 0, !run.liveness.isAhead,
      let pack = engine.packs.last(where: \.isRemote),
      pack.indexes.upperBound < min(engine.firstIndex, run.liveness.index + 1),
      pack.remoteBytes < run.spareBytes
    else { return false }
    let reader: PieceReader<D> = PieceReader(engine, reach: .bucket, sharesCache: false)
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
    switch change {
    case .adopt(let manifest, let index):
      result.hasMadeChange = try checkpointed.withLock { (_) throws(CommitLogError) in
        try engine.adopt(manifest, by: index)
      }
    case .evict(let eviction, let index): try evict(eviction, by: index, run, &result)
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
