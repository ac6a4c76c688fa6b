package import Bucket
package import ClusterProtocol
package import CommitLog
package import Maintenance
package import LogAPI
package import ReplicaRunner
package import Replication
import LogState
package import NIOCore
package import Raft

/// Carries out what the `Uploader` and the replica want of the bucket. Confined to the event loop, except its asynchronous methods.
package final class BucketRunner: BucketWork, @unchecked Sendable {
  /// The method of a `ForwardedCall` by which a follower reports an unreadable object. Its request is the object's name.
  static let suspectMethod: String = "SuspectObject"
  /// The one by which a server that stops asks for a restore point.
  static let saveMethod: String = "SaveBeforeStop"
  /// In nanoseconds.
  private static let reviewInterval: UInt64 = 1_000_000_000
  private static let maxVerifyAttempts: Int = 3
  private static let maxListed: Int = 10
  private static let patience: TimeAmount = .seconds(2)

  package let store: MeteredStore
  private let replica: Replica<LinuxDisk>
  private let uploader: Uploader<LinuxDisk>
  private let verifier: BucketVerifier
  private let threads: JobThreads = JobThreads()
  private let pacer: UploadPacer
  private let eventLoop: any EventLoop
  private let timer: DeadlineTimer
  /// Nil before `start` and after `cancel`.
  private var runner: ReplicaRunner?
  private var health: BucketHealth
  private var nextReview: Instant = .zero
  private var isProbing: Bool = false
  /// When to ask the leader of a term whether it has a bucket.
  private var leaderCheck: (term: UInt64, due: Instant) = (0, .never)
  private var callers: [UInt64: CheckedContinuation<UploadAnswer, Never>] = [:]
  private var lastID: UInt64 = 0

  package init(
    _ replica: Replica<LinuxDisk>, _ store: MeteredStore, _ options: UploadOptions,
    on eventLoop: any EventLoop, addressOf: @escaping (NodeID) -> String?
  ) {
    self.store = store
    self.replica = replica
    self.eventLoop = eventLoop
    uploader = Uploader(replica, store: store, options: options, addressOf: addressOf)
    verifier = BucketVerifier(store)
    pacer = UploadPacer { [engine = replica.disk.engine] in engine.tail.nextIndex }
    timer = DeadlineTimer(on: eventLoop)
    health = BucketHealth(interval: options.interval)
  }

  package var alarms: [ServerAlarm] { health.alarms }
  package var keepsVersions: Bool { store.keepsVersions }

  package func start(_ runner: ReplicaRunner?) {
    self.runner = runner
    advance()
  }

  /// Starts no more work, and fails all requests to the store, also those of readers.
  package func cancel() async {
    try? await eventLoop.submit { [self] in
      runner = nil
      timer.cancel()
      for caller in exchange(&callers, with: [:]).values { caller.resume(returning: .notLeader) }
    }.get()
    store.cancel()
  }

  /// Returns when no job uses the log any more.
  package func stop() async {
    await cancel()
    threads.stop()
  }

  // MARK: Work

  /// Call after each turn of the replica.
  package func advance() {
    guard let runner else { return }
    let now: Instant = ReplicaRunner.now()
    if now >= nextReview {
      nextReview = now + Self.reviewInterval
      checkLeader(runner, at: now)
      review()
      reportFaults(runner)
      probe()
    }
    while let action = uploader.next(at: now) {
      switch action {
      case .run(let step): run(step)
      case .effects(let effects): runner.step { _ in effects }
      case .fetch(let indexes, let node):
        Task { [self] in
          let pieces: Pieces? = await runner.pieces(indexes, of: node)
          resume { $0.fetched(pieces) }
        }
      case .answer(let id, let answer): callers.removeValue(forKey: id)?.resume(returning: answer)
      }
    }
    timer.arm(for: min(uploader.due, nextReview)) { self.advance() }
  }

  package func read(_ job: BucketJob) {
    threads.run(job.isRetention ? .retention : .localCopy) { [disk = replica.disk, self] in
      let result: BucketJobResult = disk.maintenance.perform(reading: job)
      eventLoop.execute { [self] in runner?.step { replica.finish(.bucket(result), at: $0) } }
    }
  }

  private func run(_ step: UploadStep) {
    threads.run(.upload) { [self] in
      Pacing.run({ step.run() }, resting: { [pacer] in pacer.rest(percent: step.percent) })
      resume { $0.finished(at: ReplicaRunner.now()) }
    }
  }

  /// Passes an event to the uploader. Any thread.
  private func resume(_ event: @escaping @Sendable (Uploader<LinuxDisk>) -> Void) {
    eventLoop.execute { [self] in
      guard runner != nil else { return }
      event(uploader)
      advance()
    }
  }

  // MARK: Faults

  /// Has the leader check an object, and rewrite it if it is damaged. Any thread.
  func suspect(_ object: String) { resume { $0.suspect(object) } }

  /// If a report is lost, the next read of the object causes another one.
  private func reportFaults(_ runner: ReplicaRunner) {
    guard replica.core.leader != nil else { return }
    for name in replica.engine.objectFaults.keys {
      replica.engine.clearFault(of: name)
      if runner.isLeader {
        uploader.suspect(name.description)
      } else {
        let call: ForwardedCall = ForwardedCall(
          Self.suspectMethod, Array(name.description.utf8), by: "")
        Task { _ = await runner.askLeader(call) }
      }
    }
  }

  /// A leader without a bucket cannot know that it should have one. Its settings last for its term.
  private func checkLeader(_ runner: ReplicaRunner, at now: Instant) {
    let (term, interval): (UInt64, UInt64) = (replica.core.hard.term, health.interval)
    if leaderCheck.term != term {
      leaderCheck = (term, now + 3 * min(interval, UInt64.max / 3))
      health.leaderLacksBucket = false
    }
    guard now >= leaderCheck.due, !runner.isLeader, let id = replica.core.leader,
      let leader = replica.applied.members.first(where: { $0.id == id })
    else { return }
    leaderCheck.due = .never
    Task { [self] in
      let lacksBucket: Bool? = await runner.report(of: leader)?.bucket.isEmpty
      eventLoop.execute { [self] in
        guard leaderCheck.term == term else { return }
        health.leaderLacksBucket = lacksBucket == true
        if lacksBucket == nil { leaderCheck.due = now + interval }
      }
    }
  }

  /// Repeats a failed read, so that its alarm ends with the outage even if no client asks again.
  private func probe() {
    guard !isProbing, let object = store.counts.failedRead?.object else { return }
    isProbing = threads.run(.check) { [self] in
      _ = try? store.get(object, range: 0..<1)
      eventLoop.execute { [self] in isProbing = false }
    }
  }

  @discardableResult private func review() -> UploadStatus? {
    guard let runner else { return nil }
    let now: Instant = ReplicaRunner.now()
    let status: UploadStatus? = uploader.status(at: now)
    var failure: String? = store.counts.failedRead?.error.description
    if let error = replica.maintenance.bucketFailure, error.isRemote { failure = "\(error)" }
    for event in health.update(status, readFailure: failure, at: now) { runner.notice(event) }
    runner.publish()
    return status
  }

  // MARK: Operators' requests

  /// Empty unless this server leads.
  package func sweep() async -> BucketSweep {
    let status: UploadStatus? = try? await eventLoop.submit { [self] in review() }.get()
    var sweep: BucketSweep = status?.sweep ?? BucketSweep()
    sweep.keepsVersions = store.keepsVersions
    return sweep
  }

  /// This server's view. It has a `state` only on the leader.
  package func info() async -> BucketInfo {
    var server: BucketServer = BucketServer()
    let engine: LogEngine<LinuxDisk> = replica.disk.engine
    (server.evictedIndex, server.evictedBytes) = (engine.evictedThrough, engine.evictedBytes)
    server.manifestIndex = engine.manifest?.lastIndex ?? 0
    var info: BucketInfo = BucketInfo()
    (info.url, info.servers) = (store.url, [server])
    let found: (state: BucketState, status: UploadStatus?)? = try? await eventLoop.submit {
      [self] in
      (state: replica.applied.bucket, status: review())
    }.get()
    guard let (state, status) = found else { return info }
    (info.manifest, info.uploadedIndex) = (state.manifest, state.index)
    info.restorePointName = RestoreMarker(latestOf: state)?.name ?? ""
    (info.restorePointIndex, info.restorePointUnixNano) = (state.restoreIndex, state.restoreTime)
    guard let status else { return info }
    (info.restorePointIndex, info.restorePointUnixNano) = (status.restoreIndex, status.restoreTime)
    info.restorePointName = status.restoreName
    (info.state, info.detail, info.commitIndex) = (
      status.phase.rawValue, status.detail, status.commitIndex
    )
    (info.objects, info.bytes, info.backlogBytes) = (
      UInt64(status.objects), status.bytes, status.backlogBytes
    )
    (info.advice, info.isDisputed, info.checkedUnixNano) = (
      status.advice, status.isDisputed, status.checkTime
    )
    info.damaged = status.damaged.prefix(Self.maxListed).map {
      DamagedObject($0.object, error: $0.error)
    }
    info.kept = status.kept.map { (kept: KeptPoint) -> KeptRestorePoint in
      var point = KeptRestorePoint()
      (point.name, point.index, point.unixNano) = (
        kept.point.name, kept.point.index, kept.point.time
      )
      return point
    }
    return info
  }

  /// Returns when the leader has carried it out, or has failed to.
  package func request(_ request: UploadRequest) async -> UploadAnswer {
    await withCheckedContinuation { (caller: CheckedContinuation<UploadAnswer, Never>) in
      eventLoop.execute { [self] in
        guard let runner else { return caller.resume(returning: .notLeader) }
        switch request {
        case .save, .check: break
        case .takeOver:
          runner.notice(
            .warning("taking over the bucket on a client's request", fields: ["url": store.url]))
        case .discard(let name):
          runner.notice(
            .warning(
              "discarding a kept restore point on a client's request", fields: ["name": name]))
        }
        lastID += 1
        let id: UInt64 = lastID
        callers[id] = caller
        uploader.request(request, id: id)
        if request == .check {
          eventLoop.scheduleTask(in: Self.patience) { [self] in
            uploader.withdraw(id)
            callers.removeValue(forKey: id)?.resume(returning: .failed("the store is slow"))
          }
        }
        advance()
      }
    }
  }

  /// On the leader, waits a moment for a new audit.
  package func check() async { _ = await request(.check) }

  /// Checks the next objects, and has the damaged ones rewritten.
  package func verify(after: ObjectName?) async throws(ObjectStoreError) -> VerifyBucketResponse {
    var response: VerifyBucketResponse = VerifyBucketResponse()
    var checked: BucketState?
    // An object may be missing because a newer manifest has replaced it.
    for _ in 0..<Self.maxVerifyAttempts where checked == nil || !response.damaged.isEmpty {
      guard let state = try? await eventLoop.submit({ self.replica.applied.bucket }).get() else {
        throw Self.stopping
      }
      guard exchange(&checked, with: state) != state else { break }
      response = try await verify(state, after: after).get()
    }
    if after == nil { resume { $0.reexamineDamage() } }
    for object in response.damaged {
      suspect(RestoreMarker(object.name)?.manifest.description ?? object.name)
    }
    return response
  }

  private static let stopping: ObjectStoreError = ObjectStoreError(
    .unavailable, "this server is stopping")

  private func verify(_ state: BucketState, after: ObjectName?) async -> Result<
    VerifyBucketResponse, ObjectStoreError
  > {
    await withCheckedContinuation { caller in
      let isQueued: Bool = threads.run(.check) { [verifier] in
        caller.resume(
          returning: Result { () throws(ObjectStoreError) in
            try verifier.verify(state, after: after)
          })
      }
      if !isQueued { caller.resume(returning: .failure(Self.stopping)) }
    }
  }
}
