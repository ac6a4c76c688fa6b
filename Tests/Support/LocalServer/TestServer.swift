import CommitLog
import ReplicaAccess
package import LogAPI
package import LogOperations
import NIOCore
package import Protobuf

/// The operations of one server with a data folder, without any front end.
package final class TestServer: Sendable {
  package static let root = Requester("root") { _, _ in true }

  private let server: LocalServer<LocalGroup>

  package var group: LocalGroup { server.group }
  package var service: LogService { server.service }
  package var core: LogServiceCore { service.core }
  package var loop: ServiceLoop { service.loops[0] }

  package init(
    limits: ServiceLimits = ServiceLimits(),
    features: (LocalGroup) -> [any ServerFeature] = { _ in [] }
  ) async throws {
    server = try await LocalServer(
      limits: limits, clock: { NIODeadline.now().uptimeNanoseconds }, features: features,
      group: LocalGroup.init)
  }

  package static func with(
    features: (LocalGroup) -> [any ServerFeature] = { _ in [] },
    _ body: (TestServer) async throws -> Void
  ) async throws {
    let server = try await TestServer(features: features)
    var failure: (any Error)?
    do { try await body(server) } catch { failure = error }
    try await server.onLoop { server.loop.drain() }
    try await server.stop()
    if let failure { throw failure }
  }

  package func stop() async throws { try await server.stop() }

  @discardableResult
  package func onLoop<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws
    -> Value
  {
    try await loop.eventLoop.submit(body).get()
  }

  /// Begins an operation on the event loop, and waits for its result.
  package func result<Value: Sendable>(
    _ begin: @escaping @Sendable (_ done: @escaping (Result<Value, OperationError>) -> Void) -> Void
  ) async throws -> Value {
    try await withCheckedThrowingContinuation { waiter in
      loop.eventLoop.execute { begin { waiter.resume(with: $0) } }
    }
  }

  @discardableResult
  package func run(
    _ method: LogMethod, _ request: some ProtobufMessage, by caller: Requester = TestServer.root
  )
    async throws -> MethodDispatcher.Answer
  {
    try await core.dispatcher.run(method, request, by: caller)
  }

  package func create(_ log: String) async throws {
    var request = CreateLogRequest()
    request.name = log
    request.ifNotExists = true
    try await run(.createLog, request)
  }

  /// Returns the offset of the first record.
  @discardableResult
  package func append(
    _ values: [String], to log: String = "default", key: String = "",
    expecting offset: UInt64? = nil
  ) async throws -> UInt64 {
    var records = CheckedRecords(core.validator)
    for value in values {
      var record = LogAPI.Record()
      (record.value, record.key) = (Array(value.utf8), Array(key.utf8))
      try records.add(record)
    }
    return try await result { [self, records] in
      loop.appender.append(records, to: log, expectedOffset: offset, by: "root", $0)
    }
  }
}

/// The reason with which an operation fails; nil if it succeeds.
package func reason(of operation: () async throws -> some Any) async -> String? {
  do { _ = try await operation() } catch { return (error as? OperationError)?.reason ?? "\(error)" }
  return nil
}

/// The values of records as they are stored.
package func storedValues(_ bytes: [UInt8]) -> [String] {
  bytes.withUnsafeBytes { RecordRun($0, 0..<0).decoded }
    .map { String(decoding: $0.value, as: UTF8.self) }
}
