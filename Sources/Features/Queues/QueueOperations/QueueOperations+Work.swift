package import LogOperations
import QueueCoordinator
import ReplicaAccess
import LogAPI
import Replication
import Protobuf

extension QueueOperations {
  /// Runs an encoded `WorkQueueRequest`, and returns the encoded response. If the task is cancelled, the wait ends.
  package func work(_ bytes: [UInt8], by caller: Requester) async throws(OperationError) -> [UInt8]
  {
    let request = try SerializedWork(bytes, by: caller)
    try request.rights.check()
    let task: UnsafeCurrentTask? = withUnsafeCurrentTask { $0 }
    guard let call = core.queueFeature.openWorkCalls.begin(cancel: { task?.cancel() }) else {
      throw .stopping
    }
    defer { core.queueFeature.openWorkCalls.end(call) }
    let response: [UInt8]
    do throws(OperationError) {
      response = try await run(request, call: call, by: caller)
    } catch {
      throw error.forWorker(isCancelled: Task.isCancelled)
    }
    return try await checked(response, to: request)
  }

  /// The rules may have changed during the wait, or the token may have expired.
  func checked(_ response: [UInt8], to request: SerializedWork)
    async throws(OperationError) -> [UInt8]
  {
    do { try request.rights.check() } catch {
      await giveBack(response, of: request)
      throw error
    }
    return response
  }

  private func run(
    _ request: SerializedWork, call: UInt64, by caller: Requester
  ) async throws(OperationError) -> [UInt8] {
    try await core.dispatcher.anywhere(
      LogMethod.workQueue.path, request.bytes, making: [], by: caller, request.rights
    ) { (caller: Requester) throws(OperationError) in
      guard core.runner.isLeader else { throw OperationError(core.runner.changeRefusal) }
      let queue: QueueHandle? = try? QueueHandle(request.queue, core, rights: request.rights)
      // A new leader may not have applied its creation.
      if queue == nil, await core.runner.linearizableEnd() == nil {
        throw OperationError(.noLeader)
      }
      let found: QueueHandle =
        if let queue { queue } else { try QueueHandle(request.queue, core, rights: request.rights) }
      return try await LeaderWork(queue: found, caller: caller, request: request.work).run(
        request.bytes, call: call)
    } decode: {
      $0
    }
  }

  /// Lets the worker leave with the receipt of a response that it will not get. If that fails, its lease ends.
  private func giveBack(_ response: [UInt8], of request: SerializedWork) async {
    guard let lost = try? WorkQueueResponse(serialized: response), !lost.jobs.isEmpty else {
      return
    }
    var leave = WorkQueueRequest()
    (leave.queue, leave.worker) = (request.queue, request.work.name)
    (leave.receipt, leave.leave) = (lost.receipt, true)
    _ = try? await work(leave.serialized(), by: Requester(request.work.subject) { _, _ in true })
  }
}

extension OperationError {
  /// A worker's request is always safe to repeat.
  func forWorker(isCancelled: Bool) -> OperationError {
    guard isCancelled || report.kind == .aborted else { return self }
    return OperationError(
      reason: .outcomeUnknown, as: .unavailable,
      "the leader has changed, or this server is stopping: repeat the request")
  }
}
