package import AccessGate
import GroupCoordinator
package import ReplicaRunner
package import HTTP1
import KafkaFrontend
import Replication
package import LogOperations
package import Logging
package import NIOCore
package import NIOPosix
package import RPC
package import Serving
package import Settings
import Synchronization
import TLS

/// The ports of a server: for gRPC and, if its settings have their addresses, for HTTP, Kafka and probes. Also its connection to
/// the collector of traces.
package final class Ports: Sendable {
  private struct Open {
    var rpc: RPCServer?
    var http: HTTPServer?
    var health: HTTPServer?
    var kafka: KafkaServer?
  }

  private let configuration: AgentConfiguration
  private let group: MultiThreadedEventLoopGroup
  private let logger: Logger
  private let exporter: SpanExporter?
  private let open = Mutex(Open())

  package init(
    _ configuration: AgentConfiguration, _ certificates: Certificates,
    on group: MultiThreadedEventLoopGroup, _ logger: Logger
  ) {
    self.configuration = configuration
    self.group = group
    self.logger = logger
    exporter = SpanExporter(configuration, certificates, logger)
  }

  // MARK: - Opening

  /// Opens the port for probes, if there is one.
  package func openForProbes(_ handlers: HTTPServer.Handlers) async throws {
    guard let address = configuration.listenHealth else { return }
    let health = try await listen(
      address, nil, MemoryBudget(limit: 4 << 20), connections: ConnectionLimits.ofProbes,
      flag: "--listen-health", handlers)
    open.withLock { $0.health = health }
  }

  /// Opens the ports for clients, unless they are open.
  /// - Parameters:
  ///   - segments: number of segments in the log, which need open files, too.
  ///   - handlers: respond to the requests over HTTP.
  package func openForClients(
    _ certificates: Certificates, _ methods: [RPCMethod], segments: Int,
    _ handlers: HTTPServer.Handlers
  ) async throws {
    guard self.rpc == nil else { return }
    var rpc = RPCServerConfiguration(
      host: configuration.listen.host, port: configuration.listen.port, tls: certificates.rpc)
    rpc.maxMessageBytes = configuration.messageBytes
    let httpConnections = ConnectionLimits.ofHTTP(wanted: configuration.httpConnections)
    let limits = try ConnectionLimits(configuration, segments: segments, logger)
    rpc.maxConnections = limits.connections
    rpc.spareConnections = limits.spare
    rpc.streamsPerConnection = configuration.streamsPerConnection
    rpc.memoryBytes = configuration.memoryBytes
    rpc.maxHeldBytes = configuration.memoryBytes / 16
    rpc.isPeer = certificates.isPeer
    rpc.responseStallTimeout = TimeAmount(configuration.consumerStall)
    rpc.logger = logger
    rpc.slowCall = configuration.slowRequest.map { TimeAmount($0) }
    let server: RPCServer
    do {
      server = try await RPCServer.start(rpc, methods: methods, group: group)
    } catch {
      throw ListenError(configuration.listen, error)
    }
    open.withLock { $0.rpc = server }
    await exporter?.start()
    guard let address = configuration.listenHTTP else { return }
    let http = try await listen(
      address, certificates.http, server.memory, connections: httpConnections,
      flag: "--listen-http", filter: filter(for: certificates.http), handlers)
    open.withLock { $0.http = http }
  }

  /// Opens the port for Kafka's clients, if there is one and it is not open. Call after `openForClients`.
  package func openForKafka(
    _ certificates: Certificates, _ gate: AccessGate, _ slot: LogServiceSlot
  ) async throws {
    guard let settings = configuration.kafka, let memory = rpc?.memory, kafka == nil else { return }
    var port = KafkaServer.Configuration(
      host: settings.listen.host, port: settings.listen.port, gate, slot, memory, logger)
    port.advertised = (settings.advertised.host, settings.advertised.port)
    port.connectionsPerLoop = max(1, kafkaConnections / Array(group.makeIterator()).count)
    port.filter = filter(for: certificates.kafka)
    port.createsTopics = configuration.createsLogs
    port.defaultPartitions = Int32(settings.partitions)
    port.readsFromFollowers = settings.readFrom == .anyServer
    port.responseStall = TimeAmount(configuration.consumerStall)
    port.sessionMs = UInt32(settings.sessionTimeout / .milliseconds(1))
    port.maxTransactionTimeout = TimeAmount(settings.maxTransactionTimeout)
    port.dataFolder = configuration.dataFolder
    port.offsetRetention = .nanoseconds(Int64(clamping: configuration.groupLimits.offsetRetention))
    do {
      let server = try await KafkaServer(port, tls: certificates.kafka, on: group)
      open.withLock { $0.kafka = server }
    } catch {
      throw ListenError(settings.listen, error, flag: "--listen-kafka")
    }
  }

  private var kafkaConnections: Int {
    ConnectionLimits.ofHTTP(wanted: configuration.kafka?.connections ?? 0)
  }

  /// Without `plaintext.networks`, a port without TLS listens on loopback, and needs no filter.
  private func filter(for tls: TLSContext?) -> PlaintextFilter? {
    tls == nil ? configuration.plaintext.map { PlaintextFilter($0.networks, logger) } : nil
  }

  private func listen(
    _ address: PeerAddress, _ tls: TLSContext?, _ memory: MemoryBudget, connections: Int,
    flag: String, filter: PlaintextFilter? = nil,
    _ handlers: HTTPServer.Handlers
  ) async throws -> HTTPServer {
    var http = HTTPServer.Configuration(
      host: address.host, port: address.port, tls: tls, memory: memory,
      connectionsPerLoop: max(1, connections / Array(group.makeIterator()).count),
      logger: logger)
    http.filter = filter
    do {
      return try await HTTPServer.start(http, group: group, handlers)
    } catch {
      throw ListenError(address, error, flag: flag)
    }
  }

  // MARK: - Open ports

  /// The gRPC server; nil until its port is open.
  package var rpc: RPCServer? { open.withLock { $0.rpc } }

  /// Nil if tracing is off.
  package var tracer: Tracer? { exporter?.tracer }

  /// The address at which the gRPC server listens.
  package var address: PeerAddress {
    PeerAddress(host: configuration.listen.host, port: rpc?.port ?? configuration.listen.port)
  }

  /// The address announced to clients and other servers.
  package var advertised: PeerAddress { configuration.advertise ?? address }

  /// The addresses of the open HTTP ports: `http` for the setting `listen.http`, `health` for `listen.health`.
  package var httpAddresses: [(name: String, address: String)] {
    let open = open.withLock { $0 }
    func text(_ server: HTTPServer?, _ address: PeerAddress?) -> String? {
      server.flatMap { server in
        address.map { "\(PeerAddress(host: $0.host, port: server.port))" }
      }
    }
    return [
      text(open.http, configuration.listenHTTP).map { ("http", $0) },
      text(open.health, configuration.listenHealth).map { ("health", $0) },
    ].compactMap(\.self)
  }

  private var kafka: KafkaServer? { open.withLock { $0.kafka } }

  /// Nil unless the Kafka port is open.
  package var kafkaAddresses: (listen: PeerAddress, advertised: PeerAddress)? {
    guard let settings = configuration.kafka, let port = kafka?.port else { return nil }
    func bound(_ address: PeerAddress) -> PeerAddress {
      address.port == 0 ? PeerAddress(host: address.host, port: port) : address
    }
    return (bound(settings.listen), bound(settings.advertised))
  }

  package var kafkaMetrics: String { kafka?.metrics ?? "" }

  /// Uses new certificates for new connections. Closes open connections whose client's certificate they reject.
  package func replace(_ certificates: Certificates) async {
    let open = open.withLock { $0 }
    await open.rpc?.replaceTLS(certificates.rpc)
    if let tls = certificates.http { await open.http?.replaceTLS(tls) }
    if let tls = certificates.kafka { await open.kafka?.replaceTLS(tls) }
    await exporter?.replaceTLS(certificates.collector)
  }

  /// Checks the authorization of all open calls, after the access rules have changed.
  package func recheckRights() async {
    await rpc?.recheckRights()
    await kafka?.recheckRights()
  }

  // MARK: - Closing

  /// Closes the ports for clients. Open calls have `timeout` to finish.
  package func closeForClients(timeout: TimeAmount) async {
    let open = open.withLock { $0 }
    async let http: Void? = open.http?.drain(timeout: timeout)
    async let kafka: Void? = open.kafka?.drain(timeout: timeout)
    await open.rpc?.drain(timeout: timeout)
    await http
    await kafka
  }

  /// Exports the last spans, and closes the port for probes.
  package func closeRest() async {
    await exporter?.stop()
    await open.withLock { $0.health }?.drain(timeout: .seconds(1))
  }
}
