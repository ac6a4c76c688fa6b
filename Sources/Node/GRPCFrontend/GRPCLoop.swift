import LogAPI
import LogOperations

/// What the gRPC calls of one event loop share. Confined to that event loop.
final class GRPCLoop: @unchecked Sendable {
  let operations: ServiceLoop
  let core: LogServiceCore
  let appender: Appender
  let timers: CallTimers
  let requests: ProduceRequestReader
  var failureAnswers = FailureAnswers()
  var spareProduceCalls: [ProduceCall] = []

  init(_ operations: ServiceLoop) {
    self.operations = operations
    core = operations.core
    appender = operations.appender
    timers = CallTimers(operations.eventLoop)
    requests = ProduceRequestReader(
      .init(records: core.limits.batchRecords, headers: core.limits.headers))
  }
}
