import Foundation

/// A server process of `distlogd dev`. It stops when its standard input closes, which happens even if `dev` is killed.
final class DevServer {
  enum Event: Sendable {
    /// The server accepts requests.
    case ready(String)
    /// The process exited. `status` is the exit code, or the signal number if `bySignal`.
    case ended(String, status: Int32, bySignal: Bool)
    /// The wait before the restart of a server that exited is over.
    case due(String)
    /// `dev` received SIGINT or SIGTERM.
    case stopRequested
  }

  let name: String
  let log: String
  /// Addresses for gRPC, for HTTP, for health probes and Prometheus, and for Kafka.
  let rpc, http, health, kafka: String
  /// Whether the current process has reported that it is ready.
  var isReady = false
  private let arguments: [String]
  private var process: Process?
  private var input: FileHandle?

  /// The environment without the settings that `dev` makes itself, such as addresses and certificates.
  private static let environment = ProcessInfo.processInfo.environment.filter { variable in
    variable.key == "DISTLOG_HTTP_HOSTS"
      || ![
        "CONFIG", "LISTEN_", "ADVERTISE_", "JOIN_", "TLS_", "HTTP_", "AUTH_", "KAFKA_TLS",
        "KAFKA_CLIENT_AUTH", "RPC_CLIENT_AUTH", "EXTERNAL_", "PLAINTEXT_",
      ].contains {
        variable.key.hasPrefix("DISTLOG_\($0)")
      }
  }

  /// - Parameter seeds: the gRPC addresses of all servers.
  init(
    _ name: String, in folder: DevFolder, _ network: DevNetwork, ports: DevPorts,
    seeds: [String]
  ) {
    self.name = name
    log = folder.file("\(name).log")
    rpc = network.address(ports.rpc)
    http = network.address(ports.http)
    health = "127.0.0.1:\(ports.health)"
    kafka = network.address(ports.kafka)
    let joining =
      seeds.count == 1
      ? [] : ["--expect", "\(seeds.count)", "--join", seeds.joined(separator: ",")]
    arguments =
      [
        "serve", "--stop-with-stdin", "--id", name, "--data", folder.file(name),
        "--listen-health", health, "--tls-cert", folder.certificate(name),
        "--tls-key", folder.key(name), "--tls-ca", folder.certificate("ca"), "--tls-peer-names",
        ServerFolder.names.joined(separator: ","), "--tls-client-auth", "optional",
        "--auth-jwt-jwks", folder.tokenKeySet,
        "--auth-jwt-issuer", DevFolder.tokenIssuer, "--auth-jwt-audience", DevFolder.tokenAudience,
        "--acl-policy", folder.file("policy.csv"), "--log-format", "text",
      ] + network.flags(rpc: ports.rpc, http: ports.http, kafka: ports.kafka) + joining
  }

  var id: Int32 { process?.processIdentifier ?? 0 }
  var isRunning: Bool { process != nil }

  /// Starts the process, which reports to `events`. Throws Foundation's error if no process can be created.
  func start(_ program: String, _ events: AsyncStream<Event>.Continuation) throws {
    let process = Process()
    process.executableURL = URL(fileURLWithPath: program)
    process.arguments = arguments
    process.environment = Self.environment
    let (input, output) = (Pipe(), Pipe())
    process.standardInput = input
    process.standardOutput = output
    process.standardError = try logFile()
    let name = name
    output.fileHandleForReading.readabilityHandler = { handle in
      let said = handle.availableData
      if said.isEmpty { handle.readabilityHandler = nil }
      // `serve` prints nothing but the line "ready ..." on standard output, in a single write.
      if said.starts(with: Data("ready ".utf8)) { events.yield(.ready(name)) }
    }
    process.terminationHandler = { ended in
      events.yield(
        .ended(
          name, status: ended.terminationStatus,
          bySignal: ended.terminationReason == .uncaughtSignal))
    }
    // Other server processes must not inherit this pipe and keep it open.
    _ = fcntl(input.fileHandleForWriting.fileDescriptor, F_SETFD, FD_CLOEXEC)
    isReady = false
    try process.run()
    self.process = process
    self.input = input.fileHandleForWriting
  }

  private func logFile() throws -> FileHandle {
    let descriptor = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else {
      throw DevFolderError(
        description: "\(log) cannot be opened: \(String(cString: strerror(errno)))")
    }
    return FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
  }

  func stop() {
    try? input?.close()
    input = nil
  }

  func kill() { process.map { _ = Glibc.kill($0.processIdentifier, SIGKILL) } }

  func hasEnded() {
    stop()
    process = nil
  }

  /// The last three lines of the server's log file.
  var lastLines: String {
    guard let text = try? String(contentsOfFile: log, encoding: .utf8) else { return "" }
    return text.split(separator: "\n").suffix(3).joined(separator: "\n")
  }
}
