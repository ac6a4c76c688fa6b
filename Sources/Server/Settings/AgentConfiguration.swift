package import AccessGate
package import GroupCoordinator
import LogAPI
package import CommitLog
internal import Foundation
package import Logging
package import Maintenance
package import ReplicaRunner
package import Replication
package import TLS

/// All settings of a server, parsed and validated.
package struct AgentConfiguration: Sendable {
  package var version: String { ProjectVersion.current }
  package enum LogFormat: String, CaseIterable, Sendable {
    case automatic = "auto"
    case text
    case json
  }

  package var nodeID: String
  package var dataFolder: String
  /// Number of network threads; 0 means half the cores.
  package var eventLoops: Int
  package var listen: PeerAddress
  /// The port for HTTP clients; nil if there is none.
  package var listenHTTP: PeerAddress?
  package var usesHTTPS: Bool
  /// Nil if there is no port for Kafka's clients.
  package var kafka: KafkaSettings?
  /// The port for probes and Prometheus; nil if there is none.
  package var listenHealth: PeerAddress?
  /// Whether that port serves the metrics, and not only probes.
  package var healthHasMetrics: Bool
  package var advertise: PeerAddress?
  /// Addresses of other servers, which this one contacts to join or form a cluster.
  package var seeds: [PeerAddress]
  /// Number of servers that form a new cluster together; 0: this server only joins an existing cluster.
  package var expected: Int
  /// Servers that join by themselves become voters until there are this many.
  package var maxVoters: Int
  /// How long such a server must have kept up with the leader before.
  package var promotionDelay: Duration
  package var ignoresRecovery: Bool
  /// Whether the server leaves its cluster when it stops.
  package var leavesOnStop: Bool
  /// Certificate names of the cluster's servers, or patterns such as `node*`. If empty, all have the name of this one.
  package var peerNames: [String]
  package var heartbeat: Duration
  package var electionTimeout: Duration
  package var slowDisk: Duration
  package var certificate: String
  package var key: String
  package var authority: String
  /// Whether an intermediate CA in `authority` is trusted without its root.
  package var allowsPartialChain: Bool
  /// File with revocation lists; nil if there is none.
  package var revocations: String?
  /// How often certificates and access rules are checked for changes; zero turns this off.
  package var reload: Duration
  package var minimumTLS: TLSContext.MinimumVersion
  package var rpcClientAuth: TLSContext.ClientAuthentication
  package var httpClientAuth: TLSContext.ClientAuthentication
  package var external: ExternalSettings?
  package var plaintext: PlaintextSettings?
  package var subject: PeerIdentity.SubjectSource
  /// File or URL with the keys that verify access tokens; nil if the server accepts none.
  package var tokenKeys: String?
  /// File with the CA of the server at that URL; nil for the system's CAs.
  package var tokenKeysAuthority: String?
  package var tokenIssuer: String
  package var tokenAudience: String
  package var policy: String
  package var segmentBytes: Int
  package var freeSpace = FreeSpace()
  /// Maximum rate at which the log is read in search of damage, in bytes per second; 0 turns this off.
  package var scrubRate: Int
  /// Nil: segments are packed only to free space.
  package var packAfter: Duration?
  package var compaction: CompactionSettings = CompactionSettings()
  /// Nil without `bucket.url`.
  package var bucket: BucketConfiguration?
  package var retention: Retention
  /// Whether retention keeps records that a cursor has not passed yet.
  package var retainsForCursors: Bool
  /// How much is kept for that reason alone, in bytes; nil: all.
  package var maxBytesForCursors: Int?
  package var retainsWhenFull: Bool
  /// Whether an append creates its log.
  package var createsLogs: Bool
  package var recordBytes: Int
  /// Maximum size of a message from a client. The default is that of gRPC libraries.
  package var messageBytes: Int
  /// Maximum memory for requests and responses in progress, in bytes.
  package var memoryBytes: Int
  package var connections: Int
  package var httpConnections: Int
  package var subjectLimits = SubjectLimits()
  /// Further names that requests without TLS may have as their host, in lower case.
  package var httpHosts: [String] = []
  /// The origins of other sites whose pages may use the HTTP port, in lower case.
  package var httpOrigins: [String]
  package var httpMethods: HTTPMethodAccess
  package var streamsPerConnection: Int
  package var consumerStall: Duration
  package var groupLimits = GroupLimits()
  package var reflection: Bool
  package var logLevel: Logger.Level
  /// Time after which a finished call is logged as slow; nil: never.
  package var slowRequest: Duration?
  package var logFormat: LogFormat
  /// Where traces are sent; nil if tracing is off.
  package var collector: (address: PeerAddress, usesTLS: Bool)?
  /// File with the CA of the collector; nil if that is the CA of the servers.
  package var collectorAuthority: String?
  /// The share (0...1) of requests without a trace context that are traced.
  package var traceRatio: Double
  package var drain: Duration
  package var stopHold: Duration
  /// The risks that the operator has chosen, such as plain text. Each names its line, flag or variable.
  package var warnings: [String] = []

  /// The address announced to other servers. Its port is 0 if any free port may be used.
  package var advertised: PeerAddress { advertise ?? listen }

  package init(_ values: SettingValues) throws(ConfigurationError) {
    let read = SettingReader(values: values)
    self = try read.collecting { () throws(ConfigurationError) in try Self(reading: read) }
  }

  private init(reading read: SettingReader) throws(ConfigurationError) {
    let values: SettingValues = read.values
    let id = values["node.id"].text
    nodeID = id.isEmpty ? ProcessInfo.processInfo.hostName : id
    try read.check(
      "node.id", (1...64).contains(nodeID.utf8.count) && nodeID.allSatisfy(Self.isOfName),
      "must have 1 to 64 characters of A-Z a-z 0-9 . _ -, not \"\(nodeID)\"")
    dataFolder = try read.text("node.dataDir")
    eventLoops = try read.integer("node.eventLoops", 0...256)
    listen = try read.address("listen.rpc", ports: 0...65535)
    listenHTTP = try read.optionalAddress("listen.http")
    usesHTTPS = try read.isOn("http.tls")
    httpMethods = try read.choice("http.methods", HTTPMethodAccess.self)
    httpHosts = TypedText.words(values["http.hosts"].text).map { $0.lowercased() }
    for name in TypedText.words(values["http.hosts"].text) {
      try read.check(
        "http.hosts", HostName.isValid(name), "\"\(name)\" is not a host name without a port or *")
    }
    if usesHTTPS, !httpHosts.isEmpty {
      read.refuse(
        "http.hosts", "is only for http.tls: off; with TLS, the certificate has the names")
    }
    httpOrigins = TypedText.words(values["http.origins"].text).map { $0.lowercased() }
    try read.check(
      "http.origins",
      httpOrigins.allSatisfy { $0.wholeMatch(of: /https?:\/\/[a-z0-9.:\[\]-]+/) != nil },
      "each must be like https://app.example.com or http://localhost:3000, without a path or *")
    subjectLimits.logs = try read.integer("limits.logsPerSubject", 0...100_000)
    subjectLimits.cursors = try read.integer("limits.cursorsPerSubject", 0...10_000)
    subjectLimits.schedules = try read.integer("limits.schedulesPerSubject", 0...10_000)
    httpConnections = try read.integer("limits.httpConnections", 1...100_000)
    listenHealth = try read.optionalAddress("listen.health")
    healthHasMetrics = try read.isOn("health.metrics")
    advertise = values["advertise.rpc"].text.isEmpty ? nil : try read.address("advertise.rpc")
    seeds = try read.addresses("join.seeds")
    expected =
      values["join.bootstrapExpect"].text.isEmpty
      ? (seeds.isEmpty ? 1 : 0) : try read.integer("join.bootstrapExpect", 0...9)
    try read.check(
      "join.bootstrapExpect", expected == 1 || !seeds.isEmpty,
      "\(expected) needs the addresses of the other servers: set join.seeds (--join)")
    try read.check(
      "join.bootstrapExpect", expected == 0 || seeds.count < 2 * expected,
      "\(expected) of the \(seeds.count) servers in join.seeds are no majority: name at most \(2 * expected - 1)"
    )
    ignoresRecovery = try read.isOn("join.ignoreRecovery")
    maxVoters = try read.integer("join.voters", 1...9)
    promotionDelay = try read.duration("join.promoteAfter", .zero)
    leavesOnStop = try read.isOn("shutdown.leave")
    try read.check(
      "advertise.rpc", advertise != nil || seeds.allSatisfy(\.isLoopback) || !listen.isWildcard,
      "must be set: other servers cannot connect to \(listen)")
    peerNames = read.list("tls.peerNames")
    let timeout: Duration = try read.duration(
      "raft.electionTimeout", .milliseconds(values["raft.heartbeat"].text.isEmpty ? 40 : 20))
    electionTimeout = min(timeout, .seconds(365 * 86_400))  // so that its multiples do not overflow
    heartbeat =
      values["raft.heartbeat"].text.isEmpty
      ? min(.milliseconds(50), electionTimeout / 8)
      : try read.duration("raft.heartbeat", .milliseconds(5))
    try read.check(
      "raft.heartbeat", heartbeat * 4 <= electionTimeout,
      "must be at most a quarter of raft.electionTimeout")
    slowDisk = try read.duration("raft.slowDiskTimeout", .milliseconds(100))
    certificate = try read.file("tls.cert", "this node's certificate")
    key = try read.file("tls.key", "its private key")
    authority = try read.file("tls.ca", "the CA of clients and servers")
    allowsPartialChain = try read.isOn("tls.partialChain")
    revocations = read.optionalText("tls.crl")
    reload = try read.duration("tls.reload", .zero)
    try read.check(
      "tls.reload", reload == .zero || reload >= .milliseconds(100), "must be 0s or at least 100ms")
    minimumTLS = try read.choice("tls.minVersion", TLSContext.MinimumVersion.self)
    rpcClientAuth = try read.clientAuth(of: "rpc", usesTLS: true)
    httpClientAuth = try read.clientAuth(of: "http", usesTLS: usesHTTPS)
    tokenKeys = read.optionalText("auth.jwt.jwks")
    tokenKeysAuthority = read.optionalText("auth.jwt.ca")
    tokenIssuer = values["auth.jwt.issuer"].text
    tokenAudience = values["auth.jwt.audience"].text
    for (key, text) in [("auth.jwt.issuer", tokenIssuer), ("auth.jwt.audience", tokenAudience)] {
      try read.check(key, tokenKeys == nil || !text.isEmpty, "must be set with auth.jwt.jwks")
    }
    subject = try read.choice("auth.subject", PeerIdentity.SubjectSource.self)
    policy = try read.file("acl.policy", "the access rules")
    segmentBytes = try read.size("storage.segmentBytes", (1 << 20)...(1 << 32))
    packAfter =
      read.isOff("storage.packAfter") ? nil : try read.duration("storage.packAfter", .zero)
    compaction.keyIndexBytes = try read.size("limits.keyIndexBytes", (1 << 10)...(1 << 40))
    compaction.deletionVectorBytes = try read.size(
      "limits.deletionVectorBytes", (1 << 10)...(256 << 20))
    freeSpace = FreeSpace(packingSegmentsOf: segmentBytes)
    freeSpace.low = try read.mark("storage.low", freeSpace.low)
    freeSpace.full = try read.mark("storage.full", freeSpace.full)
    scrubRate = try read.size("storage.scrubRate", 0...(1 << 40))
    retention = Retention(
      bytes: UInt64(try read.size("logs.retentionBytes", 0...(1 << 60))),
      age: try read.age("logs.retentionAge").nanoseconds)
    retainsForCursors = try read.isOn("logs.retainForCursors")
    retainsWhenFull = try read.isOn("logs.retainWhenFull")
    maxBytesForCursors =
      read.trimmed("logs.retainForCursorsBytes").lowercased() == "all"
      ? nil : try read.size("logs.retainForCursorsBytes", 0...(1 << 60))
    createsLogs = try read.isOn("logs.autoCreate")
    recordBytes = try read.size("logs.maxRecordBytes", 1...LogAPI.Record.maxBytes)
    messageBytes = try read.size("limits.messageBytes", (64 << 10)...(12 << 20))
    try read.check(
      "limits.messageBytes", messageBytes >= recordBytes + (64 << 10),
      "must be at least 64KiB above logs.maxRecordBytes")
    streamsPerConnection = try read.integer("limits.streamsPerConnection", 1...100_000)
    memoryBytes =
      values["limits.memoryBytes"].text.isEmpty
      ? MachineMemory.share : try read.size("limits.memoryBytes", (64 << 20)...(1 << 40))
    connections = try read.integer("limits.connections", 1...1_000_000)
    groupLimits.groupsPerSubject = try read.integer("limits.groupsPerSubject", 0...10_000)
    groupLimits.membersPerSubject = try read.integer("limits.membersPerSubject", 0...100_000)
    groupLimits.offsetRetention = try read.age("kafka.offsetRetention").nanoseconds
    consumerStall = try read.duration("limits.consumerStall", .seconds(1))
    reflection = try read.isOn("rpc.reflection")
    logLevel = try read.choice("log.level", Logger.Level.self)
    let slow = try read.duration("log.slowRequest", .zero)
    slowRequest = slow == .zero ? nil : slow
    logFormat = try read.choice("log.format", LogFormat.self)
    collector = try read.optionalURL("trace.otlp")
    collectorAuthority = read.optionalText("trace.ca")
    try read.check(
      "trace.ca", collectorAuthority == nil || collector?.usesTLS != false,
      "has no effect, because trace.otlp begins with http://, not https://")
    traceRatio = try read.share("trace.ratio")
    drain = try read.duration("shutdown.drain", .zero)
    stopHold = try read.duration("shutdown.hold", .zero)
    kafka = try kafkaSettings(read)
    external = try ExternalSettings(reading: read, nodeID: nodeID)
    plaintext = try PlaintextSettings(reading: read, for: self)
    bucket = try BucketConfiguration(reading: read)
    warnings = read.warnings
  }

  private func kafkaSettings(_ read: SettingReader) throws(ConfigurationError) -> KafkaSettings? {
    let usesTLS = try read.isOn("kafka.tls")
    let clientAuth = try read.clientAuth(of: "kafka", usesTLS: usesTLS)
    let connections = try read.integer("limits.kafkaConnections", 1...100_000)
    let readFrom: KafkaSettings.ReadFrom = try read.choice(
      "kafka.readFrom", KafkaSettings.ReadFrom.self)
    let partitions = try read.integer("kafka.partitions", 1...Int(LogName.maxPartitions))
    let timeout: Duration = try read.duration("kafka.maxTransactionTimeout", .seconds(1))
    let session: Duration = try read.duration("kafka.sessionTimeout", .seconds(3))
    try read.check("kafka.sessionTimeout", session <= .seconds(3_600), "must be at most 1h")
    let given =
      read.values["advertise.kafka"].text.isEmpty ? nil : try read.address("advertise.kafka")
    guard let address = try read.optionalAddress("listen.kafka") else { return nil }
    // The server's certificate is valid for the host that it advertises for gRPC.
    let host = address.isWildcard || address.host == listen.host ? advertise?.host : nil
    let announced = given ?? PeerAddress(host: host ?? address.host, port: address.port)
    try read.check(
      "advertise.kafka", !announced.isWildcard,
      "must name this server: clients cannot connect to \(announced)")
    return KafkaSettings(
      listen: address, advertised: announced, usesTLS: usesTLS, clientAuth: clientAuth,
      connections: connections, partitions: partitions, readFrom: readFrom,
      maxTransactionTimeout: timeout, sessionTimeout: session)
  }

  static func isOfName(_ character: Character) -> Bool {
    character.isASCII && (character.isLetter || character.isNumber || "._-".contains(character))
  }
}

