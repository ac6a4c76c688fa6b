import ArgumentParser
import Foundation

struct Dev: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Run a test cluster on this machine, with its own certificates.",
    discussion: """
        distlogd dev
        distlogd dev --nodes 1 --data /tmp/distlog-dev
        distlogd dev --nodes 1 --listen 0.0.0.0 --advertise distlog --plaintext 172.16.0.0/12

      Creates certificates and access rules, starts the servers, by default on loopback, and prints commands to try in another terminal. \
      Ctrl-C stops the servers; the next start continues with their data. A server that is killed restarts after 5 s. \
      Settings in the environment, such as DISTLOG_STORAGE_SEGMENT_BYTES, apply to all servers, except those for addresses, \
      certificates and access.

      Each server has four ports: for gRPC, for HTTP (100 higher), for health and metrics (200 higher, always on loopback), and for Kafka. The servers also \
      accept passwords, and the tokens of `distlog-client token mint --dev`. A link opens the web console with a token that can read everything, and change logs and groups.

      When all servers are ready, prints `ready nodes=... rpc=... http=... health=...` as the last line. Exits 0 after Ctrl-C, \
      74 if the folder cannot be used, or with the exit code of a server that does not start.
      """)

  @Option(help: "Number of servers, 1 to 7 (default: as in the existing folder, else 3).")
  var nodes: Int?
  @Option(help: "The folder for data, certificates and logs.")
  var data = "distlog-dev"
  @Option(
    help: "gRPC port of the first server; the others use the ports after it. 0: any free ports.")
  var port = DevPorts.usual
  @Option(
    help:
      "Kafka port of the first server (default: 9092; free ports if it is taken, or with --port).")
  var kafkaPort: Int?
  @Flag(help: "Stop when standard input is closed, such as when the parent process ends.")
  var stopWithStdin: Bool = false
  @OptionGroup var network: DevNetwork

  func validate() throws {
    guard (1...7).contains(nodes ?? 1) else {
      throw ValidationError("--nodes must be 1 to 7, not \(nodes ?? 0)")
    }
    guard (0...65_000).contains(port) else {
      throw ValidationError("--port must be 0 to 65000, not \(port)")
    }
    guard (1...65_000).contains(kafkaPort ?? 1) else {
      throw ValidationError("--kafka-port must be 1 to 65000, not \(kafkaPort ?? 0)")
    }
  }

  func run() async throws {
    let signals = Exit.orLeave { try Signals(endsWithInput: stopWithStdin) }
    let folder = Exit.orLeave { try DevFolder(data, nodes: nodes) }
    let ports: [DevPorts] = await DevPorts.chosen(
      for: folder.nodes.count, from: port, kafka: kafkaPort, on: network.listen)
    let cluster = Exit.orLeave { () throws(any Error) in
      try folder.provide()
      try folder.adapt(to: network, kafkaPorts: ports.map(\.kafka))
      return DevCluster(
        folder, network, ports: ports, viewerToken: try folder.viewerToken())
    }
    let status = await cluster.run(signals)
    guard status == 0 else { throw ExitCode(status) }
  }
}
