import ArgumentParser

/// The options of `distlogd init` for a cluster.
struct ClusterSetupOptions: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "The machines of a new cluster, as clients and servers reach them; host:port if gRPC's port is not 8400.",
      valueName: "hosts"))
  var servers: [String] = []

  @Option(help: ArgumentHelp("Write the folders of further servers.", valueName: "hosts"))
  var add: [String] = []

  @Flag(
    help:
      "Give the servers and the administrator new keys and certificates, and the servers the CA's revocation list."
  )
  var renew: Bool = false

  @Option(
    help: ArgumentHelp(
      "A further name in each server's certificate, such as a load balancer's; can be repeated.",
      valueName: "host"))
  var host: [String] = []

  @Option(help: ArgumentHelp("How long the certificates are valid. (default: 365)", valueName: "n"))
  var days: Int?

  @Option(
    help: ArgumentHelp(
      "The certificate of your own CA, which then issues all certificates.", valueName: "file"))
  var ca: String?

  @Option(
    help: ArgumentHelp(
      "Where each machine has its folder; . is where the server is started. (default: /etc/distlog)",
      valueName: "path"))
  var configDir: String?

  @Option(
    help: ArgumentHelp(
      "Each machine's data folder. (default: /var/lib/distlog/data)", valueName: "path"))
  var dataDir: String?

  @Option(help: ArgumentHelp("The port for HTTP. (default: 8080)", valueName: "port"))
  var httpPort: Int?

  @Option(help: ArgumentHelp("The port for Kafka's clients. (default: 9092)", valueName: "port"))
  var kafkaPort: Int?

  @Option(help: ArgumentHelp("The port for probes. (default: 8081)", valueName: "port"))
  var healthPort: Int?

  var isGiven: Bool { !servers.isEmpty || !add.isEmpty || renew }

  /// The ports besides gRPC's, by setting.
  var ports: [String: Int] {
    [
      "listen.http": httpPort ?? 8080, "listen.kafka": kafkaPort ?? 9092,
      "listen.health": healthPort ?? 8081,
    ]
  }

  func validate() throws {
    guard [!servers.isEmpty, !add.isEmpty, renew].count(where: { $0 }) <= 1 else {
      throw ValidationError("Use only one of --servers, --add and --renew.")
    }
    for (flag, path) in [("--ca", ca), ("--config-dir", configDir), ("--data-dir", dataDir)] {
      guard let path else { continue }
      if servers.isEmpty { throw ValidationError("\(flag) needs --servers.") }
      if path.isEmpty
        || path.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
      {
        throw ValidationError("\(flag) needs a path without control characters.")
      }
    }
    for (flag, port) in [
      ("--http-port", httpPort), ("--kafka-port", kafkaPort), ("--health-port", healthPort),
    ] {
      guard let port else { continue }
      if servers.isEmpty { throw ValidationError("\(flag) needs --servers.") }
      if !(1...65535).contains(port) { throw ValidationError("\(flag) must be 1 to 65535.") }
    }
    if !isGiven, days != nil || !host.isEmpty {
      throw ValidationError("--days and --host need --servers, --add or --renew.")
    }
    if let days, !(1...3650).contains(days) { throw ValidationError("--days must be 1 to 3650.") }
  }
}
