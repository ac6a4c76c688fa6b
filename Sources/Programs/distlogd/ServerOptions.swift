import ArgumentParser
import Foundation
import Settings

/// The command-line flags for all settings, and the flag that names the configuration file.
struct ServerOptions: ParsableCommand {
  @Option(name: .long, help: "YAML configuration file. (DISTLOG_CONFIG)")
  var config: String?

  @Option(name: [.customLong("node-id"), .customLong("id")], help: help("node.id"))
  var nodeID: String?
  @Option(name: [.customLong("node-data-dir"), .customLong("data")], help: help("node.dataDir"))
  var nodeDataDir: String?
  @Option(name: .long, help: help("node.eventLoops"))
  var nodeEventLoops: String?
  @Option(name: [.customLong("listen-rpc"), .customLong("listen")], help: help("listen.rpc"))
  var listenRpc: String?
  @Option(name: .long, help: help("listen.http"))
  var listenHttp: String?
  @Option(name: .long, help: help("listen.health"))
  var listenHealth: String?
  @Option(name: .long, help: help("advertise.rpc"))
  var advertiseRpc: String?
  @Option(
    name: [.customLong("join-seeds"), .customLong("join")], help: help("join.seeds"))
  var joinSeeds: [String] = []
  @Option(
    name: [.customLong("join-bootstrap-expect"), .customLong("expect")],
    help: help("join.bootstrapExpect"))
  var joinBootstrapExpect: String?
  @Option(name: .long, help: help("join.voters"))
  var joinVoters: String?
  @Option(name: .long, help: help("join.promoteAfter"))
  var joinPromoteAfter: String?
  @Option(name: .long, help: help("tls.cert"))
  var tlsCert: String?
  @Option(name: .long, help: help("tls.key"))
  var tlsKey: String?
  @Option(name: .long, help: help("tls.ca"))
  var tlsCa: String?
  @Option(name: .long, help: help("tls.partialChain"))
  var tlsPartialChain: String?
  @Option(name: .long, help: help("tls.crl"))
  var tlsCrl: String?
  @Option(name: .long, help: help("tls.reload"))
  var tlsReload: String?
  @Option(name: .long, help: help("tls.minVersion"))
  var tlsMinVersion: String?
  @Option(name: .long, help: help("tls.peerNames"))
  var tlsPeerNames: String?
  @Option(name: .long, help: help("tls.clientAuth"))
  var tlsClientAuth: String?
  @Option(name: .long, help: help("rpc.clientAuth"))
  var rpcClientAuth: String?
  @Option(name: .long, help: help("http.clientAuth"))
  var httpClientAuth: String?
  @Option(name: .long, help: help("kafka.clientAuth"))
  var kafkaClientAuth: String?
  @Option(name: .long, help: help("external.cert"))
  var externalCert: String?
  @Option(name: .long, help: help("external.key"))
  var externalKey: String?
  @Option(name: .long, help: help("external.hosts"))
  var externalHosts: String?
  @Option(name: .long, help: help("plaintext.networks"))
  var plaintextNetworks: String?
  @Option(name: .long, help: help("http.methods"))
  var httpMethods: String?
  @Option(name: .long, help: help("http.hosts"))
  var httpHosts: String?
  @Option(name: .long, help: help("http.tls"))
  var httpTls: String?
  @Option(name: .long, help: help("http.origins"))
  var httpOrigins: String?
  @Option(name: .long, help: help("limits.httpConnections"))
  var limitsHttpConnections: String?
  @Option(name: .long, help: help("listen.kafka"))
  var listenKafka: String?
  @Option(name: .long, help: help("advertise.kafka"))
  var advertiseKafka: String?
  @Option(name: .long, help: help("kafka.tls"))
  var kafkaTls: String?
  @Option(name: .long, help: help("kafka.partitions"))
  var kafkaPartitions: String?
  @Option(name: .long, help: help("kafka.readFrom"))
  var kafkaReadFrom: String?
  @Option(name: .long, help: help("kafka.offsetRetention"))
  var kafkaOffsetRetention: String?
  @Option(name: .long, help: help("kafka.maxTransactionTimeout"))
  var kafkaMaxTransactionTimeout: String?
  @Option(name: .long, help: help("kafka.sessionTimeout"))
  var kafkaSessionTimeout: String?
  @Option(name: .long, help: help("limits.kafkaConnections"))
  var limitsKafkaConnections: String?
  @Option(name: .long, help: help("limits.logsPerSubject"))
  var limitsLogsPerSubject: String?
  @Option(name: .long, help: help("limits.cursorsPerSubject"))
  var limitsCursorsPerSubject: String?
  @Option(name: .long, help: help("auth.subject"))
  var authSubject: String?
  @Option(name: .long, help: help("auth.jwt.jwks"))
  var authJwtJwks: String?
  @Option(name: .long, help: help("auth.jwt.ca"))
  var authJwtCa: String?
  @Option(name: .long, help: help("auth.jwt.issuer"))
  var authJwtIssuer: String?
  @Option(name: .long, help: help("auth.jwt.audience"))
  var authJwtAudience: String?
  @Option(name: .long, help: help("acl.policy"))
  var aclPolicy: String?
  @Option(name: .long, help: help("storage.segmentBytes"))
  var storageSegmentBytes: String?
  @Option(name: .long, help: help("storage.low"))
  var storageLow: String?
  @Option(name: .long, help: help("storage.full"))
  var storageFull: String?
  @Option(name: .long, help: help("storage.scrubRate"))
  var storageScrubRate: String?
  @Option(name: .long, help: help("storage.pack"))
  var storagePack: String?
  @Option(name: .long, help: help("storage.packAfter"))
  var storagePackAfter: String?
  @Option(name: .long, help: help("bucket.url"))
  var bucketUrl: String?
  @Option(name: .long, help: help("bucket.style"))
  var bucketStyle: String?
  @Option(name: .long, help: help("bucket.region"))
  var bucketRegion: String?
  @Option(name: .long, help: help("bucket.dialect"))
  var bucketDialect: String?
  @Option(name: .long, help: help("bucket.proxy"))
  var bucketProxy: String?
  @Option(name: .long, help: help("bucket.ca"))
  var bucketCa: String?
  @Option(name: .long, help: help("bucket.credentials"))
  var bucketCredentials: String?
  @Option(name: .long, help: help("bucket.instanceRole"))
  var bucketInstanceRole: String?
  @Option(name: .long, help: help("bucket.localBytes"))
  var bucketLocalBytes: String?
  @Option(name: .long, help: help("bucket.interval"))
  var bucketInterval: String?
  @Option(name: .long, help: help("bucket.keep"))
  var bucketKeep: String?
  @Option(name: .long, help: help("bucket.checkRate"))
  var bucketCheckRate: String?
  @Option(name: .long, help: help("logs.autoCreate"))
  var logsAutoCreate: String?
  @Option(name: .long, help: help("logs.retentionBytes"))
  var logsRetentionBytes: String?
  @Option(name: .long, help: help("logs.retentionAge"))
  var logsRetentionAge: String?
  @Option(name: .long, help: help("logs.retainForCursors"))
  var logsRetainForCursors: String?
  @Option(name: .long, help: help("logs.retainForCursorsBytes"))
  var logsRetainForCursorsBytes: String?
  @Option(name: .long, help: help("logs.retainWhenFull"))
  var logsRetainWhenFull: String?
  @Option(name: .long, help: help("logs.maxRecordBytes"))
  var logsMaxRecordBytes: String?
  @Option(name: .long, help: help("raft.electionTimeout"))
  var raftElectionTimeout: String?
  @Option(name: .long, help: help("raft.slowDiskTimeout"))
  var raftSlowDiskTimeout: String?
  @Option(name: .long, help: help("raft.heartbeat"))
  var raftHeartbeat: String?
  @Option(name: .long, help: help("limits.messageBytes"))
  var limitsMessageBytes: String?
  @Option(name: .long, help: help("limits.streamsPerConnection"))
  var limitsStreamsPerConnection: String?
  @Option(name: .long, help: help("limits.memoryBytes"))
  var limitsMemoryBytes: String?
  @Option(name: .long, help: help("limits.keyIndexBytes"))
  var limitsKeyIndexBytes: String?
  @Option(name: .long, help: help("limits.deletionVectorBytes"))
  var limitsDeletionVectorBytes: String?
  @Option(name: .long, help: help("limits.connections"))
  var limitsConnections: String?
  @Option(name: .long, help: help("limits.groupsPerSubject"))
  var limitsGroupsPerSubject: String?
  @Option(name: .long, help: help("limits.membersPerSubject"))
  var limitsMembersPerSubject: String?
  @Option(name: .long, help: help("limits.consumerStall"))
  var limitsConsumerStall: String?
  @Option(name: .long, help: help("rpc.reflection"))
  var rpcReflection: String?
  @Option(name: .long, help: help("log.level"))
  var logLevel: String?
  @Option(name: .long, help: help("log.slowRequest"))
  var logSlowRequest: String?
  @Option(name: .long, help: help("log.format"))
  var logFormat: String?
  @Option(name: .long, help: help("trace.otlp"))
  var traceOtlp: String?
  @Option(name: .long, help: help("trace.ratio"))
  var traceRatio: String?
  @Option(name: .long, help: help("trace.ca"))
  var traceCa: String?
  @Option(name: .long, help: help("shutdown.drain"))
  var shutdownDrain: String?
  @Option(name: .long, help: help("shutdown.hold"))
  var shutdownHold: String?
  @Option(name: .long, help: help("shutdown.leave"))
  var shutdownLeave: String?

