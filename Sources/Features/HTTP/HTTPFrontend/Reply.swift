import Foundation
import GRPCWire
import HTTP1
import JSON
import LogAPI
import LogOperations
import NIOCore
import Observability

typealias Headers = [(name: String, value: String)]

/// Responds to a request, and counts and logs it.
final class Reply {
  /// The caller's name in the access rules; empty until it is known.
  var subject = ""
  let exchange: HTTPExchange
  let logRoute: LogRoute?
  /// Headers that any response gets.
  var headers: Headers = []
  /// Whether a gRPC handler has taken the request, and so logs its end.
  var isLogged: Bool = false
  /// Whether the response is delayed on purpose, and so not logged as slow.
  var waitsOnPurpose: Bool = false
  /// The plain name by which the request means partition 0, if that log has several.
  private var plainName: (name: String, core: LogServiceCore)?
  /// Nil unless the request is traced.
  private(set) var span: HTTPSpan?
  private let statistics: HTTPStatistics
  private let log: RequestLog
  private let began = NIODeadline.now()

  init(_ exchange: HTTPExchange, _ statistics: HTTPStatistics, _ log: RequestLog) {
    self.exchange = exchange
    logRoute = LogRoute(exchange.request.path)
    self.statistics = statistics
    self.log = log
  }

  var request: HTTPRequest { exchange.request }
  var eventLoop: any EventLoop { exchange.eventLoop }

  func beginSpan(_ service: LogService) {
    span = HTTPSpan(
      service, method: request.method, route: route, path: request.path,
      usesTLS: exchange.client.usesTLS,
      headers: request.values, subject: subject, address: exchange.client.address,
      start: began.uptimeNanoseconds)
  }

  /// Makes a successful response say so if `name` has meant only the first of several partitions.
  func reportPartitions(of name: String, _ core: LogServiceCore) { plainName = (name, core) }

  /// The path without the name of a log.
  private var route: String {
    logRoute?.pattern ?? (request.streamPath == nil ? request.path : "/v1/stream/{log}")
  }

  func send(_ response: HTTPResponse, _ failure: OperationError? = nil) {
    exchange.respond(noted(response, failure))
  }

  /// Sends the head of a response whose body follows in pieces.
  func begin(_ response: HTTPResponse) { exchange.begin(noted(response, nil)) }

  /// Counts and logs a response, and adds `headers`.
  private func noted(_ response: HTTPResponse, _ failure: OperationError?) -> HTTPResponse {
    let trace = span?.context
    span.take()?.end(response.status, failure)
    guard exchange.isOpen else { return response }
    // Waiting for records is not slow.
    let took = exchange.isLive ? .zero : NIODeadline.now() - began
    statistics.count(request.method, route, response.status, took: took)
    if !isLogged {
      log.ended(
        exchange, subject, response.status, failure, took: took, waitsOnPurpose: waitsOnPurpose,
        trace: trace)
    }
    var response = response
    response.headers += headers
    if response.status < 400, let (name, core) = plainName,
      let count = core.partitionCount(of: name), count > 1
    {
      response.headers.removeAll { $0.name == "distlog-partitions" }
      response.headers += [("distlog-partition", "0"), ("distlog-partitions", "\(count)")]
    }
    return response
  }

  /// Runs an operation in a task. Responds with its error, or else calls `done`.
  func run<Value: Sendable>(
    _ operation: @escaping @Sendable () async throws(OperationError) -> Value,
    then done: @escaping (Value) -> Void
  ) {
    let bound = NIOLoopBound((reply: self, done: done), eventLoop: eventLoop)
    let task = Task {
      let result = await Result.of(operation)
      bound.eventLoop.execute {
        let (reply, done) = bound.value
        // Hundreds of requests may share a result, and each copies it.
        reply.exchange.runFairly(for: reply.subject) {
          switch result {
          case .success(let value): done(value)
          case .failure(let status): reply.fail(status)
          }
        }
      }
    }
    exchange.onCancel = { task.cancel() }
  }

  /// Responds with the JSON text that an operation returns.
  func json(from operation: @escaping @Sendable () async throws(OperationError) -> String) {
    run(operation) { self.json($0) }
  }

