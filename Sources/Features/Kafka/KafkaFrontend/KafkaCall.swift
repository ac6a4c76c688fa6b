import AccessGate
import GRPCWire
import GroupCoordinator
import KafkaWire
import LogAPI
import Replication
import LogOperations
import NIOCore
import RPC
import Serving
import TLS

/// A request from its start to its answer. Confined to the event loop of its connection.
///
/// The requests of a connection run one at a time, except that a Produce may start while earlier ones are open.
final class KafkaCall<Response: KafkaResponse>: AnyKafkaCall {
  /// Ends the call. The response is sent after those to earlier requests. Does nothing if the call is over.
  func respond(_ response: Response) {
    if !isOver {
      finish(response.frame(api, correlationId: header.correlationId, version: version))
    }
  }

  /// Encodes the response on another thread if it has many elements.
  func respond(_ response: Response, elements: Int) {
    if elements > 2_000 { respond(inBackground: { response }) } else { respond(response) }
  }

  /// Computes and encodes the response in a task.
  func respond(after work: @escaping @Sendable () async -> Response) {
    let (api, id, version) = (api, header.correlationId, version)
    run({ await work().frame(api, correlationId: id, version: version) }, then: finish)
  }

  /// Computes and encodes a large response on another thread.
  func respond(inBackground work: @escaping @Sendable () -> Response) {
    let (api, id, version) = (api, header.correlationId, version)
    inBackground({ work().frame(api, correlationId: id, version: version) }, then: finish)
  }
}

/// What a handler keeps for one connection.
protocol KafkaConnectionState: AnyObject {
  /// Called when the kernel has all responses, and no request waits.
  func idle()
  func closed()
}

extension KafkaConnectionState {
  func idle() {}
}

/// The part of a `KafkaCall` that is the same for all kinds of requests.
class AnyKafkaCall {
  let api: APIKey
  let loop: KafkaLoop
  /// The caller's name in the access rules.
  let subject: String
  /// Nil unless the call is traced.
  private(set) var span: Span?
  /// Called if the connection closes before the call has ended.
  var onCancel: (() -> Void)?
  /// Called when the server begins to stop. A call that only waits should answer then.
  var onDrain: (() -> Void)?
  private(set) var isOver = false
  private(set) var holdsLaterRequests = false
  /// The encoded response, once the call is over.
  private var output: [[UInt8]] = []
  fileprivate let header: RequestHeader
  private let connection: KafkaConnection
  private let started = NIODeadline.now()
  private var reservedBytes = 0
  private var cancellations: [() -> Void] = []
  private var wasDenied = false

  init(_ api: APIKey, _ header: RequestHeader, _ loop: KafkaLoop, _ connection: KafkaConnection) {
    self.api = api
    self.header = header
    self.loop = loop
    self.connection = connection
    subject = connection.session.caller?.subject ?? ""
    guard let tracer = loop.core.tracer, let parent = tracer.sample(nil, of: subject) else {
      return
    }
    span = tracer.span("kafka/\(api.name)", .server, under: parent, from: started.uptimeNanoseconds)
    span?.set("rpc.system.name", "kafka")
    span?.set("rpc.method", api.name)
    span?.set("messaging.client.id", clientId)
    span?.set(subject: subject, address: connection.address)
  }

  var version: Int16 { header.apiVersion }
  var clientId: String { header.clientId ?? "" }
  var clientHost: String { ServerConnectionInfo.host(in: connection.address) }
  /// The client's name for limits and turns.
  var callerName: String { connection.callerName }
  /// The port on which the request arrived.
  var localPort: Int { connection.localPort }
  var externalHosts: ExternalHosts? { connection.tls?.externalHosts }

  var roundTrip: TimeAmount { connection.roundTrip }
  var connectionStamp: ConnectionStamp { connection.stamp }

  /// For what outlasts the call.
  var connectionMemory: ConnectionMemory { connection.memory }

  /// Both as in `AwaitedOffsets`.
  func awaitOffsets(of transaction: String) { connection.awaitOffsets(of: transaction) }
  func settleOffsets(of transaction: String) { connection.port.awaitedOffsets.settle(transaction) }

  /// If the transaction lacks its offsets since an earlier term, this connection stands in for that of AddOffsetsToTxn.
  func awaitInheritedOffsets(of transaction: String) {
    connection.port.inheritTransactions()
    if connection.port.awaitedOffsets.isInherited(transaction) { awaitOffsets(of: transaction) }
  }

  /// The connection's only object of this class.
  func connectionState<State: KafkaConnectionState>(_: State.Type, _ make: () -> State) -> State {
    connection.state(make)
  }

  // MARK: Rights

  var rights: RequestRights {
    RequestRights(api: api, subject: subject, gate: loop.configuration.gate)
  }

  /// Whether the current rules allow an action on a topic or group; nil: on any one. For filtering lists.
  func permits(_ action: String, on object: String?) -> Bool {
    connection.session.refusal() == nil && rights.permits(action, on: object)
  }

  func permits(_ method: LogMethod, on topic: String?) -> Bool {
    method.actions.isEmpty || method.actions.contains { permits($0, on: topic) }
  }

  /// The same as `permits`, but logs and counts the first denial of the call.
  func authorize(_ action: String, on object: String?) -> Bool {
    if permits(action, on: object) { return true }
    if !exchange(&wasDenied, with: true) {
      connection.port.log.denied(
        api, action, on: object, to: subject, clientId: clientId, at: connection.address)
    }
    return false
  }

