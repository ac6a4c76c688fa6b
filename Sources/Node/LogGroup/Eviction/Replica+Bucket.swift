import ClusterProtocol
package import CommitLog
import LogState
package import Raft

/// Routes the events about this server's use of the bucket to `BucketSchedule`. Uploads are in the module `Bucket`.
extension Replica {
  /// Why this server cannot adopt the manifest, evict, or fetch back; nil after a success.
  package var bucketFailure: CommitLogError? { bucket?.failure }

  /// On the leader: whether eviction waits for an upload.
  package var needsUpload: Bool { needsUploadNow }

  /// The same if a disk is low on space.
  package var needsUploadNow: Bool {
    guard evicts, space.isLowAnywhere else { return false }
    let closed: UInt64 = engine.lastClosedIndex
    return applied.bucket.index < closed && closed <= committedIndex
  }

  var evicts: Bool {
    bucket != nil && settings.localBytes != nil && applied.featureLevel >= FeatureLevel.bucket
  }

  /// Called after each retention run, a new manifest, and a packing run that has made a job's change.
  func startBucketJobs() {
    guard let bucket, diskFailure == nil else { return }
    if let run = disk.takeDeferredRun(), core.canPropose,
      bucket.begin(run, revision: states.revision, at: now)
    {
      effects.append(.readBucket(BucketJob(work: .retention(run))))
    }
    guard engine.evictedThrough > 0, bucket.begin(at: now) else { return }
    let state: BucketState = ahead.state?.bucket ?? applied.bucket
    var run: BucketRun = BucketRun(
      liveness: liveness(at: now), manifest: ObjectName(state.manifest))
    if settings.localBytes == nil { run.spareBytes = budget.spareBytes }
    effects.append(.readBucket(BucketJob(work: .packs(run))))
  }

  /// Handles the result of the effect `readBucket`.
  package func bucketRead(_ result: BucketJobResult, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      if case .poisoned(let why) = result.failure { fence(.poisoned(why: why)) }
      if let error = result.failure, error.damagedSegment != nil { effects.append(.damaged(error)) }
      if result.isRetention {
        bucket?.endRetention(at: self.now)
        proposeStarts(of: result.retention)
      } else {
        emit(bucket?.end(result, at: self.now))
        if result.change != nil { packing.runNow(self.now) }
      }
    }
  }
}
