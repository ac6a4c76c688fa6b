import AccessControl
import CommitLog
import Foundation
import GroupOperations
import ReplicaRunner
import KafkaRecords
import KafkaWire
import LocalServer
import LogOperations
import LogState
import Logging
import NIOCore
import RPC
import Testing
import TransactionOperations

@testable import AccessGate
@testable import KafkaFrontend

/// The Kafka port's handlers on a real log, without a listener. It has the topic "orders" with two partitions.
/// Clients may use all topics and groups but "secret".
struct TestBroker: Sendable {
  private let port: NIOLoopBound<PortLoop>

  /// Runs `body` with a new broker and a connection to it.
  static func run(_ body: (TestBroker, TestConnection) async throws -> Void) async throws {
    let server = try await LocalServer<ReplicaRunner>(
      options: .withCodecs, clock: { UInt64(Date().timeIntervalSince1970 * 1e9) },
      features: {
        [GroupFeature($0, LimitReports { _, _ in }) { _, _ in true }, TransactionFeature()]
      }, group: { $0 })
    let broker = try await TestBroker(server.service)
    do {
      let client = try await broker.connect()
      try await client.create("orders")
      try await body(broker, client)
    } catch {
      Issue.record(error)
    }
    try await broker.drain()
    try await server.stop()
  }

  private init(_ service: LogService) async throws {
    let rules: [String] = ["create", "configure", "produce", "consume", "cursor", "group"].map {
      "p, anonymous, *, \($0)\np, anonymous, secret, \($0), deny\n"
    }
    let gate = AccessGate(Authorizer(try Policy(parsing: rules.joined(), file: "policy.csv")))
    gate.users.replace(AccessTable(), isConfirmed: true)
    let (slot, logger) = (LogServiceSlot(), Logger(label: "kafka"))
    slot.fill(service)
    let configuration = KafkaServer.Configuration(
      host: "127.0.0.1", port: 0, gate, slot, MemoryBudget(limit: 256 << 20), logger)
    let loop: any EventLoop = service.loops[0].eventLoop
    port = try await loop.flatSubmit {
      let port = NIOLoopBound(
        PortLoop(loop, configuration, nil, PortLog(logger), AwaitedOffsets()), eventLoop: loop)
      return port.value.turns.start().map { port }
    }.get()
  }

  func connect() async throws -> TestConnection { try await TestConnection(to: port) }

  /// As when the server stops.
  func drain() async throws {
    try await port.eventLoop.flatSubmit { port.value.drain(within: .hours(1)) }.get()
  }
}
