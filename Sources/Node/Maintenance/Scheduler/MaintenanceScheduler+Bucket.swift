import ClusterProtocol
package import CommitLog
import LogState
package import Raft

/// Routes the events about this server's use of the bucket to `BucketSchedule`. Uploads are in the module `Bucket`.
extension Replica {
  /// Why this server cannot adopt the manifest, evict, or fetch back; nil after a success.
  package var bucketFailure: CommitLogError? { bucket?.failure }

  /// On the leader: whether eviction waits for an upload.
  package var needsUpload: Bool {
    needsUploadNow || applied.bucket.index < bucket?.awaitedIndex ?? 0
  }

  /// The same if a disk is low on space.
  package var needsUploadNow: Bool {
    guard evicts, space.isLowAnywhere else { return false }
    let closed: UInt64 = engine.lastClosedIndex
    return applied.bucket.index < closed && closed <= committedIndex
  }

  var evicts: Bool {
    bucket != nil && settings.localBytes != nil && applied.featureLevel >= FeatureLevel.bucket
  }

  /// The last entry that this server can expect to evict soon, if it needs the space.
  var lastEvictable: UInt64 {
    evicts && bucket?.failure == nil && bucketState.isOwned ? bucketState.index : 0
  }

  private var bucketState: BucketState { ahead.state?.bucket ?? applied.bucket }

  /// Called after each retention run, a new manifest, and a packing run that has made a job's change.
  func startBucketJobs() {
    guard let bucket, diskFailure == nil else { return }
    if let run = disk.starts.takeDeferredRun(), core.canPropose,
      bucket.begin(run, revision: states.revision, at: now)
    {
      effects.append(.readBucket(.retention(run)))
    }
    guard
      settings.localBytes != nil || engine.evictedThrough > 0 || bucket.referral != nil
        || bucket.failure != nil,
      bucket.begin(at: now)
    else { return }
    let run = BucketRun(
      liveness: liveness(at: now), state: bucketState,
      checks: bucket.checks(avoiding: bucketState.notes.damaged, at: now),
      terms: diskTerms(at: now),
      localBytes: settings.localBytes, referral: bucket.referral.take())
    effects.append(.readBucket(.packs(run)))
  }

  /// The answer to another server's effect `fetch`, if this one has evicted the first of its entries.
  package func referral(for entry: UInt64) -> Referral? {
    let state: BucketState = bucketState
    let last: UInt64 = min(engine.evictedThrough, state.index, engine.firstIndex - 1)
    guard entry <= last else { return nil }
    return Referral(
      entry: entry, manifest: state.manifest, asOfIndex: ahead.index ?? committedIndex,
      lastEvicted: last)
  }

  /// Handles such an answer. The next request goes to another server, which may still have the records.
  package func referred(by referral: Referral, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      fetcher.referred(by: referral, at: self.now)
      packing.retry(after: self.now)
      bucket?.referral = referral
      startBucketJobs()
    }
  }

  /// Nil unless a snapshot has waited long enough for the bucket.
  /// - Parameter isStalled: as in `PackingRun`. The others may have skipped entries themselves.
  func dueSkip(isStalled: Bool) -> Skip? {
    guard let snapshot = snapshotReceiver.postponedPosition, packing.damaged < engine.firstIndex
    else { return nil }
    guard let referrals = fetcher.referrals else {
      return isStalled && bucket != nil ? Skip(snapshot: snapshot, lastEvicted: 0) : nil
    }
    let isDue: Bool = referralFailure != nil || now.since(referrals.since) >= Skip.delay
    return isDue ? Skip(snapshot: snapshot, lastEvicted: referrals.lastEvicted) : nil
  }

  /// Lets the next job get a missing or damaged pack's records from `entry` on, if no other server sends them.
  func repairFromBucket(_ entry: UInt64) {
    guard let bucket, bucket.referral == nil, entry <= bucketState.index,
      fetcher.hasAskedAllInVain(members: latest.members.count),
      let fault = engine.packFaults.first(where: { $0.indexes.contains(entry) })
    else { return }
    // Filling a gap evicts the packs before it, which only the owner may do.
    let evicts: Bool = fault.isGap && entry != engine.evictedThrough + 1
    guard !evicts || bucketState.isOwned else { return }
    bucket.referral = Referral(
      entry: entry, manifest: bucketState.manifest, asOfIndex: ahead.index ?? committedIndex)
    bucket.referral?.needsOwnership = evicts
  }

  /// Whether the bucket has a whole damaged pack, or some of a missing one, that this server has asked another one for in vain.
  package var awaitsBucket: Bool {
    guard bucket != nil, fetcher.isStalled, let fault = engine.packFaults.first else {
      return false
    }
    return (fault.isGap ? fault.indexes.lowerBound : fault.indexes.upperBound) <= bucketState.index
  }

  /// Why this server does not get the records that the others have evicted, or do not send.
  package var referralFailure: String? {
    guard fetcher.referrals != nil else {
      let first: UInt64 = engine.packFaults.first?.indexes.lowerBound ?? .max
      return fetcher.isStalled && first <= bucketState.index ? bucketFailure?.description : nil
    }
    return bucket == nil ? "bucket.url is not set on this server" : bucketFailure?.description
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
