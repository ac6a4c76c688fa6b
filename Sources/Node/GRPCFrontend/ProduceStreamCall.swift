import GRPCWire
import LogAPI
import Replication
import LogOperations
import NIOCore
import RPC

/// One call of the gRPC method ProduceStream: returns one response per request, in the order of the requests.
///
/// After a failed request, or when the client has sent its last one, the stream ends only when all accepted requests
/// are answered. So its final status can say that requests without a response were not written. A deadline or the stop
/// of the server can end the stream earlier; the outcome of unanswered requests is then unknown. A client may send more
/// only when earlier requests are answered, so its unwritten records fit into the flow-control window.
///
/// Invariant: `refused` is sorted by `after`, the number of accepted requests to answer before the refused one.
final class ProduceStreamCall: AppendCaller, ServerCallHandler, OpenCall {
  private struct Refusal {
    let after: UInt64
    let bytes: Int
    let status: Status
    let keepsStream: Bool
  }

  let subject: String
  var cut: LogFailure?
  private let mayForward: Bool
  /// Nil if it is too long to keep.
  private let userAgent: String?
  /// A stream may last for days, so each of its requests is sampled by itself, unless the client samples.
  private let mayBeginTraces: Bool
  private let loop: GRPCLoop
  // Those of `loop`. Reaching them through it would count references for each request.
  private let appender: Appender
  private let reader: ProduceRequestReader
  private var call: ServerCall?
  private var accepted: UInt64 = 0
  private var answered: UInt64 = 0
  private var refused: [Refusal] = []
  /// Whether further requests are ignored: the client ended the stream, a request failed, or the server stops.
  private var isClosing = false
  private var lastStatus = Status.ok
  /// Whether a request has failed without a response of its own. Later requests then get none either, because the
  /// client would take the next response for that of the failed request.
  private var isBroken = false
  /// Size in bytes of answered requests for which the client's flow-control window was not yet raised again.
  private var unreturnedWindow = 0

  /// Maximum number of refused requests that wait for earlier responses. With more, the stream ends, to save memory.
  private static let maxRefusals = 256

  /// Maximum bytes of responses that the client has not read. Above it, the client may not send new requests.
  private static let maxUnreadBytes = 256 << 10

  init(_ loop: GRPCLoop, _ call: ServerCall) {
    self.loop = loop
    (appender, reader) = (loop.appender, loop.requests)
    self.call = call
    subject = call.subject
    mayForward = call.mayForward
    userAgent = call.metadata["user-agent"].flatMap { $0.utf8.count <= 64 ? $0 : nil }
    mayBeginTraces = call.metadata["traceparent"] == nil
    call.managesFlowControl = true
    loop.operations.opened(self)
  }

  var hasUnanswered: Bool { accepted > answered }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    guard !isClosing else { return call.giveBack(message.count) }
    var request = ParsedRequest(bytes: message.count)
    if request.parseQuickly(message, reader) { return append(&request, on: call) }
    call.prepare(message, loop.core.validator) { [self] in
      if isClosing { call.giveBack($0.bytes) } else { append(&$0, on: call) }
    }
  }

  @inline(__always)
  private func append(_ request: inout ParsedRequest, on call: ServerCall) {
    if let refusal = appender.append(
      &request, for: self, rights: call.appendRights, isStream: true, mayForward: mayForward,
      mayBeginTrace: mayBeginTraces)
    {
      refuse(request, Status(refusal))
    } else {
      accepted += 1
    }
  }

  private func refuse(_ request: ParsedRequest, _ status: Status) {
    let keepsStream = refused.count < Self.maxRefusals && request.view.inlineFailures
    refused.append(
      Refusal(after: accepted, bytes: request.bytes, status: status, keepsStream: keepsStream))
    if !keepsStream {
      isClosing = true
      lastStatus = status
    }
    answerRefusals()
    finishIfDone()
  }

  var mayRunNow: Bool { call?.mayRunNow ?? true }

  func runFairly(_ body: @escaping () -> Void) {
    if let call { call.runFairly(body) } else { body() }
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    guard !isBroken else {
      answered += UInt64(requests.count)
      return finishIfDone()
    }
    guard refused.isEmpty else { return answerBetweenRefusals(requests, term) }
    answered += UInt64(requests.count)
    guard let call else { return }
    ProduceReply.send(requests, term: term, on: call)
    var bytes = 0
    for request in requests { bytes += request.bytes }
    returnWindow(bytes, to: call)
    if isClosing { finishIfDone() }
  }

  private func answerBetweenRefusals(
    _ requests: UnsafeBufferPointer<AppendBatch.Request>, _ term: UInt64
  ) {
    for request in requests {
      answered += 1
      guard let call else { continue }
      ProduceReply.send(request, term: term, on: call)
      returnWindow(request.bytes, to: call)
      answerRefusals()
    }
    finishIfDone()
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    answered += 1
    guard let call else { return }
    returnWindow(request.bytes, to: call)
    if request.wantsInlineFailure, !isBroken {
      loop.core.limitReports.note(failure, of: call.subject)
      loop.failureAnswers.answer(failure).withUnsafeBytes { call.send($0) }
    } else if !isBroken {
      isBroken = true
      isClosing = true
      lastStatus = Status(failure, isIdempotent: request.isIdempotent)
    }
    answerRefusals()
    finishIfDone()
  }

  private func answerRefusals() {
    guard let call else { return }
    while let next = refused.first, next.after <= answered {
      refused.removeFirst()
      returnWindow(next.bytes, to: call)
      if next.keepsStream, !isBroken { call.send(ProduceResponse(failure: Failure(next.status))) }
    }
  }

  private func finishIfDone() {
    guard isClosing, answered == accepted, refused.isEmpty, let call else { return }
    release()
    call.finish(lastStatus.endingProduceStream(of: userAgent))
  }

  func receiveEnd(on call: ServerCall) {
    isClosing = true
    finishIfDone()
  }

  func receiveFailed(_ status: Status, on call: ServerCall) { refuse(status) }

  func readyToSend(on call: ServerCall) { returnWindow(0, to: call) }

  private func returnWindow(_ bytes: Int, to call: ServerCall) {
    unreturnedWindow += bytes
    guard unreturnedWindow > 0, call.bufferedBytes <= Self.maxUnreadBytes else { return }
    call.giveBack(unreturnedWindow)
    unreturnedWindow = 0
  }

  func ended(_ reason: CallEnd, on call: ServerCall) { release() }

  func statusAtDeadline(on call: ServerCall) -> Status {
    answered == accepted
      ? .deadlineExceeded.markingUnansweredNotWritten : .outcomeUnknownAtDeadline
  }

  func statusWhenStopping(on call: ServerCall) -> Status {
    answered == accepted ? .stopping.markingUnansweredNotWritten : .outcomeUnknownWhenStopping
  }

  private func refuse(_ status: Status) {
    guard !isClosing else { return }
    isClosing = true
    lastStatus = status
    finishIfDone()
  }

  func drain() { refuse(.stopping) }

  func check(_ now: NIODeadline) {}

  private func release() {
    call = nil
    loop.operations.closed(self)
  }
}
