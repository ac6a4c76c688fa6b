import AccessGate
import Administration
import Bucket
import BucketOperations
import ClusterProtocol
import CommitLog
import ErasureOperations
import Foundation
import GRPCFrontend
import GRPCWire
import ReplicaAccess
import ReplicaRunner
import HTTPFrontend
import Joining
import Replication
import LogOperations
import LogState
import Maintenance
package import Logging
import NIOCore
import NIOPosix
import Observability
package import Ports
import Protobuf
import RPC
import S3
package import Settings
import Synchronization
import TLS
import UserOperations

/// A running server. Starts its components in order, and stops them in reverse order.
package final class Agent: Sendable {
  /// Certificates, access rules and keys for access tokens, as read from their files. `distlogd check` reads them, too,
  /// to find the errors with which `distlogd serve` would end.
  package struct Prepared: Sendable {
    let certificates: Certificates
    let gate: AccessGate
    /// The versions of the files that were read, to notice later changes.
    let files: WatchedFiles
    let addresses: ListenCheck
  }

  private let configuration: AgentConfiguration
  private let logger: Logger
  private let readiness: Readiness
  private let metrics = ServerMetrics()
  /// Writes that take longer are logged.
  private let slowNanoseconds: UInt64
  private let gate: AccessGate
  private let group: MultiThreadedEventLoopGroup
  private let eventLoops: [any EventLoop]
  package let ports: Ports
  private let endpoint: RaftEndpoint
  private let access: AccessKeeper
  private let slot = LogServiceSlot()
  /// Thread that writes the log.
  private let disk = DiskThread()
  private let coldReads = DiskThread()
  private let scans = DiskThread()
  private let running = Mutex(Running())
  private let stopProgress: StopProgress
  private let stopHold: StopHold = .init()
  /// The pages of the HTTP ports.
  private var frontend: HTTPFrontend {
    let slow = configuration.slowRequest.map { TimeAmount($0) }
    return HTTPFrontend(
      gate, slot, readiness, metrics.http, RequestLog(logger, slow: slow),
      origins: configuration.httpOrigins, hosts: configuration.httpHosts,
      plaintext: configuration.plaintext.map { ($0.httpHosts, $0.notice) },
      methods: MethodService(
        configuration.httpMethods, needsCertificate: configuration.rpcClientAuth != .optional
      ) { [weak ports] in ports?.rpc }
    ) {
      [weak self] in await self?.metricsText() ?? ""
    }
  }

  /// How long a stop waits for a restore point.
  private static let longestLastUpload: Duration = .seconds(10)

  /// The components that were started and have to be stopped.
  private struct Running {
    var runner: ReplicaRunner?
    var service: LogService?
    var scrub: ScrubTask?
    var indexing: IndexTask?
    var eviction: RepeatedTask?
    var reloader: Reloader?
    var alarms: OutsideAlarms?
    var surroundings: Task<Void, Never>?
    var membership: MembershipKeeper?
    var keepingMembership: Task<Void, Never>?
  }

  // MARK: - Starting

  /// Raises the limit of open files, and reads the files with certificates, access rules and keys for access tokens.
  /// - Throws: `TLSError`, `PolicyError`, `TokenError`, `ListenError` or `ConfigurationError`. An error in a file names the file.
  package static func prepare(_ configuration: AgentConfiguration) throws -> Prepared {
    // Checks the limit of open files for a log with one segment. `Ports` repeats this with the actual number.
    _ = try ConnectionLimits(configuration, segments: 1)
    _ = try KeySetDownload(configuration)
    // Recorded before the files are read, so that the reloader notices a change in between.
    let files = WatchedFiles(configuration)
    return Prepared(
      certificates: try Certificates(configuration), gate: try AccessGate(configuration),
      files: files, addresses: try ListenCheck(configuration))
  }

  /// Starts a server: opens its log or, if it has none, first joins or forms a cluster. Returns when the server listens
  /// for client calls. Throws `CancellationError` if the task is cancelled before.
  package static func start(_ settings: LiveSettings, logger: Logger, progress: StopProgress)
    async throws -> Agent
  {
    let configuration = settings.configuration
    let prepared = try prepare(configuration)
    let peers = PeerCheck(configuration, prepared.certificates, prepared.certificates.peerNames)
    let obstacles = peers.hasPeers || configuration.revocations != nil ? peers.obstacles : []
    for problem in obstacles + peers.risks + (peers.hasPeers ? peers.doubts : []) {
      logger.warning("\(problem)")
    }
    let agent = Agent(configuration, prepared, logger, progress)
    do {
      try await agent.start(prepared, settings)
      return agent
    } catch {
      await agent.tearDown(drain: .zero)
      try? await agent.group.shutdownGracefully()
      throw configuration.explained(error)
    }
  }

  private init(
    _ configuration: AgentConfiguration, _ prepared: Prepared, _ logger: Logger,
    _ progress: StopProgress
  ) {
    stopProgress = progress
    self.configuration = configuration
    slowNanoseconds = configuration.slowRequest?.nanoseconds ?? .max
    self.logger = logger
    let threads =
      configuration.eventLoops == 0
      ? max(1, System.coreCount / 2) : configuration.eventLoops
    group = MultiThreadedEventLoopGroup(numberOfThreads: threads)
    eventLoops = Array(group.makeIterator())
    for eventLoop in eventLoops { eventLoop.execute { Reach.limitThisThread() } }
    readiness = Readiness(
      electionTimeout: configuration.electionTimeout, maxVoters: configuration.maxVoters)
    gate = prepared.gate
    gate.postponeCertificates(prepared.certificates.revocations.hasOnlyFile)
    gate.passwords.onWrongPassword {
      logger.info("a user's password was wrong", metadata: ["user": "\($0)"])
    }
    ports = Ports(configuration, prepared.certificates, on: group, logger)
    access = AccessKeeper(gate) { [ports] in await ports.recheckRights() }
    endpoint = RaftEndpoint(
      isPeer: prepared.certificates.peerNames.isPeer,
      peerName: prepared.certificates.peerNames.name, permits: gate.permits(_:action:on:))
  }

  private func start(_ prepared: Prepared, _ live: LiveSettings) async throws {
    // First, before anything that may take long, such as a repair of the log. Otherwise a supervisor such as Kubernetes
    // would get no response, and kill the server in the middle of the repair.
    try await ports.openForProbes(frontend.forProbes(hasMetrics: configuration.healthHasMetrics))
    let peers = prepared.certificates.peers
    let bucket: (store: MeteredStore, uploads: UploadOptions)? = try openBucket()
    stopProgress.waits(for: "the disk to open the log")
    let replica = try await ReplicaOpener(
      configuration, endpoint, PeerClient(tls: peers, on: eventLoops[0]), logger,
      store: bucket?.store, mayCreate: gate.mayCreate, onDamage: metrics.foundDamage
    ) { [self] in
      try await listen(prepared.certificates, segments: $0)
    }.open()
    gate.use(replica.latest.access, isConfirmed: false)
    let reporter = ClusterReporter(replica, readiness, metrics, logger)
    var settings = ReplicaRunner.Settings()
    settings.name = configuration.nodeID
    settings.address = "\(ports.advertised)"
    settings.onAppend = metrics.appended
    settings.tls = peers
    settings.completeReport = {
      [metrics, ports, access, stopHold, slot, version = configuration.version] report in
      stopHold.complete(&report)
      if let service = try? slot.current.get() {
        service.core.addIndexes(to: &report)
      } else {
        report.sweptIndex = 0
      }
      report.version = version
      report.accessRevision = access.revision
      report.certificateNotAfter = UInt64(clamping: ports.rpc?.certificateEnd ?? 0)
      report.writeDurations = .init(metrics.writeDurations)
    }
    settings.onAccessChange = access.changed
    settings.tracer = ports.tracer
    if let (store, uploads) = bucket {
      settings.makeBucket = { BucketRunner($0, store, uploads, on: $1, addressOf: $2) }
    }
    let runner = ReplicaRunner(
      replica, settings: settings, diskThread: disk, eventLoop: eventLoops[0]
    ) { reporter.report($0) }
    running.withLock { $0.runner = runner }
    let membership = MembershipKeeper(
      configuration, at: ports.advertised, kafka: ports.kafkaAddresses?.advertised, runner,
      endpoint, logger)
    limit(runner.log.engine.cache)
    let alarms = OutsideAlarms(runner)
    let reloader = Reloader(live, prepared, ports, runner, alarms, logger)
    let service: LogService = await serve(runner)
    stopProgress.waits(for: "the revocation lists of other servers")
    await reloader.catchUpOnRevocations { [gate, slot, readiness] in
      gate.postponeCertificates(false)
      slot.fill(service)
      readiness.serve(runner)
    }
    running.withLock {
      $0.membership = membership
      $0.keepingMembership = Task { await membership.keep() }
    }
    stopProgress.waits(for: "the keys for access tokens")
    await watchFiles(with: reloader, alarms, runner, service.core)
  }

  /// Makes no request, so a server starts while the store is down.
  private func openBucket() throws -> (store: MeteredStore, uploads: UploadOptions)? {
    guard let bucket = configuration.bucket else { return nil }
    let store: S3Store = try bucket.openStore()
    logger.info("using a bucket", metadata: ["url": "\(bucket.url)"])
    for warning in store.warnings { logger.warning("\(warning)") }
    var uploads = UploadOptions(
      interval: bucket.interval.nanoseconds, keep: bucket.keep.nanoseconds)
    uploads.checkedBytesPerDay = bucket.checkedBytesPerDay
    return (MeteredStore(store, url: bucket.url) { store.cancel() }, uploads)
  }

  /// Opens the ports for clients and other servers. Returns the advertised address.
  private func listen(_ certificates: Certificates, segments: Int) async throws -> PeerAddress {
    let methods =
      GRPCService.methods(of: slot, rules: gate.subjectRules(), refusal: gate.refusal)
      + gate.methods + endpoint.methods + readiness.methods
      + (configuration.reflection ? try GRPCService.reflection() : [])
    try await ports.openForClients(certificates, methods, segments: segments, frontend.forClients)
    try await ports.openForKafka(certificates, gate, slot)
    return ports.advertised
  }

  private func metricsText() async -> String {
    let (runner, service) = running.withLock { ($0.runner, $0.service) }
    var text: String =
      await metrics.text(ports.rpc, runner, version: configuration.version) + ports.kafkaMetrics
    guard let core = service?.core else { return text }
    for feature in core.features { text += await feature.metrics(of: core) }
    return text
  }

  /// Gives the readers' cache a share of the memory budget, which it returns when it is idle.
  private func limit(_ cache: RecordCache) {
    // Like another server, it limits itself and cannot be closed.
    let account: MemoryBudget.Account = MemoryBudget.Account(caller: "", isPeer: true) {}
    cache.limit(to: max(16 << 20, configuration.memoryBytes / 8)) { [budget = ports.rpc?.memory] in
      budget?.count($0, for: account)
    }
  }

  /// Gives back the memory and the threads that reads no longer use.
  private func startEviction(_ cache: RecordCache, _ threads: BucketThreads) {
    let eviction: RepeatedTask = eventLoops[0].scheduleRepeatedTask(
      initialDelay: .zero, delay: .seconds(2)
    ) { _ in
      cache.evictIdle()
      threads.endIdle()
    }
    running.withLock { $0.eviction = eviction }
  }

  private func serve(_ runner: ReplicaRunner) async -> LogService {
    var limits = ServiceLimits()
    limits.recordBytes = configuration.recordBytes
    limits.consumerStall = configuration.consumerStall
    let about = ServerDescription(
      nodeID: configuration.nodeID, clusterID: "\(runner.identity.clusterID)",
      advertisedAddress: "\(ports.advertised)", segmentBytes: configuration.segmentBytes,
      logCreated: Self.creationTime(of: configuration.dataFolder))
    let administrator = ClusterAdministrator(
      runner, about, started: wallClock(), limits: configuration.limits,
      dataFolder: configuration.dataFolder)
    let limitReports: LimitReports = LimitReports { [logger] limit, subject in
      logger.info(
        "a client has reached a limit", metadata: ["limit": "\(limit)", "subject": "\(subject)"])
    }
    let core = LogServiceCore(
      runner, limits: limits, about: about, cluster: administrator,
      features: allFeatures(runner, gate, limitReports, logger), coldReads: coldReads, scans: scans,
      clock: wallClock,
      onWrite: noteWrite, limitReports: limitReports, onChange: ChangeLog(logger: logger).write)
    startEviction(runner.log.engine.cache, core.bucketThreads)
    let service = LogService(core, on: eventLoops)
    running.withLock { $0.service = service }
    endpoint.introduce(by: runner.answer)
    endpoint.offer(
      RaftEndpoint.Services(
        run: { [gate] call in
          await Result.of { () async throws(OperationError) -> [UInt8] in
            try await core.dispatcher.run(call, rules: gate.subjectRules(forwarded: call.method))
          }.mapError { Status($0) }
        },
        join: { await administrator.change($0).map { Status($0) } }))
    endpoint.attach(runner)
    runner.start(
      onCommit: service.committed, onLogsChange: service.logsChanged,
      onServersChange: service.serversChanged)
    access.start(runner)
    // The only voter of a cluster becomes leader at once, so the start waits for that. With more voters, it does not: the
    // election may take until other servers are up. Nor does it if the disk is full or has failed, because the server
    // can still serve reads.
    await runner.wait { status in
      let voters = runner.members(status).filter { !$0.isLearner }
      return status.isReady || status.diskFullError != nil || status.diskFailure != nil
        || voters.map(\.isOwn) != [true]
    }
    let scrub =
      configuration.scrubRate == 0
      ? nil
      : ScrubTask(runner.log, on: scans, bytesPerSecond: configuration.scrubRate) {
        runner.noteDamage($0)
      }
    let indexing: IndexTask = IndexTask(core) { [full = configuration.freeSpace.full] in
      full.bytes(of: $0.total)
    }
    running.withLock {
      $0.scrub = scrub
      $0.indexing = indexing
    }
    return service
  }

  /// Counts a batch of write requests. Logs it with the time of each stage if it was slow.
  @Sendable private func noteWrite(_ times: WriteTimes) {
    let duration = times.queued + times.committed
    metrics.committed(requests: times.requests, nanoseconds: duration)
    guard duration > slowNanoseconds else { return }
    logger.warning(
      "a write was slow",
      metadata: [
        "requests": .stringConvertible(times.requests),
        "queued_ms": .stringConvertible(times.queued / 1_000_000),
        "committed_ms": .stringConvertible(times.committed / 1_000_000),
      ])
  }

  /// When a data folder was created, in nanoseconds since 1970; 0 if unknown. It is the modification time of the file
  /// `identity`, which later writes preserve.
  private static func creationTime(of folder: String) -> UInt64 {
    var status = stat()
    guard stat("\(folder)/identity", &status) == 0 else { return 0 }
    return UInt64(status.st_mtim.tv_sec) * 1_000_000_000 + UInt64(status.st_mtim.tv_nsec)
  }

  private func watchFiles(
    with reloader: Reloader, _ alarms: OutsideAlarms, _ runner: ReplicaRunner,
    _ core: LogServiceCore
  )
    async
  {
    let split = SplitCheck(seeds: configuration.seeds, runner) { alarms.replace(.seeds, with: $0) }
    let surroundings = Task { [gate, endpoint] in
      await withDiscardingTaskGroup { tasks in
        tasks.addTask { await split.run(endpoint) }
        tasks.addTask { await core.watchIndexes { alarms.replace(.indexes, with: $0) } }
        for (place, feature) in core.features.enumerated() {
          tasks.addTask {
            await feature.run(on: core) { alarms.replace(.feature(place), with: $0) }
          }
        }
        var check = SurroundingsCheck(runner, alarms) { gate.rulesHash }
        await check.run()
      }
    }
    running.withLock {
      $0.reloader = reloader
      $0.alarms = alarms
      $0.surroundings = surroundings
    }
    await reloader.start()
  }

  // MARK: - Running

  /// Reloads settings, certificates, access rules and keys for access tokens, even if their files have not changed.
  package func reload() async {
    let reloader = running.withLock { $0.reloader }
    await reloader?.look(always: true)
  }

  // MARK: - Stopping

  /// Serves on, for up to `shutdown.hold`, while the other servers would have no majority. Call it before `stop`.
  package func holdStop() async {
    guard case (let runner?, let alarms?) = running.withLock({ ($0.runner, $0.alarms) }) else {
      return
    }
    stopProgress.waits(for: "the state of the other servers")
    await stopHold.wait(upTo: configuration.stopHold, runner, alarms, stopProgress)
  }

  /// Transfers leadership, refuses new calls, finishes accepted ones, and closes the log. Open calls have
  /// `shutdown.drain` to finish. Clients that do not read their last responses get one more second.
  package func stop() async throws {
    logger.info(
      "draining: waiting for open calls before the server stops",
      metadata: ["longest": "\(configuration.drain)"])
    let closed = await tearDown(drain: TimeAmount(configuration.drain))
    stopProgress.waits(for: "the event loops")
    try await group.shutdownGracefully()
    try closed.get()
    logger.info("stopped")
  }

  /// So that the folder of a cleanly stopped leader has all acknowledged records.
  private func storeAnswered(_ runner: ReplicaRunner?, within limit: TimeAmount) async {
    guard let runner else { return }
    await runner.awaitAnswered(within: limit)
    guard runner.cannotApplyAnswered || runner.answeredAhead > runner.status.appliedIndex else {
      return
    }
    logger.warning(
      "this disk lacks acknowledged records, which a majority of the other servers has")
  }

  @discardableResult
  private func tearDown(drain: TimeAmount) async -> Result<Void, any Error> {
    let parts = running.withLock { $0 }
    parts.surroundings?.cancel()
    parts.eviction?.cancel()
    readiness.drain()
    parts.keepingMembership?.cancel()
    stopProgress.waits(for: "other servers to take over")
    await parts.runner?.retire(within: .seconds(1))
    stopProgress.waits(for: "a reload")
    await parts.reloader?.stop()
    stopProgress.waits(for: "the leader to remove this server")
    if configuration.leavesOnStop { await parts.membership?.leave() }
    parts.service?.drain()
    let end: NIODeadline = .now() + drain
    parts.runner?.refuseAppends()
    let applied: UInt64 = parts.runner?.status.appliedIndex ?? 0
    stopProgress.waits(for: "the bucket")
    // This also ends calls that wait for a hanging store, which would use up the time to drain.
    let unsaved: String? = await parts.runner?.leaveBucket(
      within: min(Duration(drain) / 2, Self.longestLastUpload))
    // Accepted records still need acknowledgements from other servers, so the streams from those servers end last.
    let ending = Task { [endpoint] in
      await parts.runner?.drain()
      endpoint.drain()
    }
    stopProgress.waits(for: "open calls")
    await ports.closeForClients(timeout: end - .now())
    stopProgress.waits(for: "the disk to store acknowledged records")
    await storeAnswered(parts.runner, within: end - .now())
    if var fields = await parts.runner?.unsavedChanges(after: unsaved == nil ? applied : 0) {
      fields["why"] = unsaved ?? "they have come after this server asked for one"
      // In a rolling restart, the others go on, and upload them.
      let isAlone: Bool = parts.runner?.members().count == 1
      logger.log(
        level: unsaved != nil || isAlone ? .warning : .notice,
        "the bucket lacks the changes after its last restore point",
        metadata: fields.mapValues { "\($0)" })
    }
    endpoint.drain()
    stopProgress.waits(for: "the search for damage")
    await parts.scrub?.stop()
    stopProgress.waits(for: "the work on indexes")
    await parts.indexing?.end()
    stopProgress.waits(for: "the check of users and rules")
    // That check may wait for a read, which no other server can confirm any more.
    parts.runner?.abandonRequests()
    await access.stop()
    stopProgress.waits(for: "the disk to close the log")
    let closed: Result<Void, any Error>
    do {
      try await parts.runner?.stop()
      closed = .success(())
    } catch {
      closed = .failure(error)
    }
    await ending.value
    stopProgress.waits(for: "the export of traces and the health port")
    await ports.closeRest()
    stopProgress.waits(for: "the last reads")
    // These threads stop before the event loops do, because their last jobs report to the event loops.
    disk.stop()
    coldReads.stop()
    scans.stop()
    parts.reloader?.revocationCopy.stop()
    parts.service?.core.bucketThreads.stop()
    return closed
  }
}
