import Bucket
import ClusterProtocol
import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk

/// Runs the nodes' uploaders and their other work for the bucket, as `ReplicaRunner` does in a server.
extension Simulation {
  /// One process in six fetches back what its node has evicted.
  func localBytes(_ node: Int) -> DiskMark? {
    guard hasFiniteDisks || (node + nodes[node].incarnation / 2) % 6 != 3 else { return nil }
    return bucket?.localBytes.map { DiskMark(share: 1, maxBytes: $0) }
  }

  mutating func startUploader(_ node: Int) {
    guard let bucket, let replica = nodes[node].replica else { return }
    nodes[node].uploader = Uploader(
      replica, store: StoreClient(bucket.store, node: node), options: bucket.options)
    bucket.damagedAtJobs[node] = nil
    checkEviction(node)
  }

  mutating func runUploader(_ node: Int) {
    while let action = nodes[node].uploader?.next(at: instant) {
      switch action {
      case .run(let step):
        nodes[node].uploadStep = step
        add(.upload, node)
      case .effects(let effects):
        carryOut(node, effects)
        endTurn(node)
      case .fetch(let indexes, let other): add(.fetch(indexes, from: other), node)
      case .answer(let id, let answer):
        note("the uploader of n\(node + 1) answers \(answer)")
        if answer == .done { checkSaved(id, node) }
      }
    }
  }

  mutating func add(_ event: SimulatedBucket.Event, _ node: Int) {
    guard let bucket else {
      return oracle.fail("n\(node + 1) has work for a bucket, but no bucket")
    }
    if case .read(let job) = event, !job.isRetention, let replica = nodes[node].replica {
      bucket.damagedAtJobs[node] = (
        bucket.damagedAtJobs[node]?.last ?? [], replica.applied.bucket.notes.damaged
      )
    }
    queue.add(
      .bucket(node: node, incarnation: nodes[node].incarnation, event), at: now + bucket.delay())
  }

  mutating func handle(_ event: SimulatedBucket.Event, _ node: Int, _ incarnation: Int) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica, let bucket
    else { return }
    if postpone(.bucket(node: node, incarnation: incarnation, event), node) { return }
    switch event {
    case .upload:
      checkBucket()
      let requests: Int = bucket.store.requests
      nodes[node].uploadStep.take()?.run()
      if bucket.store.requests > requests + 1 {
        oracle.fail("a step of the uploader makes several requests")
      }
      checkBucket()
      return add(.uploaded, node)
    case .read(let job):
      let crashes: Bool =
        !isHealed && nodes[node].diskWork.isEmpty && bucket.store.random.oneIn(100)
      if crashes {
        nodes[node].disk.faults.powerOffAfter = nodes[node].disk.calls + diskRandom.below(12)
      }
      let result: BucketJobResult = replica.disk.maintenance.perform(reading: job)
      if crashes { return crash(node, true, Plan.second / 10) }
      note("n\(node + 1) has read the bucket: \(result.failure?.description ?? "ok")")
      if !job.isRetention { nodes[node].ownerNumber = bucket.checker.claims.highest }
      return add(.result(result), node)
    case .uploaded:
      nodes[node].uploader?.finished(at: instant)
      note("n\(node + 1) uploads: \(uploadStatus(node))")
    case .fetch(let indexes, let other):
      let found: Pieces? = pieces(indexes, of: other, for: node)
      nodes[node].uploader?.fetched(found)
    case .result(let result):
      noteStart(of: result.retention, node, replica)
      carryOut(node, replica.finish(.bucket(result), at: instant))
    }
    endTurn(node)
  }

  func uploadStatus(_ node: Int) -> String {
    nodes[node].uploader?.status(at: instant).map {
      "\($0.phase) at \($0.uploadedIndex) \($0.detail)"
    } ?? "no leader"
  }

  /// As `bucket verify` does for a damaged object.
  func suspect(_ name: String) { for node in nodes { node.uploader?.suspect(name) } }

  mutating func tickBucket() {
    guard let bucket else { return }
    queue.add(.bucketTick, at: now + 10_000_000)
    checkBucket()
    bucket.store.deliverLate()
    do { try bucket.second?.tick(bucket) } catch { oracle.fail("the second history: \(error)") }
    checkBucket()
    // Otherwise the caches would hide the store's faults from most reads.
    if bucket.store.random.oneIn(20) {
      for node in nodes { node.replica?.engine.cache.evictIdle() }
    }
  }

  mutating func injectBucketFault(_ fault: BucketFault) {
    guard let bucket, case let store = bucket.store else { return }
    switch fault {
    case .requests(let fault, let count): store.rates[fault] = count
    case .heal: store.rates = [:]
    case .outage(let target, let time): store.outages[target.flatMap(resolve)] = now + time
    case .rot:
      guard bucket.localBytes == nil,
        let pack = bucket.checker.current[0]?.packs.randomElement(using: &store.random)
      else { return }
      store.rotten.insert("\(pack.name)")
      if store.random.oneIn(2) { suspect("\(pack.name)") }
    case .drill:
      let points: [Manifest] = bucket.checker.remaining.filter(\.isRestorePoint)
      guard let point = points.suffix(2).randomElement(using: &store.random) else { return }
      bucket.second = restore(point.name, asOf: point.lastIndex)
      bucket.checker.add(1, restoredFrom: point)
    case .takeOver:
      bucket.checker.claims.mayClaim.insert(1)
      bucket.second?.uploader.request(.takeOver)
    case .takeBack:
      bucket.checker.claims.mayClaim.insert(0)
      if let leader { nodes[leader].uploader?.request(.takeOver, id: 0) }
    case .save(let isForced):
      guard let leader, let replica = nodes[leader].replica else { return }
      bucket.saves[now] = replica.applied.lastChange
      nodes[leader].uploader?.request(.save(isForced: isForced), id: now)
    case .discard:
      for kept in bucket.keptPoints { bucket.second?.uploader.request(.discard(kept.point.name)) }
    }
  }
}

extension EventQueue.Event {
  /// Whether it includes a read by a client, or runs on a thread that may wait for the store.
  var mayWaitForStore: Bool {
    switch self {
    case .consumer, .namedLogs, .keyedLogs, .nemesis, .compact, .bucketTick, .bucket(_, _, .upload),
      .bucket(_, _, .read):
      true
    case .readForCoordinator(_, _, let read): read.reach == .bucket
    default: false
    }
  }
}
