package import ClusterProtocol
package import GRPCWire
import ReplicaAccess
import LogAPI
import Replication
import NIOCore
import Protobuf
import RPC
import Raft

/// What a server that does not lead does for its clients: it has the leader carry out their requests.
extension ReplicaRunner {
  func forward(_ message: ForwardedAppends, _ number: UInt64, to leader: NodeID) {
    let done: (ForwardResult) -> Void = { [running] result in
      guard let runner = running.runner else { return }
      runner.step { runner.replica.forwarded(number, result, at: $0) }
    }
    guard let link = links[leader] else {
      return eventLoop.assumeIsolated().execute { done(.notWritten) }
    }
    link.forward(message, number, then: done)
  }

  /// Whether this server has acknowledged forwarded records that it cannot serve yet, but soon will. Any thread.
  package var lacksAcknowledged: Bool {
    forwarded.isAhead(of: committedEnd) && !status.isStalled
  }

  /// How long requests wait for a leader.
  package var longestElection: Duration {
    .nanoseconds(Int64(clamping: replica.longestElection))
  }

  /// Has the leader run a call that this server cannot run. Returns nil if the caller should try again: this server
  /// leads now, or the other one no longer does. Any thread.
  package func askLeader(_ call: ForwardedCall) async -> Result<[UInt8], Status>? {
    if let link = await linkToLeader(isWork: call.method == LogMethod.workQueue.path) {
      defer { link.shared?.release() }
      do throws(RPCError) {
        let answer = try await link.channel.unary(
          RaftMethod.call.path, call.serialized(), metadata: link.metadata, timeout: .seconds(60))
        return (try? ForwardedResponse(serialized: answer)).map { .success($0.response) }
          ?? .failure(.lostLeader)
      } catch .status(let status) where !status.isForNextLeader {
        // An older version does not know the method, and has changed nothing. Any other status without details was made by
        // this server, because it has lost the connection.
        return .failure(
          status.errorInfo() == nil && status.code != .unimplemented ? .lostLeader : status)
      } catch .limit, .cancelled {
        return .failure(.lostLeader)
      } catch {
        // There was no connection, or nothing was changed.
      }
    }
    try? await Task.sleep(for: .milliseconds(20))
    return nil
  }

  private func linkToLeader(isWork: Bool) async -> (
    channel: RPCChannel, metadata: [(String, String)], shared: WorkChannels.Shared?
  )? {
    try? await eventLoop.submit { [self] in
      guard let link = replica.core.leader.flatMap({ links[$0] }) else { return nil }
      let shared: WorkChannels.Shared? = isWork ? link.workChannels.take() : nil
      let (channel, metadata) = link.forCalls
      return (shared?.channel ?? channel, metadata, shared)
    }.get()
  }
}

extension Status {
  /// Whether nothing was changed because the server does not lead, or does not lead any more.
  package var isFromNonLeader: Bool { ErrorReport(self).isFromNonLeader }

  /// The same, or because the server is stopping. That is no reason to refuse the clients of another server.
  fileprivate var isForNextLeader: Bool {
    isFromNonLeader || errorInfo()?.reason == Self.stopping.errorInfo()?.reason
  }

  static let lostLeader = Status(
    reason: .outcomeUnknown,
    "the connection to the leader was lost before it answered: the change may take effect")
}

/// A stream to the leader with append requests for which it has to answer. Opening a stream for each message would cost as
/// much time as the rest. Confined to one event loop.
final class ForwardStream: ClientCallHandler {
  private var call: ClientCall?
  private var waiting: [UInt64: (ForwardResult) -> Void] = [:]
  private var isClosing: Bool = false

  /// - Parameter stream: uses the connection of this stream. It is free, because only the leader sends entries.
  init(on stream: PeerStream) {
    call = stream.channel.start(
      RaftMethod.append.path, shape: .bidirectional, metadata: stream.hello.metadata, handler: self)
  }

  var isOpen: Bool { call != nil }

  func send(_ message: ForwardedAppends, then done: @escaping (ForwardResult) -> Void) {
    waiting[message.number] = done
    message.serialized().withUnsafeBytes { call?.send($0) }
  }

  /// Not earlier, because the leader sends no answer after the end of the requests.
  func closeWhenAnswered() {
    isClosing = true
    if waiting.isEmpty { call?.halfClose() }
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {
    guard let outcomes = try? ForwardedOutcomes(reading: message) else { return call.cancel() }
    waiting.removeValue(forKey: outcomes.number)?(.answered(outcomes))
    if isClosing { closeWhenAnswered() }
  }

  func readyToSend(on call: ClientCall) {}

  func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
    self.call = nil
    let result: ForwardResult =
      switch status.code {
      case _ where call.wasNotProcessed || status.isFromNonLeader: .notWritten
      case .unimplemented, .permissionDenied, .unauthenticated, .failedPrecondition: .refused
      default: .unknown
      }
    let unanswered = waiting
    waiting = [:]
    for number in unanswered.keys.sorted() { unanswered[number]?(result) }
  }
}

// MARK: - On the leader

/// Appends records for the clients of another server.
final class ForwardedAppendsCall: ServerCallHandler {
  private let runner: ReplicaRunner
  private let endpoint: RaftEndpoint
  private let permits: @Sendable (_ subject: String, _ action: String, _ log: String) -> Bool
  private var unanswered: Int = 0
  private var isDraining: Bool = false

  init(
    _ runner: ReplicaRunner, _ call: ServerCall, _ endpoint: RaftEndpoint,
    _ permits: @escaping @Sendable (_ subject: String, _ action: String, _ log: String) -> Bool
  ) {
    self.runner = runner
    self.endpoint = endpoint
    self.permits = permits
    endpoint.opened(call) { self.drain(call) }
  }

  /// Ends the stream after the last answer, with a status which says that the further requests were not written.
  private func drain(_ call: ServerCall) {
    isDraining = true
    if unanswered == 0 { call.finish(.notReady) }
  }

  private func answer(_ outcomes: ForwardedOutcomes, on call: ServerCall) {
    call.send(outcomes)
    unanswered -= 1
    if isDraining { drain(call) }
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    guard !isDraining else { return }
    let requests: ForwardedAppends
    switch ForwardedAppends.decoded(message) {
    case .failure(let status): return call.fail(status)
    case .success(let decoded): requests = decoded
    }
    let bound = NIOLoopBound((handler: self, call: call), eventLoop: call.eventLoop)
    let batch = AppendBatch(requests, permits: permits) { [number = requests.number] in
      var outcomes = $0
      outcomes.number = number
      guard bound.eventLoop.inEventLoop else {
        return bound.eventLoop.execute { [outcomes] in
          bound.value.handler.answer(outcomes, on: bound.value.call)
        }
      }
      bound.value.handler.answer(outcomes, on: bound.value.call)
    }
    guard let batch else {
      return call.fail(Status(.invalidArgument, "the forwarded requests are inconsistent"))
    }
    batch.receivedAt = ReplicaRunner.now().nanoseconds
    unanswered += 1
    runner.append(batch)
  }

  func receiveEnd(on call: ServerCall) {
    endpoint.closed(call)
    call.finish()
  }

  func ended(_ reason: CallEnd, on call: ServerCall) { endpoint.closed(call) }

  func statusWhenStopping(on call: ServerCall) -> Status {
    unanswered == 0 ? .notReady : .lostLeader
  }
}
