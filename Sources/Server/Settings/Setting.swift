/// A setting of the server. Its flag and environment variable are derived from the key in the configuration file:
/// `listen.rpc`, `--listen-rpc`, `DISTLOG_LISTEN_RPC`.
package struct Setting: Sendable {
  package let key: String
  /// The default, as a user would write it; empty if there is none.
  package let standard: String
  /// The words of the table's third column.
  let traits: [Substring]
  package let help: String

  package var flag: String {
    "--" + key.split(separator: ".").map { Self.kebab(String($0)) }.joined(separator: "-")
  }

  package var environment: String {
    "DISTLOG_" + flag.dropFirst(2).map { $0 == "-" ? "_" : $0.uppercased() }.joined()
  }

  private static func kebab(_ camel: String) -> String {
    camel.map { $0.isUppercase ? "-" + $0.lowercased() : String($0) }.joined()
  }
}

extension Setting {
  /// All settings, in the order in which `distlogd check` and `--help` print them.
  package static let all: [Setting] = table.split(separator: "\n").map { line in
    let parts = line.split(separator: "|", maxSplits: 3).map { $0.trimmingPrefix { $0 == " " } }
    func text(_ part: Substring) -> String { String(part.reversed().drop { $0 == " " }.reversed()) }
    return Setting(
      key: text(parts[0]), standard: text(parts[1]), traits: parts[2].split(separator: " "),
      help: text(parts[3]))
  }

