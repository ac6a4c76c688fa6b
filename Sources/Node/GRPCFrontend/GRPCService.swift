package import GRPCWire
package import LogAPI
package import LogOperations
import NIOCore
import Protobuf
package import RPC
import ReplicaAccess
import Synchronization

/// A feature with methods that stream or wait, and therefore stay on the event loop.
package protocol GRPCFeature: ServerFeature {
  /// Nil for all other methods. The call has been admitted.
  func handler(of method: LogMethod, _ call: ServerCall, on service: GRPCService) -> (
    any ServerCallHandler
  )?
}

/// The methods of the package log.v1 on one event loop, for gRPC and Connect. Admits each call as its row says. Records and
/// waits have handlers on the event loop, and all other calls go to the `MethodDispatcher`.
package final class GRPCService: Sendable {
  package let core: LogServiceCore
  package let loop: GRPCLoop
  private let features: [any GRPCFeature]
  private let rules: SubjectRules

  private init(_ operations: ServiceLoop, _ rules: SubjectRules) {
    (core, loop, self.rules) = (operations.core, GRPCLoop(operations), rules)
    features = core.features.compactMap { $0 as? any GRPCFeature }
  }

  /// Makes the gRPC services at the first call after the log service has begun to exist.
  private final class Slot: Sendable {
    private let operations: LogServiceSlot
    private let rules: SubjectRules
    private let made: Mutex<[GRPCService]> = Mutex([])

    init(_ operations: LogServiceSlot, _ rules: SubjectRules) {
      (self.operations, self.rules) = (operations, rules)
    }

    /// The service for the call's event loop. The connection stores it, to save later look-ups.
    func service(of call: ServerCall) -> GRPCService? {
      if let attachment = call.connection.attachment, type(of: attachment) == GRPCService.self {
        return unsafeDowncast(attachment, to: GRPCService.self)
      }
      guard case .success(let logs) = operations.current else { return nil }
      let all: [GRPCService] = made.withLock { services in
        if services.isEmpty { services = logs.loops.map { GRPCService($0, rules) } }
        return services
      }
      let own: ServiceLoop = logs.loop(on: call.eventLoop)
      let found: GRPCService? = all.first { $0.loop.operations === own }
      call.connection.attachment = found
      return found
    }
  }

  /// The methods to register with the RPC server. Those of `Access` need no log, so access control serves them.
  /// - Parameter refusal: returns the access check for calls to a method; see `RPCMethod.refusal`.
  package static func methods(
    of operations: LogServiceSlot, rules: SubjectRules,
    refusal: (LogMethod) -> @Sendable (ServerCall) -> Status?
  ) -> [RPCMethod] {
    let slot = Slot(operations, rules)
    return LogMethod.allCases.filter { $0 != .whoAmI && $0 != .checkAccess }.map { method in
      let (refusal, traits) = (refusal(method), method.row.traits)
      return RPCMethod(
        path: method.path, shape: method.row.shape, maxMessageBytes: method.row.maxBytes,
        object: method.objectField, refusal: { refusal($0).map(method.refusing) }
      ) { call in
        slot.service(of: call)?.start(method, traits, call)
          ?? RejectedCall(method.refusing(Status(OperationError.notReady)), call)
      }
    }
  }

  /// The methods that describe the API to clients such as grpcurl.
  package static func reflection() throws -> [RPCMethod] {
    guard let descriptors = Base64.decode(PublishedDescriptors.base64) else { return [] }
    return try ReflectionService(descriptors: descriptors).methods
  }

  private func start(_ method: LogMethod, _ traits: LogMethod.Traits, _ call: ServerCall)
    -> any ServerCallHandler
  {
    if !traits.contains(.noBarrier), let held = loop.hold(call) { return held }
    if let tracer = core.tracer, !traits.contains(.untraced) {
      call.beginSpan(tracer, server: core.about.advertisedAddress)
    }
    if let refusal = refusal(of: call, traits) {
      return RejectedCall(method.refusing(refusal), call)
    }
    if traits.contains(.lengthy) { call.waitsOnPurpose = true }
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
    case .checksum: return ChecksumCall(core)
    default:
      for feature in features {
        if let handler = feature.handler(of: method, call, on: self) { return handler }
      }
      return dispatch(method, call)
    }
  }

  /// Why this server does not start a call; nil if it does.
  private func refusal(of call: ServerCall, _ traits: LogMethod.Traits) -> Status? {
    // Another cluster's server may have had this address before.
    if !call.metadata.isEmpty, let expected = call.metadata["distlog-cluster"],
      expected != core.about.clusterID
    {
      return Status(
        reason: .clusterMismatch, as: .unavailable,
        "\(core.about.nodeID) belongs to another cluster, \(core.about.clusterID)")
    }
    if !traits.contains(.anyServer), let refusal = core.memberRefusal { return Status(refusal) }
    return !traits.contains(.whileStopping) && loop.operations.isDraining ? .stopping : nil
  }

  /// Other calls end with their token or password. A change goes on, as it may be stored already, so it checks them with each right.
  package func requester(_ call: ServerCall, changes: Bool) -> Requester {
    let isValid = changes ? call.authorization?.laterCheck(of: LogMethod.whoAmI.path) : nil
    return Requester(
      call.subject, at: call.connection.remoteAddress, mayForward: call.mayForward,
      permits: { [subject = call.subject, permits = rules.permits] in
        isValid?(nil) != false && permits(subject, $0, $1)
      }, rules: rules)
  }

  /// If the deadline passes or the server stops before a change is completed, the status says that the outcome is unknown.
  private func dispatch(_ method: LogMethod, _ call: ServerCall) -> any ServerCallHandler {
    let changes: Bool = method.row.effect.isChange
    let doubt = UnknownOutcomeStatuses(
      atDeadline: .outcomeUnknownAtDeadline, whenStopping: .outcomeUnknownWhenStopping)
    let handler = AsyncCall(
      changes ? doubt : nil,
      serialized: { [core, caller = requester(call, changes: changes)] request in
        await result { () throws(OperationError) in
          try await core.dispatcher.run(method, serialized: request, by: caller).bytes
        }
      })
    guard method.row.object == .log || method.row.object == .logOrPrefix else { return handler }
    // So that an open read ends when its caller loses the right on the log.
    handler.object = { (try? LogMethod.name(in: $0).get()).flatMap(method.log(named:)) }
    return handler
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

extension ServerCall {
  /// Whether this server may forward the call to the leader. Clients that find the leader themselves forbid it. Read this
  /// only while the call starts: afterwards `metadata` is empty, and this is always true.
  var mayForward: Bool { metadata.isEmpty || metadata["distlog-forward"] != "never" }
}

extension LogMethod {
  /// The status that refuses a call. For ProduceStream it also says that none of the stream's records was written.
  func refusing(_ status: Status) -> Status {
    self == .produceStream ? status.markingUnansweredNotWritten : status
  }
}