extension AgentConfiguration {
  /// The settings that `GetStatus` reports, by key, in bytes, milliseconds or as a count.
  package var limits: [(String, UInt64)] {
    func milliseconds(_ duration: Duration) -> UInt64 { duration.nanoseconds / 1_000_000 }
    let space = DiskSpace(dataFolder).total
    let forCursors: [(String, UInt64)] =
      maxBytesForCursors.map { [("logs.retainForCursorsBytes", UInt64($0))] } ?? []
    return forCursors + [
      ("logs.maxRecordBytes", UInt64(recordBytes)), ("limits.messageBytes", UInt64(messageBytes)),
      ("limits.memoryBytes", UInt64(memoryBytes)), ("limits.connections", UInt64(connections)),
      ("limits.streamsPerConnection", UInt64(streamsPerConnection)),
      ("limits.consumerStall", milliseconds(consumerStall)),
      ("logs.retentionBytes", retention.bytes), ("logs.retentionAge", retention.age / 1_000_000),
      ("storage.segmentBytes", UInt64(segmentBytes)),
      ("storage.low", freeSpace.low.bytes(of: space)),
      ("storage.full", freeSpace.full.bytes(of: space)), ("storage.scrubRate", UInt64(scrubRate)),
      ("raft.heartbeat", milliseconds(heartbeat)),
      ("raft.electionTimeout", milliseconds(electionTimeout)),
      ("raft.slowDiskTimeout", milliseconds(slowDisk)), ("shutdown.drain", milliseconds(drain)),
    ]
  }
}

extension PeerAddress {
  package var isWildcard: Bool { host == "0.0.0.0" || host == "::" }
  var isLoopback: Bool { Loopback.contains(host) }
}

extension Duration {
  /// The duration in nanoseconds. Settings are never negative.
  package var nanoseconds: UInt64 { UInt64(clamping: inNanoseconds) }
}
