package import ClusterProtocol
package import GRPCWire
import ReplicaAccess
package import LogAPI
package import LogOperations
import NIOCore
import Protobuf
package import RPC
import Raft
import Synchronization

/// The gRPC services of the package log.v1, except `Access` and `Users`, on one event loop. Passes each call to a handler.
package final class GRPCService: Sendable {
  private let core: LogServiceCore
  private let loop: GRPCLoop

  private init(_ operations: ServiceLoop) {
    core = operations.core
    loop = GRPCLoop(operations)
  }

  /// Makes the gRPC services at the first call after the log service has begun to exist.
  private final class Slot: Sendable {
    private let operations: LogServiceSlot
    private let made: Mutex<[GRPCService]> = Mutex([])

    init(_ operations: LogServiceSlot) { self.operations = operations }

    /// The service for the call's event loop. The connection stores it, to save later look-ups.
    func service(of call: ServerCall) -> GRPCService? {
      if let attachment = call.connection.attachment, type(of: attachment) == GRPCService.self {
        return unsafeDowncast(attachment, to: GRPCService.self)
      }
      guard case .success(let logs) = operations.current else { return nil }
      let all: [GRPCService] = made.withLock { services in
        if services.isEmpty { services = logs.loops.map { GRPCService($0) } }
        return services
      }
      let own: ServiceLoop = logs.loop(on: call.eventLoop)
      let found: GRPCService? = all.first { $0.loop.operations === own }
      call.connection.attachment = found
      return found
    }
  }

  /// The methods to register with the RPC server.
  /// - Parameters:
  ///   - groups: without it, consumer groups and transactions are not served.
  ///   - queues: like `refusal`, for queues. They are served only with it, and with `groups`.
  ///   - refusal: returns the access check for calls to a method; see `RPCMethod.refusal`.
  package static func methods(
    of operations: LogServiceSlot, groups: GroupService? = nil,
    queues: ((QueueMethod) -> @Sendable (ServerCall) -> Status?)? = nil,
    refusal: (LogMethod) -> @Sendable (ServerCall) -> Status?
  ) -> [RPCMethod] {
    let slot = Slot(operations)
    let ofLogs = LogMethod.allCases.filter { !$0.isAboutAccess }.map { method in
      let refusal = refusal(method)
      return RPCMethod(
        path: method.path, shape: method.shape,
        maxMessageBytes: method.maxRequestBytes, object: method.objectField,
        refusal: { refusal($0).map(method.refusing) }
      ) { call in
        guard let service = slot.service(of: call) else {
          return RejectedCall(method.refusing(Status(OperationError.notReady)), call)
        }
        return service.start(method, call)
      }
    }
    guard let groups else { return ofLogs }
    // The port checks only who calls. The operations check the right on each id.
    let ofTransactions: [RPCMethod] = TransactionMethod.allCases.map {
      (method: TransactionMethod) -> RPCMethod in
      RPCMethod(
        path: method.path, shape: .unary, maxMessageBytes: 64 << 10, refusal: refusal(.whoAmI)
      ) { call in
        guard let service = slot.service(of: call) else {
          return RejectedCall(Status(OperationError.notReady), call)
        }
        return service.startAsMember(call) { groups.start(method, $0, call) }
      }
    }
    let ofQueues: [RPCMethod] = QueueMethod.allCases.compactMap { method in
      guard let refusal = queues?(method) else { return nil }
      return RPCMethod(
        path: method.path, shape: .unary, maxMessageBytes: method.maxRequestBytes,
        object: method == .list ? nil : .firstField, refusal: refusal
      ) { call in
        guard let service = slot.service(of: call) else {
          return RejectedCall(Status(OperationError.notReady), call)
        }
        if let tracer = service.core.tracer {
          call.beginSpan(tracer, server: service.core.about.advertisedAddress)
        }
        return service.startAsMember(call) { groups.start(method, $0, call) }
      }
    }
    return ofLogs + ofTransactions + ofQueues
      + GroupMethod.allCases.map { method in
        RPCMethod(
          path: method.path, shape: .unary, maxMessageBytes: method == .commit ? nil : 64 << 10,
          object: method.objectField, refusal: groups.refusal
        ) { call in
          slot.service(of: call)?.start(method, call, groups)
            ?? RejectedCall(Status(OperationError.notReady), call)
        }
      }
  }

  private func start(_ method: GroupMethod, _ call: ServerCall, _ groups: GroupService)
    -> any ServerCallHandler
  {
    if method != .heartbeat, let held = loop.hold(call) { return held }
    if let tracer = core.tracer, method != .heartbeat {
      call.beginSpan(tracer, server: core.about.advertisedAddress)
    }
    return startAsMember(call) { groups.start(method, $0, call) }
  }

  private func startAsMember(_ call: ServerCall, _ handler: (GRPCLoop) -> any ServerCallHandler)
    -> any ServerCallHandler
  {
    if let refusal = core.refusal(ofMemberCall: call) {
      return RejectedCall(refusal, call)
    }
    return loop.operations.isDraining
      ? RejectedCall(.stopping, call) : handler(loop)
  }

  /// The methods that describe the API to clients such as grpcurl.
  package static func reflection() throws -> [RPCMethod] {
    guard let descriptors = Base64.decode(PublishedDescriptors.base64) else { return [] }
    return try ReflectionService(descriptors: descriptors).methods
  }

  func start(_ method: LogMethod, _ call: ServerCall) -> any ServerCallHandler {
    if method.dependsOnRecords, let held = loop.hold(call) { return held }
    // A client without any right must not use up the limit of traces.
    if let tracer = core.tracer, method.action != nil {
      call.beginSpan(tracer, server: core.about.advertisedAddress)
    }
    if let refusal = core.clusterRefusal(call) {
      return RejectedCall(method.refusing(refusal), call)
    }
    if method.readsLog, let refusal = core.memberRefusal.map({ Status($0) }) {
      return RejectedCall(method.refusing(refusal), call)
    }
    if method.shape != .unary, loop.operations.isDraining {
      return RejectedCall(method.refusing(.stopping), call)
    }
    if method.isLengthy { call.waitsOnPurpose = true }
    switch method {
    case .produce: return ProduceCall.start(loop, call)
    case .produceAll: return ProduceAllCall(loop, call)
    case .produceStream: return ProduceStreamCall(loop, call)
    case .consume, .consumeStream: return ConsumeCall<ConsumeRequest>(loop, call)
    case .getServers:
      return UnaryCall { [core, hosts = call.connection.externalHosts] in
        core.servers($0).map { $0.naming(hosts) }.mapError { Status($0) }
      }
    case .watchServers: return WatchServersCall(loop, call)
    case .describeLog: return read(loop, of: \.name, core.describeLog)
    case .listLogs:
      return read(loop, of: { _ in nil }) {
        [core, permits = call.permittedObjects] (request: ListLogsRequest, attempt)
          throws(OperationError) in
        try core.listLogs(request, attempt, permits: permits)
      }
    case .findOffset: return read(loop, of: \.log, core.findOffset)
    case .getLatest: return getLatest(loop)
    case .backup: return BackupCall(loop, call)
    case .whoAmI, .checkAccess: preconditionFailure("\(method.path) is served by access control")
    case .checksum: return ChecksumCall(core)
    case .getStatus:
      return AsyncCall { [core] request in await core.clusterStatus(request).mapError { Status($0) }
      }
    case .getCursor:
      return AsyncCall { [core] request in
        await result { () throws(OperationError) in try await core.cursors.get(request) }
      }.checkingLog(of: method)
    case .listCursors: return listCursors(call)
    case .initProducer, .updateLog, .truncateLog, .commitCursor, .deleteCursor, .createLog,
      .closeLog, .deleteLog, .addServer,
      .promoteServer, .removeServer,
      .transferLeadership, .finishUpgrade, .verifyBucket, .takeOverBucket, .saveBucket,
      .discardRestorePoint:
      return change(method, call)
    }
  }

  /// Handles a call that changes the log or the cluster. If its deadline passes or the server stops before the change
  /// is completed, its status says that the outcome is unknown.
  private func change(_ method: LogMethod, _ call: ServerCall) -> any ServerCallHandler {
    let check = call.authorization?.laterCheck(of: method.path)
    let mayDelete =
      method == .updateLog ? call.authorization?.laterCheck(of: LogMethod.deleteLog.path) : check
    let requester = Requester(
      call.subject, at: call.connection.remoteAddress, mayForward: call.mayForward
    ) { asked, log in
      (asked == method.action ? check : mayDelete)?(log) ?? true
    }
    return AsyncCall(
      .ofChange,
      serialized: { [core] request in
        await result { () throws(OperationError) in
          try await core.commands.run(method, request, by: requester)
        }
      }
    ).checkingLog(of: method)
  }

  private func getLatest(_ loop: GRPCLoop) -> any ServerCallHandler {
    UnaryCall<GetLatestRequest, GetLatestResponse>(later: { request, call, done in
      if let refusal = call.refusal(on: [LogName.meant(by: request.log)]) {
        done(.failure(refusal))
        return nil
      }
      // Ends before the deadline, so that the caller learns which transaction is open.
      let left: TimeAmount = (call.deadline ?? NIODeadline.distantFuture) - NIODeadline.now()
      let lookup: KeyLookup = KeyLookup(
        request, for: call.subject, on: loop.operations,
        maxWait: .nanoseconds(left.nanoseconds / 8 * 7)
      ) {
        call.waitsOnPurpose = true
      } then: {
        done($0.mapError { Status($0) })
      }
      return lookup.cancel
    })
  }

  private func listCursors(_ call: ServerCall) -> any ServerCallHandler {
    let handler = AsyncCall { [core, permits = call.permittedObjects] request in
      await result { () throws(OperationError) in
        try await core.cursors.list(request, permits: permits)
      }
    }
    handler.object = { request in
      (try? ListCursorsRequest(reading: request))?.logPrefix == nil
        ? LogMethod.listCursors.log(in: request) : nil
    }
    return handler
  }

  /// Runs a call that another server has forwarded for its client.
  /// - Parameter permits: whether the access rules allow a client the method for a log; nil: for any one.
  package static func run(
    _ call: ForwardedCall, on core: LogServiceCore,
    permits: @escaping @Sendable (_ subject: String, LogMethod, _ log: String?) -> Bool
  ) async -> Result<[UInt8], Status> {
    if LogMethod(rawValue: call.method)?.dependsOnRecords == true {
      await core.runner.awaitAnswered()
    }
    return await result { () throws(OperationError) in
      try await core.commands.run(call, permits: permits)
    }
  }

  /// Handles a call on the reader thread, because it may have to wait for the disk.
  /// - Parameter log: returns the log that a request is about, if it is about one.
  private func read<Request: ProtobufMessage, Response: ProtobufMessage>(
    _ loop: GRPCLoop, of log: @escaping (Request) -> String?,
    _ body: @escaping @Sendable (Request, ReaderThread.Attempt) throws(OperationError) -> Response
  ) -> any ServerCallHandler {
    UnaryCall(later: {
      (request: Request, call, done: @escaping (Result<Response, Status>) -> Void) in
      let name = log(request).map(LogName.meant)
      if let name, let refusal = call.refusal(on: [name]) {
        done(.failure(refusal))
        return nil
      }
      return loop.operations.query(name, for: call.subject) { (attempt) throws(OperationError) in
        try body(request, attempt)
      } then: {
        done($0.mapError { Status($0) })
      }
    })
  }
}

