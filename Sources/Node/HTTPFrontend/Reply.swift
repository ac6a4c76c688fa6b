import Foundation
import GRPCWire
import HTTP1
import JSON
import LogService
import NIOCore
import Observability

/// Responds to a request, and counts and logs it.
final class Reply {
  /// The caller's name in the access rules; empty until it is known.
  var subject = ""
  let exchange: HTTPExchange
  /// Nil unless the request is traced.
  private(set) var span: HTTPSpan?
  private let statistics: HTTPStatistics
  private let log: RequestLog
  private let began = NIODeadline.now()

  init(_ exchange: HTTPExchange, _ statistics: HTTPStatistics, _ log: RequestLog) {
    self.exchange = exchange
    self.statistics = statistics
    self.log = log
  }

  var request: HTTPRequest { exchange.request }
  var eventLoop: any EventLoop { exchange.eventLoop }

  func beginSpan(_ service: LogService) {
    span = HTTPSpan(
      service, method: request.method, path: request.path, usesTLS: exchange.client.usesTLS,
      headers: request.values, subject: subject, address: exchange.client.address,
      start: began.uptimeNanoseconds)
  }

  private func send(_ response: HTTPResponse, _ failure: Status? = nil) {
    span?.end(response.status, failure)
    guard exchange.isOpen else { return }
    let took = NIODeadline.now() - began
    statistics.count(request.method, request.path, response.status, took: took)
    log.ended(exchange, subject, response.status, failure, took: took, trace: span?.context)
    exchange.respond(response)
  }

  /// Responds with `status` if there is no other response in time.
  func failLater(_ status: Status, after time: TimeAmount) -> Scheduled<Void> {
    eventLoop.assumeIsolated().scheduleTask(in: time) { self.fail(status) }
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
    with service: LogService,
    as convert: @escaping @Sendable (BookText.Parsed) throws(Status) -> Value,
    then done: @escaping (Result<Value, Status>) -> Void
  ) {
    let body = exchange.request.body
    let parse = { @Sendable in
      let parsed = body.withUnsafeReadableBytes { bytes in
        Result { () throws(JSONValue.Malformed) in try JSONValue(parsing: bytes) }
      }
      return Result { () throws(Status) in try convert(parsed) }
    }
    guard body.readableBytes > Self.maxOnLoop else { return done(parse()) }
    exchange.onCancel = service.work(for: subject, on: eventLoop, parse, then: done)
  }

  /// Responds with an error in the format of RFC 9457.
  func fail(_ status: Status) {
    let code = status.httpStatus
    let problem = Problem(
      title: HTTPResponse.title(of: code), status: code, detail: status.message,
      reason: status.errorInfo()?.reason,
      metadata: status.metadata().map { Dictionary($0) { $1 } },
      requestId: request.id)
    var headers: [(name: String, value: String)] = []
    if code == 401 { headers.append(("www-authenticate", "Bearer")) }
    if let delay = status.retryDelay() {
      headers.append(("retry-after", "\(max(1, delay.components.seconds))"))
    }
    send(
      HTTPResponse(
        code, type: "application/problem+json", headers: headers,
        Array((Self.text(problem) + "\n").utf8)), status)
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