  /// One setting per line: key, default, traits and help text. Setting+Kind.swift explains the traits.
  /// scripts/build/reference/settings.py reads this table, too.
  private static let table = """
    node.id                     |                | --id                | Name of this server (default: the host's name).
    node.dataDir                | ./distlog-data | path --data         | Data folder.
    node.eventLoops             | 0              |                     | Network threads; 0 = half the cores.
    listen.rpc                  | 127.0.0.1:8400 | --listen            | host:port to serve gRPC on.
    listen.http                 |                |                     | host:port to serve HTTP on (default: off).
    listen.kafka                |                |                     | host:port to serve Kafka's clients on; set it on all servers (default: off).
    listen.health               |                |                     | host:port for probes in plain HTTP, without access control (default: off).
    health.metrics              | on             |                     | Serve the metrics, with the names and sizes of logs, to all who reach listen.health: on or off. listen.http serves them with access control.
    advertise.rpc               |                |                     | host:port at which clients and other servers reach this one (default: the listen address).
    advertise.kafka             |                |                     | host:port at which Kafka's clients reach this server (default: the host of advertise.rpc if listen.kafka is 0.0.0.0 or has the host of listen.rpc, else listen.kafka).
    join.seeds                  |                | list repeats --join | host:port of the cluster's servers, separated by commas.
    join.bootstrapExpect        |                | --expect            | Number of servers that bootstrap a new cluster; 0 = join an existing one (default: 1 without seeds, else 0).
    join.voters                 | 5              |                     | Servers that join by themselves become voters until there are this many; the others only store the log.
    join.promoteAfter           | 30s            |                     | How long such a server must have kept up with the leader before. Like join.voters, the leader's setting counts.
    join.ignoreRecovery         | off            |                     | Vote even if `distlogd recover` has made a member a new cluster: on or off. Both clusters can then take writes.
    tls.cert                    |                | path                | PEM file: the server's certificate chain.
    tls.key                     |                | path                | PEM file: the private key of the certificate in tls.cert, mode 0600.
    tls.ca                      |                | path                | PEM file: the CA that signs the certificates of clients and servers.
    tls.partialChain            | off            |                     | Trust an intermediate CA in tls.ca without its root: on or off.
    tls.crl                     |                | path                | PEM file: revocation lists of every CA in tls.ca (default: none).
    tls.reload                  | 2s             |                     | How often certificates and access rules are checked for changes; 0s = on SIGHUP only.
    tls.minVersion              | 1.2            |                     | Minimum TLS version: 1.2 or 1.3.
    tls.peerNames               |                | list                | Names in the servers' certificates (common names, or as in auth.subject), separated by commas, such as node1,node2,node3 (default: this server's own).
    tls.clientAuth              | require        |                     | Certificates of clients: require, or optional if they have passwords or access tokens.
    external.cert               |                | path                | PEM file: a certificate chain for clients outside, such as from a public CA, which admits nobody (default: none).
    external.key                |                | path                | PEM file: the private key of the certificate in external.cert, mode 0600.
    external.hosts              |                | list                | The servers' names for those clients: <id>.log.example.com, where <id> is each node.id, or node1=a.example.com and so on, separated by commas.
    plaintext.networks          |                | list                | Networks whose clients may use a port with http.tls or kafka.tls off, such as 10.1.0.0/16, separated by commas (default: only loopback).
    http.tls                    | on             |                     | TLS on listen.http, on or off; off only on a loopback address or with plaintext.networks; clients are then called anonymous.
    http.clientAuth             |                |                     | Certificates of clients on listen.http: require or optional (default: tls.clientAuth).
    http.hosts                  |                | list                | Names of this server or its proxy for HTTP without TLS, besides the advertised ones, separated by commas.
    http.methods                | auto           |                     | The methods of log.proto on listen.http: on, off, or auto for the clients that listen.rpc would admit, too.
    http.origins                |                | list                | Origins of the web pages that may use listen.http, such as https://app.example.com, separated by commas (default: none).
    kafka.tls                   | on             |                     | TLS on listen.kafka, on or off; off only on a loopback address or with plaintext.networks; clients are then called anonymous.
    kafka.clientAuth            |                |                     | Certificates of clients on listen.kafka: require or optional (default: tls.clientAuth).
    kafka.partitions            | 1              |                     | Partitions of a topic that a Kafka client creates without a count.
    kafka.readFrom              | leader         |                     | The servers that serve Kafka's consumers: leader, or any that is up to date; set it on all servers.
    kafka.offsetRetention       | 0s             |                     | How long the offsets of a Kafka group without members are kept; 0s = until the groups or offsets near their limit.
    kafka.sessionTimeout        | 45s            |                     | How long a Kafka consumer with group.protocol=consumer keeps its partitions without a heartbeat.
    kafka.maxTransactionTimeout | 1h             |                     | The longest transaction.timeout.ms that a Kafka producer may ask for; an open transaction delays readers for up to so long.
    auth.subject                | cn             |                     | Certificate field that identifies a client: cn, san-dns, san-uri or dn.
    auth.jwt.jwks               |                | path                | JSON file or https URL: the keys (JWK set) that verify access tokens (default: no tokens).
    auth.jwt.ca                 |                | path                | PEM file: the CA that signs the certificate at the URL in auth.jwt.jwks (default: the system's CAs).
    auth.jwt.issuer             |                |                     | Issuer (iss) that access tokens must have.
    auth.jwt.audience           |                |                     | Audience (aud) that access tokens must have.
    acl.policy                  |                | path                | CSV file: access rules.
    storage.segmentBytes        | 64MiB          |                     | Size of one segment file.
    storage.low                 |                |                     | Warn when less disk space than this is free: a size, or a percentage (default: 10% up to 10GiB, or three segments).
    storage.full                |                |                     | Refuse records while less disk space than this is free (default: 3% up to 2GiB, or two segments); 0 = never.
    storage.scrubRate           | 16MiB          |                     | Bytes per second of the daily check for damage; 0 = never.
    storage.packAfter           | 10min          |                     | Compress a segment this long after its last write; off = only when that frees needed space.
    bucket.url                  |                | offline             | S3 endpoint, bucket and prefix for all history, such as https://s3.example.com/logs/prod; set it on all servers (default: off).
    bucket.style                | auto           | offline             | The part of bucket.url that names the bucket: path, host, or auto: host for a bucket's name at AWS or Google, and without a path.
    bucket.region               | us-east-1      | offline             | Region of the bucket. Without bucket.credentials, AWS_REGION replaces the default.
    bucket.dialect              | auto           | offline             | How requests are signed and made conditional: aws, google, or auto: google for a host of googleapis.com.
    bucket.proxy                |                | offline             | HTTP proxy for the store and for STS: http://host:port or https://host:port (default: none).
    bucket.ca                   |                | path offline        | PEM file: the CA of the store, and of an https:// proxy (default: the system's CAs).
    bucket.credentials          |                | path offline        | File with the access key, in the format of ~/.aws/credentials; reloaded when it changes (default: found as AWS's SDKs do).
    bucket.instanceRole         | off            | offline             | Ask the metadata service of the EC2 instance for a key if there is no other: on or off.
    bucket.localBytes           | all            |                     | History to keep on the local disk: a size, a percentage of the disk, or all. The rest is only in the bucket.
    bucket.interval             | 5min           |                     | Time between restore points.
    bucket.keep                 | 1d             |                     | How long a restore point stays after the next has replaced it.
    bucket.checkRate            | 1GiB           |                     | Bytes per day that the leader reads to check objects, and each server before it evicts; 0 = none.
    logs.retentionBytes         | 0              |                     | Size that each log keeps, unless it is compacted or has a limit of its own; 0 = keep all. The largest of all servers applies.
    logs.retentionAge           | 0s             |                     | How long each log keeps its records, unless it is compacted or has a limit of its own; 0s = for ever. The longest of all servers applies.
    logs.retainForCursors       | off            |                     | Keep records that a cursor has not passed yet although they exceed these limits: on or off.
    logs.retainForCursorsBytes  | all            |                     | Maximum size of what one log keeps for cursors alone, or all.
    logs.retainWhenFull         | off            |                     | Keep those records even if the disks fill up, and refuse writes instead: on or off.
    logs.autoCreate             | off            |                     | Create a log with its first record, if the rules allow the client to create it: on or off.
    logs.maxRecordBytes         | 1MiB           |                     | Maximum record size: value, key and headers; up to 3MiB.
    raft.heartbeat              |                |                     | Heartbeat interval of the leader (default: an eighth of raft.electionTimeout, 50ms at most).
    raft.electionTimeout        | 400ms          |                     | Election timeout; each server waits 1 to 1.5 times this.
    raft.slowDiskTimeout        | 2s             |                     | A leader steps down when its disk hangs for this long.
    limits.messageBytes         | 4MiB           |                     | Maximum size of a gRPC message from a client, up to 12MiB.
    limits.memoryBytes          |                |                     | Memory for requests and responses in progress (default: a quarter of the machine's or cgroup's, 1GiB at most).
    limits.keyIndexBytes        | 256MiB         |                     | Memory for the keys of logs, up to 38 bytes each: a quarter for compaction, the rest for its previews.
    limits.deletionVectorBytes  | 32MiB          |                     | Maximum size of the lists of offsets that compaction has removed, in all logs. The leader's setting counts.
    limits.connections          | 10000          |                     | Maximum number of client connections.
    limits.httpConnections      | 4096           |                     | Maximum number of connections to listen.http; at most a quarter of the limit of open files.
    limits.kafkaConnections     | 4096           |                     | Maximum number of connections to listen.kafka; at most a quarter of the limit of open files.
    limits.logsPerSubject       | 0              |                     | Maximum number of logs that one subject has created; 0 = no limit.
    limits.cursorsPerSubject    | 0              |                     | Maximum number of cursors that one subject has created; 0 = no limit.
    limits.streamsPerConnection | 256            |                     | Maximum open calls per connection.
    limits.schedulesPerSubject  | 1000           |                     | Maximum number of schedules that one subject has created, each counted once per 1,600 bytes; 0 = no limit.
    limits.groupsPerSubject     | 0              |                     | Most consumer groups that one subject may create; 0 = no limit.
    limits.membersPerSubject    | 0              |                     | Most members that one subject may have in all consumer groups; 0 = no limit.
    limits.consumerStall        | 10min          |                     | Close a stream whose client reads nothing for this long.
    rpc.clientAuth              |                |                     | Certificates of clients on listen.rpc: require or optional (default: tls.clientAuth).
    rpc.reflection              | on             |                     | gRPC server reflection, on or off.
    log.level                   | info           |                     | Log only messages of at least this level: trace, debug, info, notice, warning, error or critical.
    log.slowRequest             | 1s             |                     | Log calls that take longer than this; 0s = never. Streams are not timed.
    log.format                  | auto           |                     | Format of log lines: text, json, or auto: text when stderr is a terminal, else json.
    trace.otlp                  |                |                     | OpenTelemetry collector for traces, OTLP over gRPC: http://host:4317 or https://host:4317 (default: off).
    trace.ratio                 | 0              |                     | Share of the requests without a trace context that are traced, from 0 to 1.
    trace.ca                    |                | path                | PEM file: the CA that signs the certificate of the collector (default: tls.ca).
    shutdown.drain              | 20s            |                     | Maximum wait for open calls when stopping.
    shutdown.hold               | 0s             |                     | Maximum time to go on serving after a request to stop, while the other servers would have no majority.
    shutdown.leave              | off            |                     | Leave the cluster when stopping, on or off; the next start joins it again.
    """

  /// Whether `name` is a group of keys, such as "tls".
  package static func isGroup(_ name: String) -> Bool {
    all.contains { $0.key.hasPrefix(name + ".") }
  }

  package static func named(_ key: String) -> Setting? { byKey[key] }

  private static let byKey: [String: Setting] = Dictionary(
    uniqueKeysWithValues: all.map { ($0.key, $0) })
}
