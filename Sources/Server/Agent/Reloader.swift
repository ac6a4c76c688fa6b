import AccessGate
import ClusterProtocol
import Glibc
import ReplicaRunner
import Replication
import Logging
import NIOCore
import Observability
import Ports
import Raft
import Settings
import Synchronization
import TLS

/// Reloads certificates, access rules and keys for access tokens: all of them on SIGHUP, after the settings, and those whose
/// files have changed every `tls.reload`. If a file is invalid, the previous version stays in force, the error is logged
/// once, and an alarm is raised.
actor Reloader {
  private typealias Part = LiveSettings.Part

  /// How often expiry dates are checked, and a failed fetch of keys is repeated.
  private static let checkInterval = Duration.seconds(10)
  /// Age at which keys from a URL are fetched again, so that withdrawn ones lose their effect.
  private static let maxKeyAge = Duration.seconds(300)
  private static let handOverInterval: Duration = .milliseconds(200)
  /// Maximum number of warnings that are logged about one file.
  private static let maxWarnings = 100

  private var settings: LiveSettings
  private var configuration: AgentConfiguration { settings.configuration }
  private let ports: Ports
  private let gate: AccessGate
  private let peerNames: PeerNames
  private let runner: ReplicaRunner
  private let alarms: OutsideAlarms
  private let logger: Logger
  let revocationCopy: RevocationCopy
  /// Whether this server has joined with an empty disk, and has yet to get the leader's revocation lists.
  private var awaitsLeader: Bool { runner.awaitsRevocations.load(ordering: .acquiring) }
  private var certificates: Certificates
  private var files: WatchedFiles
  private var configurationFile: [Int]?
  /// The last error of each part. Such an error may be temporary, so files with one are read again at each check. Only
  /// a lasting one raises the alarm: a certificate and its key are replaced one after the other.
  private var failures: [Part: (error: String, isLasting: Bool)] = [:]
  /// Number of reloads of keys that have begun. The result of a fetch counts only if it is the latest.
  private var keyReloads = 0
  private var latestLook: Task<Void, Never>?
  private var watch: Task<Void, Never>?
  private var exchange: Task<Void, Never>?
  private var tasks: [Task<Void, Never>] = []
  private var isStopped = false
  /// Until then, `tls.crl` may be behind another server's lists without an alarm.
  private var awaitsListsUntil: ContinuousClock.Instant = .now

  init(
    _ settings: LiveSettings, _ prepared: Agent.Prepared, _ ports: Ports, _ runner: ReplicaRunner,
    _ alarms: OutsideAlarms, _ logger: Logger
  ) {
    let folder: String = settings.configuration.dataFolder
    let revocations: Revocations = prepared.certificates.revocations
    let copy: RevocationCopy = .init(in: folder, logger)
    let awaitsLeader: Bool =
      revocations.hasOnlyFile && copy.awaitsLeader(isJoining: ClusterFolder(folder).wantsToJoin)
    runner.awaitsRevocations.store(awaitsLeader, ordering: .releasing)
    revocationCopy = copy
    // Before the runner answers other servers, which would take no lists for no newer ones.
    runner.revocations.withLock { $0 = SharedRevocations(Array(revocations.text.utf8)) }
    self.settings = settings
    files = prepared.files
    configurationFile = settings.file.map(WatchedFiles.state)
    certificates = prepared.certificates
    peerNames = prepared.certificates.peerNames
    gate = prepared.gate
    self.ports = ports
    self.runner = runner
    self.alarms = alarms
    self.logger = logger
  }

  /// Puts the newest revocation lists of the servers that answer in force, then calls `admitClients`. On a server that has
  /// to join first, that happens after the return.
  func catchUpOnRevocations(then admitClients: @escaping @Sendable () -> Void) async {
    keepRevocations()
    if certificates.revocations.lists != nil {
      await RevocationExchange(runner) { await self.learn(revocations: $0) }
        .askAll(seeds: configuration.seeds)
    }
    guard awaitsLeader else { return admitClients() }
    logger.info(
      "admitting no client until this server is a member and has the leader's revocation lists")
    let waiting = Task {
      let handOver = Task { await handOverLeadership() }
      defer { handOver.cancel() }
      let exchange: RevocationExchange = .init(runner) { await self.learn(revocations: $0) }
      guard await exchange.awaitMembers(), !isStopped else { return }
      admitClients()
      runner.awaitsRevocations.store(false, ordering: .releasing)
      saveRevocations()
      logger.info("admitting clients: this server has the leader's revocation lists")
    }
    tasks.append(waiting)
  }

  /// A leader that admits no client stops all writes, so it hands over as soon as another voter is fit to lead. It must still
  /// campaign, because no other server may be able to win. Runs until its task is cancelled.
  private func handOverLeadership() async {
    while (try? await Task.sleep(for: Self.handOverInterval)) != nil {
      if runner.isLeader { await runner.transferLeadership(within: .seconds(2), by: nil) }
    }
  }

  /// Fetches the keys if they are at a URL, and checks the files periodically until `stop` is called.
  func start() async {
    exchangeRevocations()
    await fetchKeys(always: true)
    raiseAlarms()
    watchFiles()
    let fetching = Task {
      for await _ in gate.keyDemand.requests {
        if failures[.tokenKeys] == nil, let last = gate.keyDemand.fetched {
          guard (try? await Task.sleep(until: last + KeyDemand.pause)) != nil else { return }
        }
        await fetchKeys()
        if failures[.tokenKeys] != nil { try? await Task.sleep(for: KeyDemand.pause) }
      }
    }
    let checking = Task {
      while (try? await Task.sleep(for: Self.checkInterval)) != nil {
        if revocationCopy.hasFailed { saveRevocations() }
        if let start = certificates.revocations.lists?.nextStart, start <= time(nil) {
          await inTurn { await self.reloadAtStartOfList() }
        }
        raiseAlarms()
        if needsKeys(after: Self.maxKeyAge) { gate.keyDemand.request() }
      }
    }
    tasks += [fetching, checking]
  }

  func stop() async {
    isStopped = true
    watch?.cancel()
    exchange?.cancel()
    for task in tasks { task.cancel() }
    await latestLook?.value
  }

  /// Reloads the files that have changed since the last check or, if `always` is true, the settings and all files.
  func look(always: Bool = false) async {
    await inTurn { await self.reloadFiles(always) }
    if always { await fetchKeys(always: true) }
  }

  /// One reload after the other: otherwise a port could get older certificates after newer ones.
  private func inTurn(_ work: @escaping @Sendable () async -> Void) async {
    let look = Task { [previous = latestLook] in
      await previous?.value
      if !isStopped { await work() }
    }
    latestLook = look
    await look.value
  }

  /// Asks the other servers anew: with other files, this server may need lists that it has had no use for.
  private func exchangeRevocations() {
    exchange?.cancel()
    guard certificates.revocations.lists != nil, !isStopped else { return }
    exchange = Task {
      var exchange: RevocationExchange = .init(runner) { await self.learn(revocations: $0) }
      await exchange.run()
    }
  }

  /// Puts those of another server's lists in force that are newer. Returns false if the reload has failed.
  private func learn(revocations text: [UInt8]) async -> Bool {
    await inTurn { await self.reload(revocations: text) }
    return failures[.certificates] == nil || certificates.revocations.lists?.newer(in: text) == nil
  }

  private func reload(revocations text: [UInt8]) async {
    guard let newer = certificates.revocations.lists?.newer(in: text) else { return }
    if certificates.revocations.outdated == nil {
      awaitsListsUntil = .now + SurroundingsCheck.timeToSpread
    }
    await reload(.certificates, false) {
      try await reloadTLS(learned: newer).merging([
        "why": "another server has a newer revocation list"
      ]) { $1 }
    }
  }

  private func reloadAtStartOfList() async {
    await reload(.certificates, false) {
      try await reloadTLS().merging(["why": "the date of a revocation list has come"]) { $1 }
    }
  }

  private func watchFiles() {
    watch?.cancel()
    let interval = configuration.reload
    guard interval > .zero, !isStopped else { return }
    watch = Task {
      while (try? await Task.sleep(for: interval)) != nil { await look() }
    }
  }

  private func reloadFiles(_ always: Bool) async {
    if let file = settings.file {
      let before = configurationFile
      configurationFile = WatchedFiles.state(of: file)
      if always {
        await reload(.settings, always) { try reloadSettings() }
      } else if configurationFile != before {
        logger.notice(
          "the configuration file has changed: it is read only on SIGHUP and at a start",
          metadata: ["file": "\(file)"])
      }
    }
    let before = files
    // Recorded before the files are read, so that the next check notices a change in between.
    files = WatchedFiles(configuration)
    if always || files.tls != before.tls || failures[.certificates] != nil {
      await reload(.certificates, always) { try await reloadTLS() }
    }
    if always || files.rules != before.rules || failures[.rules] != nil {
      await reload(.rules, always, reloadRules)
    }
    if configuration.tokenKeysURL == nil,
      always && configuration.tokenKeys != nil || settings.isChanged("auth.jwt.jwks")
        || files.tokenKeys != before.tokenKeys || failures[.tokenKeys] != nil
    {
      await reload(.tokenKeys, always) {
        try gate.reloadTokenKeys(configuration)
        return await keysChanged()
      }
    }
  }

  /// - Parameter read: reads the files and puts them in force; returns metadata for the log line.
  private func reload(
    _ part: Part, _ always: Bool, _ read: () async throws -> Logger.Metadata
  ) async {
    do {
      var metadata = try await read()
      failures[part] = nil
      let changed = settings.applied(part)
      if !changed.isEmpty { metadata["changed"] = "\(changed.joined(separator: ", "))" }
      raiseAlarms()
      let result = part == .settings ? "read again" : "reloaded"
      logger.info("\(part.rawValue) were \(result)", metadata: metadata)
    } catch {
      fail(part, error, always)
    }
  }

  private func fail(_ part: Part, _ error: any Error, _ always: Bool) {
    let earlier = failures[part]?.error
    failures[part] = ("\(error)", always || earlier != nil)
    raiseAlarms()
    guard always || earlier != "\(error)" else { return }
    logger.error(
      "\(part.rawValue) were not reloaded: the old ones stay in force",
      metadata: ["error": "\(error)"])
  }

  private func reloadSettings() throws -> Logger.Metadata {
    let overridden = try settings.reread()
    warn(configuration.warnings)
    keyReloads += 1
    for (keys, message): ([String], Logger.Message) in [
      (settings.needingRestart, "changed settings need a restart: the old values stay in force"),
      (overridden, "changed settings have no effect: a flag or variable overrides the file"),
    ] where !keys.isEmpty {
      logger.warning(message, metadata: ["settings": "\(keys.joined(separator: ", "))"])
    }
    watchFiles()
    return ["file": "\(settings.file ?? "")"]
  }

  private func reloadTLS(learned: RevocationLists? = nil) async throws -> Logger.Metadata {
    certificates = try Certificates(configuration, after: certificates, learned: learned)
    await ports.replace(certificates)
    runner.replaceTLS(certificates.peers)
    keepRevocations()
    if learned == nil { exchangeRevocations() }
    let peers = PeerCheck(configuration, certificates, peerNames)
    // Revocation lists that refuse this server's certificate may refuse those of its clients, too.
    if peers.hasPeers || configuration.revocations != nil { warn(peers.obstacles) }
    return certificates.metadata.merging(["crl": "\(configuration.revocations ?? "none")"]) { $1 }
  }

  private func keepRevocations() {
    let shared: SharedRevocations = .init(Array(certificates.revocations.text.utf8))
    runner.revocations.withLock { $0 = shared }
    saveRevocations()
  }

  /// A server with a copy does not wait for the leader's lists at its next start, so none is stored without them.
  private func saveRevocations() {
    guard certificates.revocations.lists != nil, !awaitsLeader, !isStopped else { return }
    revocationCopy.save(certificates.revocations.text)
  }

  private func reloadRules() async throws -> Logger.Metadata {
    try gate.reloadRules(configuration)
    await ports.recheckRights()
    return ["file": "\(configuration.policy)"]
  }

  private func needsKeys(after age: Duration) -> Bool {
    failures[.tokenKeys] != nil || gate.keyDemand.isOlder(than: age)
  }

  /// Runs beside the reloads of files, which a slow identity provider must not delay.
  private func fetchKeys(always: Bool = false) async {
    keyReloads += 1
    let number = keyReloads
    let began: ContinuousClock.Instant = .now
    do {
      guard let keys = try await KeySetDownload(configuration)?.fetch(), number == keyReloads,
        !isStopped
      else { return }
      let isNew = try gate.useFetchedKeys(keys, configuration, askedAt: began)
      if isNew || always || failures[.tokenKeys] != nil {
        await reload(.tokenKeys, always, keysChanged)
      }
    } catch {
      if number == keyReloads { fail(.tokenKeys, error, always) }
    }
  }

  private func keysChanged() async -> Logger.Metadata {
    await ports.recheckRights()
    return ["file": "\(configuration.tokenKeys ?? "")"]
  }

  private func warn(_ warnings: [String]) {
    for warning in warnings.prefix(Self.maxWarnings) { logger.warning("\(warning)") }
  }

  private func raiseAlarms() {
    guard !isStopped else { return }
    let failed = Part.allCases.compactMap { part -> ServerAlarm? in
      guard let (error, isLasting) = failures[part], isLasting else { return nil }
      return ServerAlarm(.reloadFailed, "\(part.rawValue) cannot be loaded: \(error.prefix(500))")
    }
    let ofCertificates: [ServerAlarm] = FileAlarms.ofCertificates(
      certificates, awaitsLists: .now < awaitsListsUntil)
    alarms.replace(.files, with: ofCertificates + failed)
  }
}
