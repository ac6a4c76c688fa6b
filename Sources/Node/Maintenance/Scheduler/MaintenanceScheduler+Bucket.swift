import ClusterProtocol
package import CommitLog
import LogState
import Raft

/// How a server gets on with fetching the old records that it lacks.
package enum FetchState: Equatable, Sendable {
  case running
  /// No other server has sent them when this one last asked.
  case stalled
  /// The same, but the bucket has them.
  case awaitsBucket
  /// Only the bucket can help, and cannot be read for this reason.
  case bucketFailed(String)
  case awaitsSpace
}

/// Eviction, and reading the bucket. Uploads are in the module `Bucket`.
extension MaintenanceScheduler {
  /// Why this server cannot adopt the manifest, evict, or fetch back; nil after a success.
  package var bucketFailure: CommitLogError? { bucket?.failure }

  /// The last entry of the next file to evict, if the manifest did not cover it; otherwise 0.
  package var awaitedUpload: UInt64 { bucket?.awaitedIndex ?? 0 }

  package func evicts(at featureLevel: UInt32) -> Bool {
    bucket != nil && settings.localBytes != nil && featureLevel >= FeatureLevel.bucket
  }

  /// The last entry that this server can expect to evict soon, if it needs the space.
  func lastEvictable(_ facts: ReplicaFacts) -> UInt64 {
    evicts(at: facts.applied.featureLevel) && bucketFailure == nil && facts.bucket.isOwned
      ? facts.bucket.index : 0
  }

  /// Called after each retention run, a new manifest, and a packing run that has made a job's change.
  func startBucketJobs(_ facts: ReplicaFacts) -> [MaintenanceStep] {
    guard let bucket, facts.diskFailure == nil, !isPaused else { return [] }
    var steps: [MaintenanceStep] = []
    if let run = executor.starts.takeDeferredRun(), facts.canPropose,
      bucket.begin(run, revision: facts.revision, at: facts.now)
    {
      steps.append(.run(.bucket(.retention(run))))
    }
    guard
      settings.localBytes != nil || engine.evictedThrough > 0 || bucket.referral != nil
        || bucket.failure != nil,
      bucket.begin(at: facts.now)
    else { return steps }
    let run = BucketRun(
      liveness: facts.liveness, state: facts.bucket,
      checks: bucket.checks(avoiding: facts.bucket.notes.damaged, at: facts.now),
      terms: diskTerms(facts), localBytes: settings.localBytes, referral: bucket.referral.take())
    return steps + [.run(.bucket(.packs(run)))]
  }

  /// The answer to another server's job `fetch`, if this one has evicted the first of its entries.
  package func referral(for entry: UInt64, _ facts: ReplicaFacts) -> Referral? {
    let last: UInt64 = min(engine.evictedThrough, facts.bucket.index, engine.firstIndex - 1)
    guard entry <= last else { return nil }
    return Referral(
      entry: entry, manifest: facts.bucket.manifest, asOfIndex: facts.knownIndex, lastEvicted: last)
  }

  /// Nil unless a snapshot has waited long enough for the bucket.
  /// - Parameter isStalled: as in `PackingRun`. The others may have skipped entries themselves.
  func dueSkip(isStalled: Bool, _ facts: ReplicaFacts) -> Skip? {
    guard let snapshot = facts.snapshotAwaitingPacks, packing.damaged < engine.firstIndex else {
      return nil
    }
    guard let referrals = fetcher.referrals else {
      return isStalled && bucket != nil ? Skip(snapshot: snapshot, lastEvicted: 0) : nil
    }
    let isDue: Bool = whyUnreadable != nil || facts.now.since(referrals.since) >= Skip.delay
    return isDue ? Skip(snapshot: snapshot, lastEvicted: referrals.lastEvicted) : nil
  }

  /// Lets the next job get a missing or damaged pack's records from `entry` on, if no other server sends them.
  func repairFromBucket(_ entry: UInt64, _ facts: ReplicaFacts) {
    guard let bucket, bucket.referral == nil, entry <= facts.bucket.index,
      fetcher.hasAskedAllInVain(members: facts.latest.members.count),
      let fault = engine.packFaults.first(where: { $0.indexes.contains(entry) })
    else { return }
    // Filling a gap evicts the packs before it, which only the owner may do.
    let evicts: Bool = fault.isGap && entry != engine.evictedThrough + 1
    guard !evicts || facts.bucket.isOwned else { return }
    bucket.referral = Referral(
      entry: entry, manifest: facts.bucket.manifest, asOfIndex: facts.knownIndex)
    bucket.referral?.needsOwnership = evicts
  }

  private var whyUnreadable: String? {
    bucket == nil ? "bucket.url is not set on this server" : bucketFailure?.description
  }

  /// - Parameter uploaded: the last entry that the bucket has.
  package func fetchState(uploaded: UInt64) -> FetchState {
    let fault = fetcher.isStalled && bucket != nil ? engine.packFaults.first : nil
    if fetcher.referrals != nil || fault?.indexes.lowerBound ?? .max <= uploaded,
      let why = whyUnreadable
    {
      return .bucketFailed(why)
    }
    if packing.awaitsSpace { return .awaitsSpace }
    // A damaged pack is replaced whole, a missing one in parts.
    if let fault, (fault.isGap ? fault.indexes.lowerBound : fault.indexes.upperBound) <= uploaded {
      return .awaitsBucket
    }
    return fetcher.isStalled ? .stalled : .running
  }
}