  func authorize(_ method: LogMethod, on topic: String?) -> Bool {
    permits(method, on: topic) || method.actions.prefix(1).contains { authorize($0, on: topic) }
  }

  /// The message for a client that `authorize` has refused.
  func denial(of action: String, on object: String) -> String {
    "\"\(subject)\" lacks the action \"\(action)\" on \"\(PortLog.shortened(object: object))\""
  }

  /// `permits` for any thread.
  var callerPermits: @Sendable (_ action: String, _ object: String?) -> Bool {
    { [rights, caller = connection.session.shared] action, object in
      rights.permits(action, on: object) && caller?.recheck() == true
    }
  }

  /// Logs and counts an error if it is a denial. For rights that only the operation knows to need. Any thread.
  var noteDenial: @Sendable (OperationError) -> Void {
    { [log = connection.port.log, api, subject, clientId, peer = connection.address] error in
      guard case .write(.caller(.denied(_, let action, let object)), _) = error else { return }
      log.denied(api, action, on: object, to: subject, clientId: clientId, at: peer)
    }
  }

  var requester: Requester {
    Requester(subject, at: connection.address, mayForward: false, permits: callerPermits)
  }
  /// For commands that clients send to any server.
  var forwardingRequester: Requester {
    Requester(subject, at: connection.address, permits: callerPermits)
  }

  // MARK: Memory and time

  /// Takes memory from the server's budget until the call ends. Returns false if there is too little.
  func reserve(_ bytes: Int) -> Bool {
    guard !isOver else { return false }
    guard connection.memory.reserve(bytes) else {
      loop.core.limitReports.note("limits.memoryBytes", reachedBy: subject)
      return false
    }
    reservedBytes += bytes
    return true
  }

  func release(_ bytes: Int) {
    let bytes = min(bytes, reservedBytes)
    reservedBytes -= bytes
    connection.memory.count(-bytes)
  }

  /// Runs `work` at once or, if the event loop is busy, when it is the caller's turn.
  func runFairly(_ work: @escaping () -> Void) {
    connection.port.turns.run(for: connection.callerName, at: api.name, work)
  }

  /// Runs `work` on another thread when it is the caller's turn, then `done` unless the call is over.
  func inBackground<Value: Sendable>(
    _ work: @escaping @Sendable () -> Value, then done: @escaping (Value) -> Void
  ) {
    guard !isOver else { return }
    let job = connection.port.turns.runInBackground(for: connection.callerName, work, then: done)
    cancellations.append(job.cancel)
  }

  /// Runs `work` in a task that is cancelled when the call ends, then `done` unless the call is over.
  /// - Parameter isLight: whether `work` computes so little that the event loop can do it.
  func run<Value: Sendable>(
    isLight: Bool = false,
    _ work: @escaping @Sendable () async -> Value, then done: @escaping (Value) -> Void
  ) {
    guard !isOver else { return }
    let result = loop.eventLoop.makePromise(of: Value.self)
    result.futureResult.assumeIsolated().whenSuccess { if !self.isOver { done($0) } }
    let task = Task(executorPreference: isLight ? loop.service.executor : nil) {
      result.succeed(await work())
    }
    cancellations.append { task.cancel() }
  }

  /// The same for an operation, which may fail.
  func attempt<Value: Sendable>(
    isLight: Bool = false,
    _ operation: @escaping @Sendable () async throws(OperationError) -> Value,
    then done: @escaping (Result<Value, OperationError>) -> Void
  ) {
    run(isLight: isLight, { await Result.of(operation) }, then: done)
  }

  /// Calls `done` when this server has all that was acknowledged before, or with the error for partitions if it does not lead.
  func confirmLeadership(then done: @escaping (KafkaErrorCode?) -> Void) {
    guard loop.isLeading else { return done(.notLeaderOrFollower) }
    loop.service.catchUp { refusal in
      self.runFairly { done(refusal.map { KafkaErrorCode($0) }) }
    }
  }

  /// Starts no further request of the connection until `admitLaterRequests`, or the end of the call.
  func holdLaterRequests() { holdsLaterRequests = !isOver }

  func admitLaterRequests() {
    if exchange(&holdsLaterRequests, with: false) { connection.advanceSoon() }
  }

  // MARK: Ending

  /// Ends the call without a response, as for `acks=0`.
  func finishSilently() { finish([]) }

  func closeConnection(_ reason: String) {
    if !isOver { connection.close(CloseReason(.refused, reason)) }
  }

  fileprivate func finish(_ chunks: [[UInt8]]) {
    guard !isOver else { return }
    end()
    output = chunks
    connection.memory.count(chunks.reduce(0) { $0 + $1.count })
    connection.port.log.ended(api, subject, at: connection.address, took: .now() - started)
    connection.advanceSoon()
  }

  /// For the connection: hands over the response, which stays counted in its memory.
  func takeOutput() -> [[UInt8]] { exchange(&output, with: []) }

  /// For the connection, when it closes.
  func cancel() {
    output = []
    guard !isOver else { return }
    let notify = onCancel
    span?.fail("CANCELLED", "the connection has closed")
    end()
    notify?()
  }

  private func end() {
    (isOver, holdsLaterRequests, onCancel, onDrain) = (true, false, nil, nil)
    release(reservedBytes)
    if wasDenied { span?.set("distlog.reason", ErrorReason.aclDenied.name) }
    span?.end(at: Tracer.now)
    for cancel in exchange(&cancellations, with: []) { cancel() }
  }
}
