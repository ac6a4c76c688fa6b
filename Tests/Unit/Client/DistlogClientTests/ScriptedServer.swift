import DistlogClient
import GRPCWire
import LogAPI
import NIOCore
import NIOPosix
import Protobuf
import RPC
import TLS
import TestSupport

/// Ends a call with a status after a number of messages, like a server or a proxy.
final class Ending: ServerCallHandler {
  private let status: Status
  private let answer: [UInt8]
  private var missing: Int

  /// - Parameter answer: sent before OK.
  init(_ status: Status, after answer: [UInt8] = [], at messages: Int = 1) {
    self.status = status
    self.answer = answer
    missing = messages
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    missing -= 1
    guard missing == 0 else { return }
    if status == .ok { answer.withUnsafeBytes { call.send($0) } }
    call.finish(status)
  }
}

/// Handles a call with closures that the test provides.
final class Script: ServerCallHandler {
  /// Called with each message and its number, from 1.
  typealias Step = (_ message: [UInt8], _ number: Int, _ call: ServerCall) -> Void

  private let step: Step
  private let end: (ServerCall) -> Void
  private var count = 0

  /// - Parameter end: called when the client has sent everything.
  init(_ step: @escaping Step, end: @escaping (ServerCall) -> Void = { $0.finish(.ok) }) {
    self.step = step
    self.end = end
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    count += 1
    step(Array(message), count, call)
  }

  func receiveEnd(on call: ServerCall) { if call.shape == .bidirectional { end(call) } }
}

extension ServerCall {
  func send(_ message: some ProtobufMessage) {
    let bytes = message.serialized()
    bytes.withUnsafeBytes { send($0) }
  }
}

/// A server with methods that the test provides. By default, it reports itself as the leader.
final class ScriptedServer: Sendable {
  let port: Int
  private let server: RPCServer
  private let group: MultiThreadedEventLoopGroup

  private init(_ server: RPCServer, _ group: MultiThreadedEventLoopGroup) {
    self.server = server
    self.group = group
    port = server.port
  }

  /// - Parameter servers: the servers in its answer to GetServers; nil:
  ///   only this server, as the leader.
  static func start(
    _ methods: [RPCMethod], servers: (@Sendable () -> [Server])? = nil
  ) async throws -> ScriptedServer {
    let certificates = try TestCertificates.shared.get()
    let node = try certificates.leaf("node1", usage: .node)
    let getServers = RPCMethod(path: LogMethod.getServers.path, shape: .unary) { _ in
      var alone = Server()
      alone.isLeader = true
      var list = GetServersResponse()
      list.servers = servers?() ?? [alone]
      return Ending(.ok, after: list.serialized())
    }
    let initProducer = RPCMethod(path: LogMethod.initProducer.path, shape: .unary) { _ in
      Ending(.ok, after: InitProducerResponse(producerID: 1, producerEpoch: 0).serialized())
    }
    // By this method, clients tell a version that they support.
    let listErasures = RPCMethod(path: LogMethod.listErasures.path, shape: .unary) { _ in
      Ending(.ok, after: [])
    }
    let standard = [getServers, initProducer, listErasures].filter { own in
      !methods.contains { $0.path == own.path }
    }
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    let server = try await RPCServer.start(
      RPCServerConfiguration(
        host: "127.0.0.1", port: 0,
        tls: .server(
          certificate: node.certificate, key: node.key, ca: certificates.authority().certificate)),
      methods: standard + methods, group: group)
    return ScriptedServer(server, group)
  }

  func stop() async throws {
    await server.drain(timeout: .milliseconds(50))
    try await group.shutdownGracefully()
  }

  static func client(
    of ports: [Int], timeout: Duration = .seconds(50),
    onWaiting: (@Sendable (ClientConfiguration.Awaited, Duration) -> Void)? = nil
  ) throws -> DistlogClient {
    let certificates = try TestCertificates.shared.get()
    let root = try certificates.leaf("root")
    var configuration = ClientConfiguration(
      servers: ports.map { ServerAddress(host: "127.0.0.1", port: $0) },
      tls: .init(
        ca: try certificates.authority().certificate, certificate: root.certificate, key: root.key))
    configuration.timeout = timeout
    configuration.onWaiting = onWaiting
    return try DistlogClient(configuration)
  }

  /// Runs `body` with a client of a new server that has these methods.
  static func with<Value: Sendable>(
    _ methods: [RPCMethod], timeout: Duration = .seconds(50),
    servers: (@Sendable () -> [Server])? = nil,
    _ body: @escaping @Sendable (DistlogClient) async throws -> Value
  ) async throws -> Value {
    let server = try await start(methods, servers: servers)
    let client = try client(of: [server.port], timeout: timeout)
    let result: Result<Value, any Error>
    do { result = .success(try await bounded { try await body(client) }) } catch {
      result = .failure(error)
    }
    await client.close()
    try await server.stop()
    return try result.get()
  }
}
