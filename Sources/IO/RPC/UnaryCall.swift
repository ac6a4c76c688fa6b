package import GRPCWire
import NIOCore
package import Protobuf

/// Handles a unary call. The response may be created later, on the connection's event loop.
package final class UnaryCall<Request: ProtobufMessage, Response: ProtobufMessage>:
  ServerCallHandler
{
  package typealias Answer = (Result<Response, Status>) -> Void

  private let begin: (Request, ServerCall, @escaping Answer) -> (() -> Void)?
  private var cancel: (() -> Void)?

  /// - Parameter begin: starts creating the response. Returns a closure that cancels this if the call ends early.
  package init(later begin: @escaping (Request, ServerCall, @escaping Answer) -> (() -> Void)?) {
    self.begin = begin
  }

  package convenience init(_ answer: @escaping (Request) -> Result<Response, Status>) {
    self.init(later: { request, _, done in
      done(answer(request))
      return nil
    })
  }

  package func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    switch Request.decoded(message) {
    case .failure(let status): call.finish(status)
    case .success(let request): cancel = begin(request, call) { call.finish(with: $0) }
    }
  }

  package func ended(_ reason: CallEnd, on call: ServerCall) { cancel?() }
}

/// Handles a unary call in a task, within the `TaskLimit` of its client. If the call ends early, the task is cancelled.
package final class AsyncCall: ServerCallHandler {
  /// Creates the serialized response to a serialized request.
  package typealias Answer = @Sendable (_ request: [UInt8]) async -> Result<[UInt8], Status>
  /// Ends a call, on its event loop. If it does so later, it returns what to call if the call ends before.
  package typealias Ending = @Sendable (ServerCall) -> (() -> Void)?

  private let doubt: UnknownOutcomeStatuses?
  private let answer: @Sendable (_ request: [UInt8]) async -> Ending
  private var work: Task<Void, Never>?
  private var withdraw: (() -> Void)?
  /// Returns what a request is about, so that the rules are checked for that; see `ServerCall.refusal(on:)`.
  package var object: (UnsafeRawBufferPointer) -> String? = { _ in nil }

  /// - Parameters:
  ///   - doubt: statuses for a call that ends before its change is completed. nil: the call changes nothing.
  ///   - answer: the task. Its result may keep the call open without counting as a task.
  package init(
    _ doubt: UnknownOutcomeStatuses?,
    ending answer: @escaping @Sendable (_ request: [UInt8]) async -> Ending
  ) {
    self.doubt = doubt
    self.answer = answer
  }

  package convenience init(
    _ doubt: UnknownOutcomeStatuses? = nil, serialized answer: @escaping Answer
  ) {
    self.init(doubt, ending: { Self.ending(with: await answer($0)) })
  }

  package convenience init<Request: ProtobufMessage, Response: ProtobufMessage>(
    _ answer: @escaping @Sendable (Request) async -> Result<Response, Status>
  ) {
    self.init(serialized: { request in await Self.answer(request, answer) })
  }

  package static func ending(with result: Result<[UInt8], Status>) -> Ending {
    { call in
      call.finish(with: result)
      return nil
    }
  }

  /// Decodes a request, and serializes the response that `body` returns.
  package static func answer<Request: ProtobufMessage, Response: ProtobufMessage>(
    _ request: [UInt8], _ body: (Request) async -> Result<Response, Status>
  ) async -> Result<[UInt8], Status> {
    switch request.withUnsafeBytes({ Request.decoded($0) }) {
    case .success(let request): await body(request).map { $0.serialized() }
    case .failure(let status): .failure(status)
    }
  }

  /// The statuses to send if the call ends now. nil if nothing can have changed, because the task has not started.
  private var currentDoubt: UnknownOutcomeStatuses? { work == nil ? nil : doubt }

  package func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    if let object = object(message), let refusal = call.refusal(on: [object]) {
      return call.finish(refusal)
    }
    if let refusal = call.reserveMemory(forRequest: message) { return call.finish(refusal) }
    let request = Array(message)
    // Another server calls for many clients, and has limited the calls of each.
    guard let owner = call.owner, !owner.isPeer else {
      return start(request, on: call) {}
    }
    let tasks = owner.loop.tasks
    let key = TaskLimit.Key(subject: Array(call.subject.utf8), path: doubt == nil ? call.path : nil)
    let number = tasks.run(key) { self.start(request, on: call) { tasks.taskEnded(key) } }
    guard let number else {
      return call.finish(.tooManyChanges(limit: TaskLimit.maxWaitingChanges))
    }
    withdraw = { tasks.withdraw(number, key) }
  }

  private func start(_ request: [UInt8], on call: ServerCall, then done: @escaping () -> Void) {
    let bound = NIOLoopBound((handler: self, call: call, done: done), eventLoop: call.eventLoop)
    work = Task { [answer] in
      // Many calls can end before their task begins.
      let ending = Task.isCancelled ? nil : await answer(request)
      bound.eventLoop.execute {
        let (handler, call, done) = bound.value
        if call.isOpen, let cancel = ending?(call) { handler.withdraw = cancel }
        call.runFairly(done)
      }
    }
  }

  package func authorizationRevoked(_ status: Status, on call: ServerCall) {
    if currentDoubt == nil { call.fail(status) }
  }

  package func ended(_ reason: CallEnd, on call: ServerCall) {
    withdraw?()
    work?.cancel()
  }

  package func statusAtDeadline(on call: ServerCall) -> Status {
    currentDoubt?.atDeadline ?? .deadlineExceeded
  }

  package func statusWhenStopping(on call: ServerCall) -> Status {
    currentDoubt?.whenStopping ?? .stopping
  }
}

