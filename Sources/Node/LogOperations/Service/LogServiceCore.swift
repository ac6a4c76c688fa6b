package import CommitLog
package import Indexing
package import ReplicaAccess
package import LogAPI
import Replication
import Raft
package import Serving
import Synchronization

/// The parts that all calls of the log service share: log, limits, clock and reader threads.
package final class LogServiceCore: Sendable {
  package let runner: any ReplicaAccess
  package let limits: ServiceLimits
  package let about: ServerDescription
  let cluster: any ClusterOperations
  package let features: [any ServerFeature]
  let router: MethodRouter
  private let statusAnswers = SharedAnswer<StatusResponse>()
  /// Thread that runs reads which may wait for the disk.
  package let coldReads: ReaderThread
  /// Runs reads that must decode each record, on a separate thread.
  package let scans: ReaderThread
  /// Takes over the reads of both that need the bucket.
  package let bucketThreads: BucketThreads
  let sourceWatch: SourceWatch
  package let indexes: TermIndexes<LinuxDisk>
  /// Says that `indexes` has work for the `IndexTask`.
  let indexSignals: AsyncStream<Void>
  /// Until when a guarded write counts as waiting for an index, in nanoseconds of uptime: see `WritePacer`.
  let guardsWaitUntil: Atomic<UInt64> = .init(0)
  package let validator: RequestValidator
  /// Returns the current time in nanoseconds since 1970.
  package let clock: @Sendable () -> UInt64
  /// Nil if tracing is off.
  package let tracer: Tracer?
  package let limitReports: LimitReports
  package let changeReports: ChangeReports
  let cursorRate: CursorRateLimit
  /// Called with the times that a batch of write requests took, when its outcome is known. Runs on the event loop that
  /// received the batch.
  let onWrite: @Sendable (WriteTimes) -> Void

  /// - Parameters:
  ///   - coldReads: a thread that may wait for the disk; not the one that writes the log.
  ///   - scans: a thread for reads that decode each record.
  ///   - clock: returns the current time in nanoseconds since 1970.
  package init(
    _ runner: any ReplicaAccess, limits: ServiceLimits, about: ServerDescription,
    cluster: any ClusterOperations, features: [any ServerFeature] = [], coldReads: DiskThread,
    scans: DiskThread,
    clock: @escaping @Sendable () -> UInt64,
    onWrite: @escaping @Sendable (WriteTimes) -> Void = { _ in },
    limitReports: LimitReports = LimitReports { _, _ in },
    onChange: @escaping @Sendable (ChangeReports.Entry) -> Void = { _ in }
  ) {
    changeReports = ChangeReports(report: onChange)
    self.limitReports = limitReports
    cursorRate = CursorRateLimit(of: "cursor commits", limitReports)
    self.onWrite = onWrite
    self.runner = runner
    tracer = runner.tracer
    sourceWatch = SourceWatch(runner)
    (indexes, indexSignals) = IndexTask.makeIndexes(of: runner.log.engine)
    self.limits = limits
    self.clock = clock
    self.about = about
    self.cluster = cluster
    self.features = features
    router = MethodRouter(with: features)
    bucketThreads = BucketThreads(runner.log)
    self.coldReads = ReaderThread(coldReads, reading: runner.log, bucketThreads)
    self.scans = ReaderThread(scans, reading: runner.log, bucketThreads)
    validator = RequestValidator(limits: limits, clock: clock)
  }

  package var dispatcher: MethodDispatcher { MethodDispatcher(core: self) }
  package var cursors: Cursors { Cursors(core: self) }

  /// The error with which a server that is not fit for reads refuses to serve from its own log; nil if it serves.
  package var memberRefusal: OperationError? {
    guard let obstacle = runner.fitness.obstacle(to: .serveReads) else { return nil }
    if obstacle == .notMember { return .notMember(others: runner.members(nil).map(\.address)) }
    return OperationError(
      reason: .notReady, "this server \(obstacle.text): ask another server",
      retryAfter: .milliseconds(200))
  }

  /// Returns the error for a failed read. If the log is damaged, this also starts its repair.
  package func failure(of error: CommitLogError) -> OperationError {
    if error != .needsStore { runner.noteDamage(error) }
    return OperationError(error)
  }

  /// Throws unless the cluster has this level, which is above `FeatureLevel.floor`. A server that lags asks the leader first.
  package func requireLevel(_ level: UInt32, for what: String) async throws(OperationError) {
    guard runner.logs.featureLevel < level else { return }
    try await runner.catchUp()
    guard runner.logs.featureLevel < level else { return }
    throw .featureLevel(need: level, have: runner.status.featureLevel, for: what)
  }

  // MARK: - Descriptions

  /// Returns the status of all servers. Simultaneous calls share one request to the other servers.
  package func clusterStatus(_ request: GetStatusRequest) async -> Result<
    StatusResponse, OperationError
  > {
    guard LogName.isLog(LogName.meant(by: request.log)) else {
      return .failure(.noSuchLog(request.log))
    }
    if request.checksBucket { await cluster.checkBucket() }
    let answer = await statusAnswers.next { [cluster] in await cluster.status() }
    // `answer` is nil if the call was cancelled.
    return answer.map { .success($0) } ?? .failure(.deadlineExceeded)
  }

  package func servers(_ request: GetServersRequest) -> Result<GetServersResponse, OperationError> {
    guard LogName.isLog(LogName.meant(by: request.log)) else {
      return .failure(.noSuchLog(request.log))
    }
    return .success(servers(includeLearners: request.includeLearners))
  }

  package func servers(includeLearners: Bool) -> GetServersResponse {
    let status = runner.status
    let members = runner.members(status)
    var response = GetServersResponse()
    response.servers = members.compactMap { member in
      guard includeLearners || !member.isLearner else { return nil }
      var server = Server()
      server.id = member.name
      server.rpcAddr = member.isOwn ? about.advertisedAddress : member.address
      server.isLeader = member.isLeader
      server.role = member.isLearner ? .learner : .voter
      server.reachable = member.isReachable
      if member.isOwn { server.appliedIndex = status.appliedIndex }
      return server
    }
    response.version = status.membershipIndex
    response.term = status.term
    response.featureLevel = status.featureLevel
    response.clusterId = about.clusterID
    response.instanceId = runner.log.identity.logInstanceID.description
    response.leaderId = members.first(where: \.isLeader)?.name ?? ""
    return response
  }
}

/// How long a batch of write requests took, in nanoseconds.
package struct WriteTimes: Sendable {
  package let requests: Int
  /// Time from the receipt of the requests until they were passed to the disk.
  package let queued: UInt64
  /// Time from when the requests were passed to the disk until a majority of the servers had stored them.
  package let committed: UInt64
}

/// Facts about this server that it reports to clients.
package struct ServerDescription: Sendable {
  package let nodeID: String
  package let clusterID: String
  /// The host:port that clients connect to.
  package let advertisedAddress: String
  package let segmentBytes: Int
  /// When this server's data folder was created, in nanoseconds since 1970; 0 if unknown.
  package let logCreated: UInt64

  package init(
    nodeID: String, clusterID: String, advertisedAddress: String, segmentBytes: Int,
    logCreated: UInt64
  ) {
    self.segmentBytes = segmentBytes
    self.logCreated = logCreated
    self.nodeID = nodeID
    self.clusterID = clusterID
    self.advertisedAddress = advertisedAddress
  }
}