extension LogServiceCore {
  /// The status that refuses a call for another cluster, whose server had this address before; nil for all other calls.
  fileprivate func clusterRefusal(_ call: ServerCall) -> Status? {
    guard !call.metadata.isEmpty, let expected = call.metadata["distlog-cluster"],
      expected != about.clusterID
    else { return nil }
    return Status(
      reason: .clusterMismatch, as: .unavailable,
      "\(about.nodeID) belongs to another cluster, \(about.clusterID)")
  }

  /// Why this server does not start a call that needs a member of the client's cluster; nil if it does.
  package func refusal(ofMemberCall call: ServerCall) -> Status? {
    clusterRefusal(call) ?? memberRefusal.map { Status($0) }
  }
}

extension UnknownOutcomeStatuses {
  package static var ofChange: Self {
    Self(atDeadline: .outcomeUnknownAtDeadline, whenStopping: .outcomeUnknownWhenStopping)
  }
}

extension AsyncCall {
  /// Lets the call check the rules for the log that its request is about.
  fileprivate func checkingLog(of method: LogMethod) -> AsyncCall {
    if method.scope == .firstField { object = method.log }
    return self
  }
}

extension ServerCall {
  /// Whether this server may forward the call to the leader. Clients that find the leader themselves forbid it. Read this
  /// only while the call starts: afterwards `metadata` is empty, and this is always true.
  var mayForward: Bool { metadata.isEmpty || metadata["distlog-forward"] != "never" }
}

extension LogMethod {
  /// Whether its result may depend on which records this server has.
  fileprivate var dependsOnRecords: Bool {
    switch self {
    case .produce, .produceStream, .produceAll, .initProducer, .getServers, .watchServers,
      .getStatus, .transferLeadership:
      false
    default: true
    }
  }

  /// Whether it waits for a scan of the log, or for the uploader.
  fileprivate var isLengthy: Bool {
    switch self {
    case .checksum, .verifyBucket, .saveBucket, .takeOverBucket, .discardRestorePoint: true
    default: false
    }
  }

  /// Nil for the limit of the port.
  fileprivate var maxRequestBytes: Int? {
    switch self {
    case .produce, .produceStream, .produceAll: nil
    // The longest names of all partitions of a topic.
    case .consumeStream: 288 << 10
    default: 64 << 10
    }
  }

  /// The status that refuses a call. For ProduceStream it also says that none of the stream's records was written.
  func refusing(_ status: Status) -> Status {
    self == .produceStream ? status.markingUnansweredNotWritten : status
  }
}
