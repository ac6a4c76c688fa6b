import GRPCWire
import LogAPI
import Replication
import LogOperations
import Protobuf
import RPC

/// One call of the gRPC method ProduceAll: appends records to several logs, to all or to none.
final class ProduceAllCall: AppendCaller, ServerCallHandler {
  /// Maximum size of a request.
  private static let maxBytes = 1 << 20

  let subject: String
  var cut: LogFailure?
  var hasUnanswered: Bool { false }
  private let loop: GRPCLoop
  private var call: ServerCall?
  private let mayForward: Bool
  /// Number of requests that were passed to the log.
  private var submitted = 0
  /// Whether the first request, and with it the whole call, is that of an idempotent producer.
  private var isIdempotent = false
  private var response = ProduceAllResponse()

  init(_ loop: GRPCLoop, _ call: ServerCall) {
    self.loop = loop
    self.call = call
    subject = call.subject
    mayForward = call.mayForward
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    if let requests = quickRequests(in: message) { return append(.success(requests), on: call) }
    let (copy, validator) = ([UInt8](message), loop.core.validator)
    call.continueInBackground(holding: copy.count) {
      copy.withUnsafeBytes { Self.prepare($0, validator) }
    } then: { result in
      withExtendedLifetime(result) { self.append(result.map { $0.map(\.parsed) }, on: call) }
    }
  }

  /// The requests in a message; nil if it is unusual, or too much work for an event loop.
  private func quickRequests(in message: UnsafeRawBufferPointer) -> [ParsedRequest]? {
    var requests: [ParsedRequest] = []
    var reader = WireReader(message)
    var fields = ParsedRequest.maxFields
    repeat {
      guard message.count <= Self.maxBytes, requests.count < AppendBatch.maxAtomicRequests,
        case .length(1)? = try? reader.next(), let content = try? reader.content(),
        let view = loop.requests.scan(content, fields: &fields)
      else { return nil }
      requests.append(ParsedRequest(view: view, bytes: content.count))
    } while !reader.isAtEnd
    return requests
  }

  private static func prepare(
    _ message: UnsafeRawBufferPointer, _ validator: RequestValidator
  ) -> Result<[PreparedRequest], OperationError> {
    Result { () throws(OperationError) in
      let all = try requests(in: message).map { PreparedRequest(copying: $0, validator) }
      for request in all { request.prepare() }
      return all
    }
  }

  private func append(_ parsed: Result<[ParsedRequest], OperationError>, on call: ServerCall) {
    do throws(OperationError) {
      let requests = try parsed.get()
      for request in requests {
        if let refusal = call.refusal(ofGuardsIn: request.view) { throw refusal }
      }
      isIdempotent = try loop.appender.append(
        all: requests, for: self, rights: call.appendRights, mayForward: mayForward, span: call.span
      )
      submitted = requests.count
    } catch {
      finish(.failure(Status(error)))
    }
  }

  /// The encoded requests in a `ProduceAllRequest`.
  private static func requests(
    in message: UnsafeRawBufferPointer
  ) throws(OperationError) -> [UnsafeRawBufferPointer] {
    guard message.count <= maxBytes else {
      throw .invalid("requests", "\(message.count) bytes, the limit is \(maxBytes)")
    }
    let most = AppendBatch.maxAtomicRequests
    var requests: [UnsafeRawBufferPointer] = []
    var reader = WireReader(message)
    do throws(ProtobufError) {
      while requests.count <= most, let tag = try reader.next() {
        if tag == .length(1) { requests.append(try reader.content()) } else { try reader.skip(tag) }
      }
    } catch {
      throw .undecodable("ProduceAllRequest", error)
    }
    guard (1...most).contains(requests.count) else {
      throw .invalid("requests", "there must be 1 to \(most), each for another log")
    }
    return requests
  }

  func runFairly(_ body: @escaping () -> Void) {
    if let call { call.runFairly(body) } else { body() }
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    response.responses += requests.map { ProduceResponse($0, term: term) }
    if response.responses.count == submitted { finish(.success(response)) }
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    guard let offsets = failure.offsetsOfDuplicate else {
      return finish(.failure(Status(failure, isIdempotent: isIdempotent)))
    }
    response.responses.append(ProduceResponse(duplicateAt: offsets, of: request))
    if response.responses.count == submitted { finish(.success(response)) }
  }

  private func finish(_ result: Result<ProduceAllResponse, Status>) {
    call.take()?.finish(with: result)
  }

  func authorizationRevoked(_ status: Status, on call: ServerCall) {
    if submitted == 0 { call.fail(status) }
  }

  func ended(_ reason: CallEnd, on call: ServerCall) { self.call = nil }

  func statusAtDeadline(on call: ServerCall) -> Status {
    submitted > 0 ? .outcomeUnknownAtDeadline : .deadlineExceeded
  }

  func statusWhenStopping(on call: ServerCall) -> Status {
    submitted > 0 ? .outcomeUnknownWhenStopping : .stopping
  }
}
