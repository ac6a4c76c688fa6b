import ClusterProtocol
package import LogAPI
import Raft
import ReplicaAccess

/// A client's wait until a consumer has passed a record, so that the client finds its own write in that consumer's results.
///
/// Consumers commit often, and few commits concern the wait. So it is not woken by them, but looks again after a pause that is an
/// eighth of its age. That delays its answer by as little, and costs the writers nothing.
package struct ProgressWait: Sendable {
  private static let longest: Duration = .seconds(60)
  private static let pauses: ClosedRange<Duration> = Duration.milliseconds(1)...(.milliseconds(100))

  private let call: MethodCall
  private let began: ContinuousClock.Instant = .now
  private let limit: Duration

  /// Returns once this server has all acknowledged changes: it may have lacked the record, or the consumer's move backward.
  package init(_ call: MethodCall, waitMs: UInt32) async throws(OperationError) {
    self.call = call
    limit = min(.milliseconds(waitMs), Self.longest)
    try await call.core.runner.catchUp()
  }

  /// The log or partition with this name, which must have had a record at the offset.
  package func log(named name: String, having offset: UInt64) throws(OperationError) -> LogHandle {
    let log: LogHandle = try call.core.partition(named: name)
    guard offset < log.offsets.upperBound else {
      throw .offsetOutOfRange(offset: offset, available: log.offsets)
    }
    return log
  }

  /// Asks `hasPassed` until that is true or the time is over, but only once for each state of the logs.
  package func run(until hasPassed: () async throws(OperationError) -> Bool)
    async throws(OperationError) -> AwaitResponse
  {
    let core: LogServiceCore = call.core
    var response = AwaitResponse()
    var asked: UInt64?
    while true {
      if case let index = core.runner.logs.index, exchange(&asked, with: index) != index {
        response.passed = try await hasPassed()
      }
      let age: Duration = began.duration(to: .now)
      guard !response.passed, age < limit else { break }
      if let refusal = core.memberRefusal { throw refusal }
      if core.runner.fitness.obstacle(to: .takeClients) == .stopping { throw .stopping }
      if core.runner.status.isStalled { throw .stalled }
      let pause: Duration = min(max(age / 8, Self.pauses.lowerBound), Self.pauses.upperBound)
      guard (try? await Task.sleep(for: pause)) != nil else { throw .deadlineExceeded }
    }
    try call.rights.check()
    return response
  }

  /// Waits until a cursor is beyond the record at an offset.
  package func run(untilCursor name: String, passes offset: UInt64, in logName: String)
    async throws(OperationError) -> AwaitResponse
  {
    let log: LogHandle = try log(named: logName, having: offset)
    return try await run { () throws(OperationError) in
      guard call.core.log(id: log.id) != nil else { throw .logDeleted(log.name) }
      return await call.core.runner.cursor(named: name, of: log.id)?.nextOffset ?? 0 > offset
    }
  }
}