  /// Responds with `status` if there is no other response in time.
  func failLater(_ status: @escaping @autoclosure () -> OperationError, after time: TimeAmount) {
    exchange.limitWait(to: time) { self.fail(status()) }
  }

  func text(_ status: Int, _ text: String) { send(.text(status, text)) }

  func metrics(_ text: String) {
    send(HTTPResponse(200, type: "text/plain; version=0.0.4; charset=utf-8", Array(text.utf8)))
  }

  /// Responds with JSON. `text` needs no line feed at its end.
  func json(_ text: String) {
    send(HTTPResponse(200, type: "application/json", Array((text + "\n").utf8)))
  }

  func json(_ value: some Encodable) { json(Self.text(value)) }

  private static func text(_ value: some Encodable) -> String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    encoder.dateEncodingStrategy = .iso8601
    do {
      return String(decoding: try encoder.encode(value), as: UTF8.self)
    } catch {
      preconditionFailure("a value without floating-point numbers cannot fail to encode: \(error)")
    }
  }

  /// Size in bytes up to which JSON is parsed on the event loop. A larger text takes milliseconds, in which other clients
  /// would have to wait.
  private static let maxOnLoop = 16 << 10

  /// Parses the request's body as JSON, and converts it. Both happen on the same thread, and so does the release of the
  /// parsed values, which can be a million.
  func parse<Value: Sendable>(
    as convert: @escaping @Sendable (BookText.Parsed) throws(OperationError) -> Value,
    then done: @escaping (Result<Value, OperationError>) -> Void
  ) {
    examineBody(then: done) { bytes, _ throws(OperationError) in
      try convert(Result { () throws(JSONValue.Malformed) in try JSONValue(parsing: bytes) })
    }
  }

  /// Passes the JSON text in the request's body, and its byte position, to `examine`: on another thread if it is large. A byte
  /// order mark is not part of the text (RFC 8259 section 8.1).
  func examineBody<Value: Sendable>(
    then done: @escaping (Result<Value, OperationError>) -> Void,
    _ examine:
      @escaping @Sendable (UnsafeRawBufferPointer, _ start: Int) throws(OperationError) -> Value
  ) {
    let body = exchange.request.body
    let start = body.readableBytesView.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0
    let parse = { @Sendable in
      body.withUnsafeReadableBytes { bytes in
        Result { () throws(OperationError) in
          try examine(UnsafeRawBufferPointer(rebasing: bytes[start...]), start)
        }
      }
    }
    guard body.readableBytes > Self.maxOnLoop else { return done(parse()) }
    exchange.runInBackground(for: subject, parse, then: done)
  }

  /// Responds with an error in the format of RFC 9457 or, for a method, of the Connect protocol.
  func fail(_ status: OperationError, headers: Headers = []) {
    let connect: ConnectError? = request.isForMethod ? ConnectError(status) : nil
    let usual: Int =
      request.streamPath == nil && logRoute == nil
      ? status.httpStatus : status.httpStatusOfStream
    let code: Int = connect?.httpStatus ?? usual
    // An EventSource gives up for good after any error status, but connects again if the connection is closed.
    if code == 503, request.streamPath != nil, request.parameter("live") == "sse" {
      _ = noted(HTTPResponse(code), status)
      return exchange.abort()
    }
    var headers = headers
    if code == 401 { headers.append(("www-authenticate", "Bearer")) }
    if code == 415 { headers.append(("accept-encoding", "gzip, deflate")) }
    if let delay = status.report.retryAfter {
      headers.append(("retry-after", "\(max(1, delay.components.seconds))"))
    }
    send(
      HTTPResponse(
        code, type: connect == nil ? "application/problem+json" : "application/json",
        headers: headers,
        Array(((connect?.text ?? problem(status, code)) + "\n").utf8)), status)
  }

  /// An error as JSON, on one line.
  func problem(_ status: OperationError, _ code: Int) -> String {
    Self.text(
      Problem(
        title: HTTPResponse.title(of: code), status: code, detail: status.message,
        reason: status.reason,
        metadata: status.reason.map { _ in Dictionary(status.report.metadata) { $1 } },
        requestId: request.id))
  }
}

private struct Problem: Encodable {
  let title: String
  let status: Int
  let detail: String
  let reason: String?
  let metadata: [String: String]?
  let requestId: String
}