  /// The value of each flag by setting key; nil if the flag is not given.
  private var flags: [String: String?] {
    [
      "node.id": nodeID, "node.dataDir": nodeDataDir, "node.eventLoops": nodeEventLoops,
      "listen.rpc": listenRpc, "advertise.rpc": advertiseRpc,
      "join.seeds": joinSeeds.isEmpty ? nil : joinSeeds.joined(separator: ","),
      "join.bootstrapExpect": joinBootstrapExpect, "tls.peerNames": tlsPeerNames,
      "raft.electionTimeout": raftElectionTimeout,
      "raft.slowDiskTimeout": raftSlowDiskTimeout, "tls.cert": tlsCert, "tls.key": tlsKey,
      "tls.ca": tlsCa, "tls.crl": tlsCrl, "tls.reload": tlsReload,
      "tls.minVersion": tlsMinVersion, "auth.subject": authSubject,
      "acl.policy": aclPolicy, "storage.segmentBytes": storageSegmentBytes,
      "storage.low": storageLow, "storage.full": storageFull, "storage.scrubRate": storageScrubRate,
      "storage.pack": storagePack,
      "storage.packAfter": storagePackAfter,
      "bucket.url": bucketUrl, "bucket.style": bucketStyle, "bucket.region": bucketRegion,
      "bucket.dialect": bucketDialect, "bucket.proxy": bucketProxy,
      "bucket.instanceRole": bucketInstanceRole,
      "bucket.ca": bucketCa, "bucket.credentials": bucketCredentials,
      "bucket.localBytes": bucketLocalBytes, "bucket.interval": bucketInterval,
      "bucket.keep": bucketKeep, "bucket.checkRate": bucketCheckRate,
      "limits.keyIndexBytes": limitsKeyIndexBytes,
      "limits.deletionVectorBytes": limitsDeletionVectorBytes,
      "logs.autoCreate": logsAutoCreate, "logs.retentionBytes": logsRetentionBytes,
      "logs.retentionAge": logsRetentionAge,
      "logs.retainForCursors": logsRetainForCursors,
      "logs.retainWhenFull": logsRetainWhenFull,
      "logs.retainForCursorsBytes": logsRetainForCursorsBytes,
      "logs.maxRecordBytes": logsMaxRecordBytes,
      "raft.heartbeat": raftHeartbeat, "limits.messageBytes": limitsMessageBytes,
      "limits.streamsPerConnection": limitsStreamsPerConnection,
      "limits.memoryBytes": limitsMemoryBytes, "limits.connections": limitsConnections,
      "limits.groupsPerSubject": limitsGroupsPerSubject,
      "limits.membersPerSubject": limitsMembersPerSubject,
      "limits.consumerStall": limitsConsumerStall, "rpc.reflection": rpcReflection,
      "log.level": logLevel,
      "listen.http": listenHttp, "listen.health": listenHealth, "tls.clientAuth": tlsClientAuth,
      "http.tls": httpTls, "http.origins": httpOrigins,
      "limits.logsPerSubject": limitsLogsPerSubject,
      "limits.cursorsPerSubject": limitsCursorsPerSubject,
      "limits.httpConnections": limitsHttpConnections, "auth.jwt.jwks": authJwtJwks,
      "auth.jwt.issuer": authJwtIssuer, "auth.jwt.ca": authJwtCa,
      "tls.partialChain": tlsPartialChain,
      "auth.jwt.audience": authJwtAudience,
      "log.slowRequest": logSlowRequest, "log.format": logFormat, "shutdown.drain": shutdownDrain,
      "join.voters": joinVoters, "join.promoteAfter": joinPromoteAfter,
      "shutdown.hold": shutdownHold, "shutdown.leave": shutdownLeave,
      "trace.otlp": traceOtlp, "trace.ratio": traceRatio, "trace.ca": traceCa,
      "listen.kafka": listenKafka, "advertise.kafka": advertiseKafka, "kafka.tls": kafkaTls,
      "kafka.partitions": kafkaPartitions, "kafka.offsetRetention": kafkaOffsetRetention,
      "kafka.maxTransactionTimeout": kafkaMaxTransactionTimeout,
      "kafka.sessionTimeout": kafkaSessionTimeout,
      "kafka.readFrom": kafkaReadFrom, "limits.kafkaConnections": limitsKafkaConnections,
      "rpc.clientAuth": rpcClientAuth, "http.clientAuth": httpClientAuth,
      "kafka.clientAuth": kafkaClientAuth, "external.cert": externalCert,
      "external.key": externalKey, "external.hosts": externalHosts,
      "plaintext.networks": plaintextNetworks, "http.hosts": httpHosts, "http.methods": httpMethods,
    ]
  }

  func values() throws(ConfigurationError) -> SettingValues {
    let flags = flags
    precondition(
      Set(flags.keys) == Set(Setting.all.map(\.key)), "flags and settings must match one to one")
    let environment = ProcessInfo.processInfo.environment
    return try SettingValues(
      flags: flags.compactMapValues { $0 }, environment: environment,
      file: config ?? environment["DISTLOG_CONFIG"])
  }

  private static func help(_ key: String) -> ArgumentHelp {
    guard let setting = Setting.named(key) else { preconditionFailure("no setting \(key)") }
    let standard = setting.standard.isEmpty ? "" : " (default: \(setting.standard))"
    return ArgumentHelp("\(setting.help)\(standard)", valueName: "value")
  }
}
