import ReplicaAccess
import LocalServer
import LogAPI
import LogOperations
import NIOCore
import Protobuf

/// The operations of one server with a data folder, without any front end.
final class TestServer: Sendable {
  static let root = Requester("root") { _, _ in true }

  private let server: LocalServer<LocalGroup>

  var group: LocalGroup { server.group }
  var service: LogService { server.service }
  var core: LogServiceCore { service.core }
  var loop: ServiceLoop { service.loops[0] }

  init(limits: ServiceLimits = ServiceLimits()) async throws {
    server = try await LocalServer(
      limits: limits, clock: { NIODeadline.now().uptimeNanoseconds }, group: LocalGroup.init)
  }

  func stop() async throws { try await server.stop() }

  @discardableResult
  func onLoop<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value
  {
    try await loop.eventLoop.submit(body).get()
  }

  /// Begins an operation on the event loop, and waits for its result.
  func result<Value: Sendable>(
    _ begin: @escaping @Sendable (_ done: @escaping (Result<Value, OperationError>) -> Void) -> Void
  ) async throws -> Value {
    try await withCheckedThrowingContinuation { waiter in
      loop.eventLoop.execute { begin { waiter.resume(with: $0) } }
    }
  }

  @discardableResult
  func run(
    _ method: LogMethod, _ request: some ProtobufMessage, by caller: Requester = TestServer.root
  )
    async throws -> MethodDispatcher.Answer
  {
    try await core.dispatcher.run(method, request, by: caller)
  }

  func create(_ log: String) async throws {
    var request = CreateLogRequest()
    request.name = log
    request.ifNotExists = true
    try await run(.createLog, request)
  }

  /// Returns the offset of the first record.
  @discardableResult
  func append(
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
func reason(of operation: () async throws -> some Any) async -> String? {
  do { _ = try await operation() } catch { return (error as? OperationError)?.reason ?? "\(error)" }
  return nil
}