/// Statuses for a call that ends before its change is completed. They say that the change may still take effect.
package struct UnknownOutcomeStatuses: Sendable {
  let atDeadline: Status
  let whenStopping: Status

  package init(atDeadline: Status, whenStopping: Status) {
    self.atDeadline = atDeadline
    self.whenStopping = whenStopping
  }
}

extension ProtobufMessage {
  /// Decodes a request. If it is invalid, returns the status that rejects it.
  package static func decoded(_ bytes: UnsafeRawBufferPointer) -> Result<Self, Status> {
    do throws(ProtobufError) {
      return .success(try Self(reading: bytes))
    } catch {
      return .failure(.undecodable(descriptorName, error))
    }
  }
}

extension Status {
  package static func tooManyChanges(limit: Int) -> Status {
    Status(
      reason: .rateLimited, "\(limit) changes by the same client are queued: nothing was changed",
      retryAfter: .milliseconds(100))
  }

  package static func undecodable(_ message: String, _ error: ProtobufError) -> Status {
    Status(
      reason: .malformedMessage, "the request is not a valid \(message): \(error)")
  }
}

extension ServerCall {
  /// Ends a unary call: with a response and OK, or with the status of the failure.
  package func finish(with result: Result<some ProtobufMessage, Status>) {
    if isOpen { finish(with: result.map { $0.serialized() }) }
  }

  /// Ends a unary call: with a serialized response and OK, or with the status of the failure.
  package func finish(with result: Result<[UInt8], Status>) {
    switch result {
    case .failure(let status)
    where status.code == .permissionDenied && isOpen && tokenAuthorization != nil:
      // A queued change is also denied if its token or password has ended. The client can then repeat it with a new one.
      finish(
        route.method.refusal(self).flatMap { $0.code == .permissionDenied ? nil : $0 } ?? status)
    case .failure(let status): finish(status)
    case .success(let response):
      response.withUnsafeBytes { send($0) }
      finish(.ok)
    }
  }

  package func send(_ message: some ProtobufMessage) {
    message.serialized().withUnsafeBytes { send($0) }
  }
}
