package import ClusterProtocol
import GRPCWire
import Mutants
import Raft

/// What became of append requests that were passed on to the leader.
package enum ForwardResult: Sendable {
  case answered(ForwardedOutcomes)
  /// The leader has not handled them: there was no connection, or it was starting or stopping.
  case notWritten
  /// The connection was lost before the answer came. The leader may have written them.
  case unknown
  /// The leader refuses to append for other servers, for example because it has an earlier version.
  case refused
}

/// What happens to queued append requests.
enum AppendPath: Equatable {
  /// This server leads, and writes the requests to its log.
  case log
  case leader(NodeID)
  /// No server leads at the moment. Until this time, the requests wait for the next leader.
  case wait(until: Instant)
  case refusal(LogFailure)
}

/// What a server that does not lead does with append requests: it passes them on to the leader. Clients can so write to
/// any server, and need not know the leader.
struct Forwarder {
  enum Step {
    case answer(AppendQueue.Write)
    /// Queue the requests again. Those without an outcome were certainly not written.
    case retry(AppendQueue.Write)
  }

  private struct Unanswered {
    let number: UInt64
    let requests: Int
    let write: AppendQueue.Write
    /// When the wait for the answer ends; never while its receiver leads.
    var deadline: Instant = .never
  }

  private static let lostLeader = LogFailure.outcomeUnknown(
    reason: "the connection to the leader was lost, or another server leads now")

  private let maxBytes: Int
  private let longestElection: UInt64
  /// The messages to the leader, or to an earlier one. Invariant: their deadlines ascend.
  private var sent: [Unanswered] = []
  private var lastNumber: UInt64 = 0
  /// When the leader last answered requests of this server.
  private var lastAnswer = Instant.zero
  /// How often the last requests have come back.
  private var returns = 0
  /// Time before which no requests are passed on, because the last ones came back.
  private(set) var pauseEnd = Instant.zero
  /// Approximate memory of the unanswered requests, in bytes.
  private(set) var held = 0

  init(_ settings: ReplicaSettings) {
    (maxBytes, longestElection) = (settings.forwardBytes, settings.longestElection)
  }

  var isEmpty: Bool { sent.isEmpty }
  /// Time at which `abandon` has something to do.
  var deadline: Instant { sent.isEmpty ? .never : sent[0].deadline }

  /// Where requests go, the first of which arrived at `oldest`; nil if they have waited too long.
  func path(since oldest: Instant, leader: NodeID?, at now: Instant) -> AppendPath? {
    let end = max(oldest, lastAnswer) + longestElection
    guard now < end else { return nil }
    return leader.map { .leader($0) } ?? .wait(until: end)
  }

  /// Returns the message for the leader, and the number under which its answer is expected.
  mutating func send(_ write: AppendQueue.Write, at now: Instant) -> (
    message: ForwardedAppends, number: UInt64
  ) {
    var message = ForwardedAppends()
    var callers: [ObjectIdentifier: UInt32] = [:]
    for batch in write.batches {
      batch.writtenAt = now.nanoseconds
      batch.wasForwarded = true
      let before = message.requests.count
      batch.forward(in: &message, maxBytes: maxBytes, &callers)
      if message.requests.count > before { message.traces += batch.traces.map(\.text) }
    }
    lastNumber += 1
    held += write.cost
    sent.append(Unanswered(number: lastNumber, requests: message.requests.count, write: write))
    return (message, lastNumber)
  }

  /// Takes the result of a message. Returns nil if it was abandoned.
  /// - Parameter refusal: the failure of requests that the leader does not take from other servers.
  mutating func settle(
    _ number: UInt64, _ result: ForwardResult, refusal: @autoclosure () -> LogFailure,
    at now: Instant
  ) -> Step? {
    guard let place = sent.firstIndex(where: { $0.number == number }) else { return nil }
    let message = sent.remove(at: place)
    var write = message.write
    held -= write.cost
    switch result {
    case .answered(let answers) where answers.outcomes.count == message.requests:
      var outcomes = answers.outcomes[...]
      for batch in write.batches { batch.settle(&outcomes) }
      write.term = answers.term
      let isFromNonLeader = answers.outcomes.contains { $0.failure?.isFromNonLeader == true }
      if !isFromNonLeader { (lastAnswer, returns) = (now, 0) }
      if write.batches.allSatisfy(\.isSettled) { return .answer(write) }
      return retry(write, pauses: isFromNonLeader, at: now)
    case .notWritten: return retry(write, pauses: true, at: now)
    case .unknown where Mutant.forwardsAgain.isOn: return retry(write, pauses: false, at: now)
    case .refused: return .answer(Self.failed(write, refusal()))
    case .answered, .unknown: return .answer(Self.failed(write, Self.lostLeader))
    }
  }

  /// Limits the wait for the answers to all messages so far, whose receiver no longer leads.
  mutating func leaderChanged(waitsUntil end: Instant) {
    for place in sent.indices { sent[place].deadline = min(sent[place].deadline, end) }
  }

  /// Fails and returns the requests whose deadline is not after `time`.
  mutating func abandon(through time: Instant = .never) -> [AppendQueue.Write] {
    let writes: [AppendQueue.Write] = sent.prefix { $0.deadline <= time }.map(\.write)
    sent.removeFirst(writes.count)
    for write in writes { held -= write.cost }
    return writes.map { Self.failed($0, Self.lostLeader) }
  }

  /// The pause is longer each time, because each attempt copies the requests.
  private mutating func retry(_ write: AppendQueue.Write, pauses: Bool, at now: Instant) -> Step {
    if pauses { returns = min(returns + 1, 5) }
    pauseEnd = now + (pauses ? 5_000_000 << UInt64(returns) : 0)
    return .retry(write)
  }

  private static func failed(_ write: AppendQueue.Write, _ failure: LogFailure) -> AppendQueue.Write
  {
    for batch in write.batches { batch.refuse(failure) }
    return write
  }
}
