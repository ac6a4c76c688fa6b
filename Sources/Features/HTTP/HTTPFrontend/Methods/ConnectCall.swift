import APIDescription
import GRPCWire
import HTTP1
import LogAPI
import LogOperations
import NIOCore
import ProtobufJSON
import RPC

/// A unary request of the Connect protocol. Converts its message for the gRPC handler, and the response for the client.
struct ConnectCall {
  /// A larger response is converted on another thread.
  private static let maxBytesOnLoop: Int = 4 << 10
  /// No request has more.
  private static let maxFields: Int = 64
  private static let passedHeaders: [String] = ["traceparent", "tracestate", "distlog-cluster"]
  private static let json: String = "application/json"
  private static let binary: String = "application/proto"

  let isJSON: Bool
  /// A second call of Erase, for `UnencodedTerms`.
  var probe: BridgedCall?
  private let timeout: Duration?
  private let method: ProtobufSchema.Method
  private let call: BridgedCall
  private let reply: Reply

  /// Validates the request's head.
  init(_ method: ProtobufSchema.Method, _ call: BridgedCall, _ reply: Reply) throws(OperationError)
  {
    let request: HTTPRequest = reply.request
    guard request.method == "POST" else {
      reply.headers.append(("allow", "POST"))
      throw OperationError(
        reason: .wrongMethod, "\(method.path) supports only POST")
    }
    // No form can send these types, and a script of another site needs a preflight for them.
    let type: String = MediaType.essence(of: try request.header("Content-Type") ?? "")
    guard type == Self.json || type == Self.binary else {
      throw OperationError(
        reason: .unsupportedEncoding, "Content-Type must be \(Self.json) or \(Self.binary)")
    }
    guard try request.header("Connect-Protocol-Version") ?? "1" == "1" else {
      throw .badRequest("Connect-Protocol-Version must be 1")
    }
    timeout = try Self.timeout(of: request)
    (self.method, self.call, self.reply, isJSON) = (method, call, reply, type == Self.json)
  }

  func run() {
    guard isJSON else { return start(Array(reply.request.body.readableBytesView)) }
    reply.examineBody { (messages: Result<(own: [UInt8], dryRun: [UInt8]?), OperationError>) in
      switch messages {
      case .success(let (bytes, nil)): start(bytes)
      case .success(let (bytes, dryRun?)): start(bytes, unlessMatched: dryRun)
      case .failure(let error): reply.fail(error)
      }
    } _: { [type = method.request, path = method.path] text, _ throws(OperationError) in
      try Self.refuseEmptyName(in: text, of: path)
      let message: [UInt8] = try Self.message(type, in: text)
      let isErasure: Bool = path == LogMethod.erase.path
      return (message, isErasure ? try UnencodedTerms.dryRun(of: message, writtenAs: text) : nil)
    }
  }

  private static func timeout(of request: HTTPRequest) throws(OperationError) -> Duration? {
    guard let text = try request.header("Connect-Timeout-Ms") else { return nil }
    guard text.utf8.count <= 10, let milliseconds = StreamOffset.parse(text), milliseconds > 0
    else {
      throw .badRequest("Connect-Timeout-Ms must be a number from 1 on, with at most 10 digits")
    }
    return .milliseconds(milliseconds)
  }

  private static func message(_ type: Int, in text: UnsafeRawBufferPointer) throws(OperationError)
    -> [UInt8]
  {
    guard !text.isEmpty else {
      throw .badRequest("the body is empty: send {} for a request without fields")
    }
    let schema: ProtobufSchema = .published
    do { return try schema.serialized(type, fromJSON: text) } catch {
      throw OperationError(
        reason: .malformedMessage,
        "the request is not a valid \(schema.messages[type].name): \(error)")
    }
  }

  /// Protobuf cannot tell an empty name from none, which means the log `default`. In JSON it comes from an unset variable.
  private static func refuseEmptyName(in text: UnsafeRawBufferPointer, of path: String)
    throws(OperationError)
  {
    let isForLogs: Bool = path.hasPrefix("/log.v1.Logs/")
    guard isForLogs || path.hasPrefix("/log.v1.Log/") || path.hasPrefix("/log.v1.Cursors/"),
      let members = try? JSONPart(bytes: text, name: "the body").members(limit: maxFields)
    else { return }
    for (name, value) in members where name == "log" || isForLogs && name == "name" {
      guard value.bytes.elementsEqual("\"\"".utf8) else { continue }
      throw value.wrong("is empty: name a log, such as \"default\"")
    }
  }

  private func start(_ message: [UInt8], unlessMatched dryRun: [UInt8]) {
    guard let probe else { return start(message) }
    start(dryRun, as: probe) { result in
      guard let refusal = UnencodedTerms.refusal(after: result) else { return start(message) }
      reply.fail(refusal)
    }
  }

  private func start(_ message: [UInt8]) {
    start(message, as: call) { result in
      switch result {
      case .success(let response): respond(response)
      case .failure(let status): reply.fail(OperationError(status))
      }
    }
  }

  private func start(
    _ message: [UInt8], as call: BridgedCall, then end: @escaping (Result<[UInt8], Status>) -> Void
  ) {
    guard reply.exchange.isOpen else { return }
    let passed: Headers = reply.request.headers.filter { Self.passedHeaders.contains($0.name) }
    reply.isLogged = true
    reply.exchange.onCancel = call.cancel
    call.start(message, metadata: Metadata(passed), timeout: timeout) {
      [weak exchange = reply.exchange] in
      // A queued conversion would keep the response, which the budget no longer counts.
      exchange?.onCancel?()
      exchange?.abort()
    } report: { (event: BridgedCall.Event) in
      switch event {
      // From now on, the call ends if its client leaves.
      case .waiting: reply.exchange.isLive = true
      case .ended(let result): end(result)
      }
    }
    // No job may go to a worker that has left.
    if method.path == LogMethod.workQueue.path { reply.exchange.isLive = true }
  }

  private func respond(_ message: [UInt8]) {
    guard isJSON else { return reply.send(HTTPResponse(200, type: Self.binary, message)) }
    let convert = { @Sendable [type = method.response] () -> Result<[UInt8], MappingError> in
      Result { () throws(MappingError) in
        try ProtobufSchema.published.json(type, fromSerialized: message) + [0x0A]
      }
    }
    guard message.count > Self.maxBytesOnLoop else {
      return reply.exchange.runFairly(for: reply.subject) { send(convert()) }
    }
    reply.exchange.runInBackground(for: reply.subject, convert, then: send)
    // The conversion may wait for many others. It is dropped if the client leaves.
    reply.exchange.isLive = true
  }

  private func send(_ text: Result<[UInt8], MappingError>) {
    // The memory budget has counted the response until here.
    defer { withExtendedLifetime(call) {} }
    switch text {
    case .success(let body): reply.send(HTTPResponse(200, type: Self.json, body))
    case .failure(let error):
      reply.isLogged = false
      reply.fail(.reported(ErrorReport(.internal, "the response has no JSON form: \(error)")))
    }
  }
}
