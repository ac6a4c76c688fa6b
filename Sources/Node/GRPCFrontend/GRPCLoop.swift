import LogAPI
package import LogOperations
import RPC

/// What the gRPC calls of one event loop share. Confined to that event loop.
package final class GRPCLoop: @unchecked Sendable {
  package let operations: ServiceLoop
  let core: LogServiceCore
  let appender: Appender
  let timers: CallTimers
  let requests: ProduceRequestReader
  var failureAnswers = FailureAnswers()
  var spareProduceCalls: [ProduceCall] = []
  /// The call that has just passed the `AnswerBarrier`.
  private var released: ServerCall?

  init(_ operations: ServiceLoop) {
    self.operations = operations
    core = operations.core
    appender = operations.appender
    timers = CallTimers(operations.eventLoop)
    requests = ProduceRequestReader(
      .init(records: core.limits.batchRecords, headers: core.limits.headers))
  }

  /// Postpones a call that has to wait at the `AnswerBarrier`, and returns its handler until then.
  func hold(_ call: ServerCall) -> (any ServerCallHandler)? {
    guard !operations.answers.isOpen, released !== call else { return nil }
    let cancel: () -> Void = operations.answers.wait { [self] in
      released = call
      call.resume()
      released = nil
    }
    return call.postpone(onEnd: cancel)
  }
}
