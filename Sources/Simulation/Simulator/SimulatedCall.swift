import LogState
import Raft
import Replication
import CommitLog

/// A client's append stream to one server. Responses carry no request id, as on the real stream: each one answers the
/// oldest unanswered request.
final class SimulatedCall: AppendCaller {
  struct Request {
    var operation: UInt64
    /// Simulated time at which the request was sent, in nanoseconds.
    var time: UInt64
    /// Offset that the first record must get if the request is appended.
    var expectedOffset: UInt64?
  }

  /// Responses that the simulation has not checked yet.
  final class Inbox {
    /// Each response with the request that it answers; nil if all requests were answered before.
    var answers: [(Request?, ProduceOutcome)] = []
  }

  let subject = ""
  var cut: LogFailure?
  let node: Int
  /// The `SimulatedNode.incarnation` of the server process that the stream is connected to.
  let incarnation: Int
  private(set) var unanswered: [Request] = []
  private let inbox: Inbox

  init(to node: Int, incarnation: Int, _ inbox: Inbox) {
    self.node = node
    self.incarnation = incarnation
    self.inbox = inbox
  }

  var hasUnanswered: Bool { !unanswered.isEmpty }

  func sent(_ request: Request) { unanswered.append(request) }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    for request in requests {
      respond(.appended(offset: request.firstOffset, isDuplicate: request.isDuplicate))
    }
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) { respond(.refused(failure)) }

  private func respond(_ outcome: ProduceOutcome) {
    inbox.answers.append((unanswered.first, outcome))
    if !unanswered.isEmpty { unanswered.removeFirst() }
  }
}

enum ProduceOutcome {
  case appended(offset: UInt64, isDuplicate: Bool)
  case refused(LogFailure)
}

struct ProduceRequest {
  var operation: UInt64
  var records: [Record]
  var stamp: ProducerStamp?
}

extension Simulation {
  /// Sends requests on the producer's stream, or on a new one if that is cut or leads to another server or process.
  mutating func send(_ requests: [ProduceRequest], by producer: Int, to node: Int) {
    guard let replica = nodes[node].replica else { return }
    let call = call(of: producer, to: node)
    let batch = AppendBatch()
    for request in requests {
      // Some requests expect a certain offset. It is often wrong, and the server must then reject the request.
      let end = replica.latest.tail.nextOffset + workload.random.below(2)
      let expected = request.stamp == nil && workload.random.oneIn(8) ? end : nil
      batch.add(
        request.records, condition: .init(producer: request.stamp, expectedOffset: expected),
        for: call)
      call.sent(.init(operation: request.operation, time: now, expectedOffset: expected))
    }
    clock.set(now)
    carryOut(node, replica.append(batch, at: instant))
    endTurn(node)
  }

  private mutating func call(of producer: Int, to node: Int) -> SimulatedCall {
    let incarnation = nodes[node].incarnation
    if let call = workload.producers[producer].call, call.node == node,
      call.incarnation == incarnation,
      call.cut == nil
    {
      return call
    }
    let call = SimulatedCall(to: node, incarnation: incarnation, workload.inbox)
    workload.producers[producer].call = call
    workload.calls.append(call)
    return call
  }

  /// Handles the responses of a server. Checks that each request is answered once, and that its records got the offset
  /// that it expects, if any.
  mutating func answered(_ node: Int, _ batch: AppendBatch, term: UInt64) {
    let incarnation = nodes[node].incarnation
    isForwardedAnswer = batch.hasForwarded
    batch.answer(term: term)
    if batch.isSequenced { return checkSequences() }
    if batch.lastLog != nil { return checkNamedAnswers(node) }
    let answers = workload.inbox.answers
    workload.inbox.answers = []
    for (request, outcome) in answers {
      guard let request else {
        return oracle.fail("n\(node + 1) answers a request twice: \(outcome)")
      }
      if case .appended(let offset, _) = outcome, offset != request.expectedOffset ?? offset {
        oracle.fail(
          "n\(node + 1) appends at offset \(offset), expected was \(request.expectedOffset ?? 0)")
      }
      let isAcknowledged = resolved(node, request.operation, outcome)
      if isAcknowledged, nodes[node].incarnation == incarnation { ambush(.acknowledged, node) }
    }
  }

  /// Checks at the end of a run that each running server has answered all requests sent before `time`.
  mutating func checkAnswers(since time: UInt64) {
    for call in workload.calls
    where nodes[call.node].isUp && nodes[call.node].incarnation == call.incarnation {
      guard let first = call.unanswered.first, first.time < time else { continue }
      oracle.fail("n\(call.node + 1) never answered a request sent at \(first.time / 1_000_000) ms")
    }
  }
}
