import GRPCWire
import LogAPI
import Replication
import LogOperations
import Protobuf
import RPC

/// One call of the gRPC method Produce: appends a request's records and returns their offsets.
final class ProduceCall: AppendCaller, ServerCallHandler {
  private(set) var subject = ""
  var cut: LogFailure?
  var hasUnanswered: Bool { false }
  /// Owns this handler while it is a spare. Valid while there is a `call`, whose connection refers to it.
  private unowned let loop: GRPCLoop
  private let appender: Appender
  private let reader: ProduceRequestReader
  private var call: ServerCall?
  /// Whether the records were passed to the log. If the call ends after that without a response, the client cannot know
  /// whether they were written.
  private var isSubmitted = false
  private var mayForward = false

  private static let maxSpares = 512

  private init(_ loop: GRPCLoop) {
    self.loop = loop
    (appender, reader) = (loop.appender, loop.requests)
  }

  /// Uses the handler of an acknowledged call again, unless something still refers to it.
  static func start(_ loop: GRPCLoop, _ call: ServerCall) -> ProduceCall {
    var handler = loop.spareProduceCalls.popLast() ?? ProduceCall(loop)
    if !isKnownUniquelyReferenced(&handler) { handler = ProduceCall(loop) }
    handler.begin(call)
    return handler
  }

  private func begin(_ call: ServerCall) {
    cut = nil
    isSubmitted = false
    self.call = call
    subject = call.subject
    mayForward = call.mayForward
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    var request = ParsedRequest(bytes: message.count)
    if request.parseQuickly(message, reader) { return append(&request, on: call) }
    call.prepare(message, loop.core.validator) { self.append(&$0, on: call) }
  }

  @inline(__always)
  private func append(_ request: inout ParsedRequest, on call: ServerCall) {
    if let refusal = (request.view.hasGuards ? call.refusal(ofGuardsIn: request.view) : nil)
      ?? appender.append(
        &request, for: self, rights: call.appendRights, isStream: false, mayForward: mayForward,
        span: call.span)
    {
      self.call = nil
      call.finish(error: refusal)
    } else {
      isSubmitted = true
    }
  }

  var mayRunNow: Bool { call?.mayRunNow ?? true }

  func runFairly(_ body: @escaping () -> Void) {
    if let call { call.runFairly(body) } else { body() }
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    guard let request = requests.first, let call = call.take() else { return }
    let loop: GRPCLoop = self.loop
    ProduceReply.send(request, term: term, on: call)
    call.finish(.ok)
    if loop.spareProduceCalls.count < Self.maxSpares {
      loop.spareProduceCalls.append(self)
    }
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    guard let call else { return }
    self.call = nil
    if let offsets = failure.offsetsOfDuplicate {
      return call.finish(with: .success(ProduceResponse(duplicateAt: offsets, of: request)))
    }
    call.finish(Status(failure, isIdempotent: request.isIdempotent))
  }

  func authorizationRevoked(_ status: Status, on call: ServerCall) {
    if !isSubmitted { call.fail(status) }
  }

  func ended(_ reason: CallEnd, on call: ServerCall) {
    self.call = nil
  }

  func statusAtDeadline(on call: ServerCall) -> Status {
    isSubmitted ? .outcomeUnknownAtDeadline : .deadlineExceeded
  }

  func statusWhenStopping(on call: ServerCall) -> Status {
    isSubmitted ? .outcomeUnknownWhenStopping : .stopping
  }
}

/// Writes the responses to produce requests directly into the output buffer, one per request.
enum ProduceReply {
  /// Buffer size for one response in bytes: `ResponseWriter` needs 12 for each of the seven fields.
  private static let maxBytes = 84
  /// Maximum number of responses that are written together.
  private static let maxPerWrite = 64

  static func send(_ request: AppendBatch.Request, term: UInt64, on call: ServerCall) {
    guard request.route == nil else { return call.send(ProduceResponse(request, term: term)) }
    call.send(capacity: maxBytes) { write(request, term, $0) }
  }

  static func send(
    _ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64, on call: ServerCall
  ) {
    guard requests.allSatisfy({ $0.route == nil }) else {
      for request in requests { send(request, term: term, on: call) }
      return
    }
    var next = 0
    while next < requests.count {
      let end = min(next + Self.maxPerWrite, requests.count)
      call.send(messages: end - next, inAtMost: (end - next) * Self.maxBytes) { index, buffer in
        write(requests[next + index], term, buffer)
      }
      next = end
    }
  }

  @inline(__always)
  private static func write(
    _ request: AppendBatch.Request, _ term: UInt64, _ buffer: UnsafeMutableRawBufferPointer
  ) -> Int {
    var writer = ResponseWriter(buffer)
    writer.varint(field: 1, request.firstOffset)
    writer.varint(field: 8, request.firstOffset + UInt64(request.count) - 1)
    writer.fixed64(field: 9, request.timestamp)
    writer.varint(field: 10, request.isDuplicate ? 1 : 0)
    writer.varint(field: 11, term)
    writer.varint(field: 12, UInt64(Durability.quorumSynced.rawValue))
    writer.varint(field: 13, UInt64(request.partitions))
    return writer.count
  }
}

extension ProduceResponse {
  /// For a request whose ids exist.
  init(duplicateAt offsets: [UInt64], of request: AppendBatch.Request) {
    self.init(offset: offsets.first ?? 0, lastOffset: offsets.last ?? 0, durability: .quorumSynced)
    (duplicate, idsExist, recordOffsets) = (true, true, offsets)
    guard request.route != nil else { return }
    (partitions, recordPartitions) = (1, offsets.map { _ in 0 })
  }

  init(_ request: AppendBatch.Request, term: UInt64) {
    self.init(
      offset: request.firstOffset, lastOffset: request.lastOffset,
      timestampUnixNano: request.timestamp, term: term, durability: .quorumSynced)
    (duplicate, partitions) = (request.isDuplicate, UInt32(request.partitions))
    guard let route = request.route?.takeUnretainedValue() else { return }
    (partitions, recordPartitions, recordOffsets) = (route.count, route.partitions, route.offsets)
    lastOffset = route.offsets.last ?? offset
  }
}

/// Cache of serialized responses for requests that fail within a stream. Many requests fail for the same reason, and
/// building a response costs much more than sending it.
struct FailureAnswers {
  private static let maxCount = 64
  private var known: [LogFailure: [UInt8]] = [:]

  /// Returns a serialized `ProduceResponse` that reports `failure`.
  mutating func answer(_ failure: LogFailure) -> [UInt8] {
    if let answer = known[failure] { return answer }
    let answer = ProduceResponse(failure: Failure(Status(failure))).serialized()
    if known.count == Self.maxCount { known.removeAll(keepingCapacity: true) }
    known[failure] = answer
    return answer
  }
}
