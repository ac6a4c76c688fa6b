import LocalServer
import LogAPI
import Replication
import NIOCore
import Protobuf
import Testing

@testable import LogOperations

struct AppenderTests {
  private final class OnlyOrders: AppendRights {
    func refusal(ofAppendingTo log: String) -> OperationError? {
      log == "orders" ? nil : .aclDenied(subject: "root", action: "produce", object: log)
    }
  }

  private func produce(
    _ value: String, to log: String, on server: TestServer, isLimited: Bool = false
  ) async throws -> UInt64 {
    try await server.result { done in
      var (request, record) = (ProduceRequest(), LogAPI.Record())
      record.value = Array(value.utf8)
      (request.log, request.record) = (log, record)
      let reader = ProduceRequestReader(.init(records: 10, headers: 10))
      let refusal = request.serialized().withUnsafeBytes {
        var parsed = ParsedRequest($0, reader)
        return server.loop.appender.append(
          &parsed, for: SingleAppend("root", done),
          rights: isLimited ? OnlyOrders() : nil, isStream: false)
      }
      if let refusal { done(.failure(refusal)) }
    }
  }

  private func write(_ value: String, to log: String, on server: TestServer) async throws -> UInt64
  {
    try await server.result {
      server.loop.appender.write(
        StreamRequest(log: log), [0..<value.utf8.count], of: ByteBuffer(string: value), by: "root",
        $0)
    }
  }

  @Test(arguments: ["default", "orders"])
  func `all kinds of append share a log's offsets, limits and refusals`(log: String) async throws {
    var limits = ServiceLimits()
    limits.recordBytes = 4
    let server = try await TestServer(limits: limits)
    try await server.create(log)
    #expect(try await server.append(["a", "four"], to: log) == 0)
    #expect(try await produce("four", to: log, on: server) == 2)
    #expect(try await write("four", to: log, on: server) == 4)
    #expect(
      await reason { try await server.append(["a"], to: log, expecting: 3) } == "OFFSET_MISMATCH")
    #expect(await reason { try await server.append([], to: log) } == "INVALID_ARGUMENT")
    for (value, isMember, expected) in [
      ("large", true, "RECORD_TOO_LARGE"), ("a", false, "NOT_MEMBER"),
    ] {
      server.group.role.isMember = isMember
      #expect(await reason { try await server.append(["a", value], to: log) } == expected)
      #expect(await reason { try await produce(value, to: log, on: server) } == expected)
      #expect(await reason { try await write(value, to: log, on: server) } == expected)
    }
    #expect(try server.core.log(named: log).offsets == 0..<4)
    try await server.stop()
  }

  @Test func `rights are checked for each request's log, however it is spelled`() async throws {
    let server = try await TestServer()
    try await server.create("orders")
    #expect(try await produce("a", to: "orders", on: server, isLimited: true) == 0)
    for log in ["", "default", "unknown"] {
      #expect(
        await reason { try await produce("a", to: log, on: server, isLimited: true) }
          == "ACL_DENIED")
    }
    try await server.stop()
  }

  @Test func `a parsed request holds no counted reference`() { #expect(_isPOD(ParsedRequest.self)) }
}
