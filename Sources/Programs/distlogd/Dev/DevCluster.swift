import ClientProgram
import Foundation

/// Starts, restarts and stops the server processes of `distlogd dev`.
final class DevCluster {
  private let folder: DevFolder
  private let network: DevNetwork
  private let servers: [DevServer]
  private let program: String
  private let viewerToken: String
  private let events: AsyncStream<DevServer.Event>
  private let eventSink: AsyncStream<DevServer.Event>.Continuation
  /// The exit code of `distlogd dev`.
  private var status: Int32 = 0
  private var isReady = false
  private var isStopping = false

  private static let restartSeconds = 5.0

  init(
    _ folder: DevFolder, _ network: DevNetwork, ports: [DevPorts], viewerToken: String
  ) {
    self.viewerToken = viewerToken
    self.folder = folder
    self.network = network
    let seeds = ports.map { network.address($0.rpc) }
    servers = folder.nodes.enumerated().map { index, name in
      DevServer(
        name, in: folder, network, ports: ports[index], seeds: seeds)
    }
    program = Self.ownPath
    (events, eventSink) = AsyncStream.makeStream()
  }

  /// Path of the running program.
  static var ownPath: String {
    let itself = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
    return itself ?? CommandLine.arguments[0]
  }

  /// Runs until all servers have exited, and returns the exit code of `distlogd dev`.
  func run(_ signals: Signals) async -> Int32 {
    let eventSink = eventSink
    let listening = Task {
      while !Task.isCancelled {
        await signals.next()
        eventSink.yield(.stopRequested)
      }
    }
    defer { listening.cancel() }
    for server in servers { start(server) }
    if servers.contains(where: \.isRunning) {
      for await event in events {
        take(event)
        if isStopping, !servers.contains(where: \.isRunning) { break }
      }
    }
    return status
  }

  private func take(_ event: DevServer.Event) {
    switch event {
    case .ready(let name):
      servers.first { $0.name == name }?.isReady = true
      note("\(name) is ready")
      if !isReady, servers.allSatisfy(\.isReady) {
        isReady = true
        if let networks = network.plaintext {
          note("warning: plain text is on: Kafka and HTTP need no credentials from \(networks)")
        }
        Exit.write(welcome())
      }
    case .ended(let name, let status, let bySignal):
      guard let server = servers.first(where: { $0.name == name }) else { return }
      let wasReady = server.isReady
      server.hasEnded()
      server.isReady = false
      if !isStopping { ended(server, status, bySignal, wasReady) }
    case .due(let name):
      guard !isStopping, let server = servers.first(where: { $0.name == name }) else { return }
      start(server)
      if server.isRunning { note("\(name) is restarted as process \(server.id)") }
    case .stopRequested where isStopping:
      note("stopped immediately by a second signal")
      for server in servers { server.kill() }
      status = 130
    case .stopRequested:
      note("stopping: the servers finish accepted requests first")
      stop()
    }
  }

  private func ended(
    _ server: DevServer, _ status: Int32, _ bySignal: Bool, _ wasReady: Bool
  ) {
    let how = bySignal ? "by signal \(status)" : "with status \(status)"
    guard wasReady else {
      note("\(server.name) did not start: it exited \(how). Last lines of \(server.log):")
      // The server's error message recommends one of its flags --listen*. `dev` has --port, which sets all addresses.
      let lines = server.lastLines.replacing("with --listen-kafka", with: "with --kafka-port")
      note(lines.replacing(/with --listen(-[a-z]+)?/, with: "with --port"))
      // If all servers have been ready before, the cause may be temporary: try again, and keep the others running.
      guard !isReady else { return startLater(server) }
      self.status = bySignal || status == 0 ? 70 : status
      return stop()
    }
    note("\(server.name) exited \(how); it restarts after 5 s")
    startLater(server)
  }

  private func startLater(_ server: DevServer) {
    let due = DevServer.Event.due(server.name)
    DispatchQueue.global().asyncAfter(deadline: .now() + Self.restartSeconds) { [eventSink] in
      eventSink.yield(due)
    }
  }

  private func start(_ server: DevServer) {
    do {
      try server.start(program, eventSink)
    } catch {
      note("\(server.name) cannot be started: \(error)")
      guard !isReady else { return startLater(server) }
      status = 70
      stop()
    }
  }

  private func stop() {
    isStopping = true
    for server in servers { server.stop() }
  }

  /// The text printed when all servers are ready: their addresses, and commands to try.
  private func welcome() -> String {
    let context = folder.context(servers.map(\.rpc), program)
    let file = folder.file("context.sh")
    do {
      try folder.replace(file, with: context, mode: 0o600)
    } catch {
      note("\(error); instead of `source`, paste these lines:\n\(context)")
    }
    var table = Table([
      ("SERVER", .left), ("GRPC", .left), ("HTTP", .left), ("HEALTH", .left), ("PROCESS", .left),
      ("LOG", .left),
    ])
    for server in servers {
      table.add([
        server.name, server.rpc, server.http, server.health, "\(server.id)", server.log,
      ])
    }
    func list(_ addresses: KeyPath<DevServer, String>) -> String {
      servers.map { $0[keyPath: addresses] }.joined(separator: ",")
    }
    let caveat: String =
      network.usesTLS ? ", which first warns that it does not know this cluster's CA" : ""
    return """
      \(table.text)
      Try these commands in another terminal. Ctrl-C stops the servers and keeps their data.

        source \(DevFolder.quoted(file))

        distlog-client cluster status
        seq 1 100000 | distlog-client produce --rate 10000 &    # takes 10 seconds
        kill -9 \(servers[0].id)      # meanwhile; the server restarts after 5 s
        distlog-client cluster verify
        \(curl)
        kcat -F \(DevFolder.quoted(folder.file("kcat.conf"))) -b \(list(\.kafka)) -C -t default -o -3 -e

      Watch it in a browser\(caveat):

        \(network.usesTLS ? "https" : "http")://\(servers[servers.count - 1].http)/ui#token=\(viewerToken)

      ready nodes=\(list(\.name)) rpc=\(list(\.rpc)) http=\(list(\.http)) health=\(list(\.health))

      """
  }

  /// An example for HTTP.
  private var curl: String {
    let command = network.usesTLS ? "curl -K \(DevFolder.quoted(folder.file("curl.conf")))" : "curl"
    return
      #"\#(command) -X POST \#(servers[0].http) -d '{"record": {"value": "TGV0J3MgR28gIzEK"}}'"#
  }
}
