import ArgumentParser
import ReplicaRunner
import LogAPI
import RPC
import Settings

/// The flags that say where `distlogd dev` listens, and how clients reach it.
struct DevNetwork: ParsableArguments {
  @Option(help: ArgumentHelp("The IP address to listen on; 0.0.0.0 for all.", valueName: "address"))
  var listen: String = "127.0.0.1"
  @Option(
    help: ArgumentHelp(
      "The name or IP address under which clients reach the servers (default: that of --listen).",
      valueName: "host"))
  var advertise: String?
  @Option(
    help: ArgumentHelp(
      "Serve Kafka and HTTP without TLS to these networks, such as 172.16.0.0/12, and let everybody there use all logs.",
      valueName: "networks"))
  var plaintext: String?

  var host: String { advertise ?? listen }
  var usesTLS: Bool { plaintext == nil }

  func validate() throws {
    guard IPNetwork.isAddress(listen) else {
      throw ValidationError("--listen must be an IP address without a port, not \"\(listen)\"")
    }
    guard IPNetwork.isAddress(host) || HostName.isValid(host) else {
      throw ValidationError(
        "--advertise must be a name or IP address without a port, not \"\(host)\"")
    }
    guard !PeerAddress(host: host, port: 0).isWildcard else {
      throw ValidationError("clients cannot connect to \(host): name this machine with --advertise")
    }
    guard Loopback.contains(host) || !Loopback.contains(listen) else {
      throw ValidationError("clients cannot reach \(listen) as \(host): add --listen 0.0.0.0")
    }
    guard let plaintext else { return }
    let networks: [String] = TypedText.words(plaintext)
    guard !networks.isEmpty, networks.allSatisfy({ IPNetwork($0) != nil }) else {
      throw ValidationError(
        "--plaintext must be networks such as 10.0.0.0/8,172.16.0.0/12, not \"\(plaintext)\"")
    }
  }

  /// The address that clients use.
  func address(_ port: Int) -> String { PeerAddress(host: host, port: port).description }

  /// The flags of `serve` for a server with these ports.
  func flags(rpc: Int, http: Int, kafka: Int) -> [String] {
    func local(_ port: Int) -> String { PeerAddress(host: listen, port: port).description }
    var flags: [String] = [
      "--listen", local(rpc), "--advertise-rpc", address(rpc), "--listen-http", local(http),
      "--listen-kafka", local(kafka),
    ]
    if let plaintext {
      flags += ["--http-tls", "off", "--kafka-tls", "off", "--plaintext-networks", plaintext]
      flags += ["--http-methods", "on"]
    }
    return flags
  }
}
