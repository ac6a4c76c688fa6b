import AccessGate
import Foundation
import GRPCWire
import HTTP1
import LogAPI
import LogOperations
import NIOCore

/// The HTTP service of the first chapter of "Distributed Services with Go": one record per request, as JSON.
///
///     POST /   {"record": {"value": "<base64>"}}   ->   {"offset": 0}
///     GET  /   {"offset": 0}                       ->   {"record": {"value": "<base64>", "offset": 0}}
///
/// `GET /?offset=0` also reads the record at offset 0, for clients that cannot send a body with GET, such as browsers.
extension HTTPFrontend {
  /// How long a client waits for its record to be committed. Then the response says that the outcome is unknown.
  static let longestWait = TimeAmount.seconds(30)

  func append(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    let service: LogService = try ready(reply, caller, for: .produce)
    reply.parse { [validator = service.core.validator] body throws(OperationError) in
      var record = CheckedRecords(validator)
      try record.add(BookText.record(body))
      return record
    } then: { [self] record in
      // The rules may have changed while the body was parsed.
      switch record.unless(gate.denial(of: .produce, to: caller)) {
      case .success(let record): append(record, to: service, reply, caller)
      case .failure(let refusal): reply.fail(refusal)
      }
    }
  }

  private func append(
    _ record: CheckedRecords, to service: LogService, _ reply: Reply, _ caller: Caller
  ) {
    reply.failLater(.outcomeUnknown(after: Self.longestWait), after: Self.longestWait)
    service.loop(on: reply.eventLoop).appender.append(
      record, to: LogName.default, by: caller.subject, span: reply.span?.span
    ) { result in
      switch result {
      case .success(let offset): reply.json("{\"offset\":\(offset)}")
      case .failure(let status): reply.fail(status)
      }
    }
  }

  func read(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    let service: LogService = try ready(reply, caller, for: .consume)
    guard reply.request.body.readableBytes > 0 || reply.request.parameter("offset") != nil else {
      throw .badRequest("name a record with /?offset=0; the page for browsers is /ui")
    }
    if let text = reply.request.parameter("offset") {
      guard let offset = UInt64(text) else {
        throw .badRequest("offset: \"\(text)\" is not a number from 0 on")
      }
      guard reply.request.body.readableBytes == 0 else {
        throw .badRequest("name the offset in the query or in the body, not in both")
      }
      return read(offset, from: service, reply, caller)
    }
    reply.parse { body throws(OperationError) in
      try BookText.offset(body)
    } then: { [self] offset in
      switch offset {
      case .success(let offset): read(offset, from: service, reply, caller)
      case .failure(let refusal): reply.fail(refusal)
      }
    }
  }

  private func read(
    _ offset: UInt64, from service: LogService, _ reply: Reply, _ caller: Caller
  ) {
    reply.failLater(.noAnswer, after: Self.longestWait)
    let client = (subject: caller.subject, address: reply.exchange.client.address)
    service.read(offset, by: client, on: reply.eventLoop, BookText.answer) {
      [gate] result in
      // The read may have waited while the rules or the keys for access tokens changed.
      let refusal = gate.denial(to: caller) ?? gate.denial(of: .consume, to: caller)
      switch result.unless(refusal) {
      case .success(let text): reply.json(text)
      case .failure(let status): reply.fail(status)
      }
    }
  }

  /// Throws unless the caller may call `method` and the server has opened its log.
  private func ready(_ reply: Reply, _ caller: Caller, for method: LogMethod) throws(OperationError)
    -> LogService
  {
    if let refusal = gate.denial(of: method, to: caller) { throw refusal }
    let service: LogService = try slot.current.get()
    reply.beginSpan(service)
    return service
  }
}

extension Result where Failure == OperationError {
  /// This result, or a failure if there is a reason to refuse it.
  func unless(_ refusal: OperationError?) -> Self { refusal.map { .failure($0) } ?? self }
}

/// The caller as `GET /v1/whoami` shows it.
struct CallerText: Encodable {
  let subject: String
  let issuer: String?
  let notAfter: Date?
  let groups: [String]

  init(_ response: WhoAmIResponse) {
    subject = response.subject
    issuer = response.issuer.isEmpty ? nil : response.issuer
    notAfter =
      response.notAfterUnixNano == 0
      ? nil : Date(timeIntervalSince1970: Double(response.notAfterUnixNano / 1_000_000_000))
    groups = response.roles
  }
}
