import LogAPI
package import LogOperations
import NIOCore
import QueueCoordinator
import ReplicaAccess
import Replication
import Serving

/// One request of a queue's worker. Confined to the event loop of its client.
///
/// A task would cost a third of the usual request, which reaches the leader, has no outputs, and gets jobs that are in memory.
/// So a task takes over only at the first step that is not usual.
package final class WorkCall: @unchecked Sendable {
  /// Has the encoded `WorkQueueResponse`.
  package typealias Outcome = Result<[UInt8], OperationError>

  /// A larger request is not decoded on the event loop.
  package static let maxLightBytes: Int = 4 << 10

  private let loop: ServiceLoop
  private let caller: Requester
  private var done: ((Outcome) -> Void)?
  /// While the coordinator has the request. `number` is from `OpenWorkCalls`.
  private var submitted: (queue: UInt64, number: UInt64, cancel: @Sendable () -> Void)?
  private var task: Task<Void, Never>?
  private var isCancelled: Bool = false

  /// - Parameter done: is called once, and not during this call.
  package init(
    _ request: [UInt8], by caller: Requester, on loop: ServiceLoop,
    then done: @escaping (Outcome) -> Void
  ) {
    self.loop = loop
    self.caller = caller
    self.done = done
    let isLight: Bool = request.count <= Self.maxLightBytes
    if !isLight || !submit(request) { runInTask(request, isLight: isLight) }
  }

  /// Ends the wait for jobs.
  package func cancel() {
    guard !exchange(&isCancelled, with: true) else { return }
    task?.cancel()
    guard let (queue, number, cancel) = submitted else { return }
    cancel()
    let withdrawal: Command = .queue(QueueRequest(queue, .withdraw(call: number)))
    _ = loop.core.runner.submit(withdrawal, by: nil) { _ in }
  }

  /// Returns false if the request is not usual. The runner checks the rights before the command starts.
  private func submit(_ bytes: [UInt8]) -> Bool {
    let core: LogServiceCore = loop.core
    guard core.runner.isLeader, let request = try? SerializedWork(bytes, by: caller),
      let results = try? JobResults(bytes, core.validator), results.outputs == nil,
      results.remarks.isEmpty,
      let queue = try? QueueHandle(request.queue, core, rights: request.rights),
      case let calls = core.queueFeature.openWorkCalls,
      let number = calls.begin(cancel: { [self] in later { self.cancel() } })
    else { return false }
    var next: WorkerRequest = request.work
    next.results = results.verdicts
    next.call = number
    let command: Command = .queue(QueueRequest(queue.id, .work(next)))
    let cancel = core.runner.submit(command, by: request.rights) { [self] outcome in
      later { self.respond(to: request, in: queue, outcome) }
    }
    submitted = (queue.id, number, cancel)
    return true
  }

  private func respond(
    to request: SerializedWork, in queue: QueueHandle, _ outcome: CommandOutcome
  ) {
    if let number = submitted.take()?.number { loop.core.queueFeature.openWorkCalls.end(number) }
    guard case .work(let grant)? = outcome.answer(as: QueueOutcome.self) else {
      let error: OperationError = queue.failure(of: outcome, of: .work(request.work))
      guard error.report.isFromNonLeader, caller.mayForward, !isCancelled else {
        return finish(.failure(error.forWorker(isCancelled: isCancelled)))
      }
      return runInTask(request.bytes, isLight: true)
    }
    let work = LeaderWork(queue: queue, caller: caller, request: request.work)
    if let response = work.responseFromMemory(to: grant), request.rights.refusal() == nil {
      return finish(.success(response))
    }
    continueInTask(isLight: true) { [queues = loop.core.queues] () throws(OperationError) in
      let response: [UInt8] = try await work.response(to: grant, remarks: [])
      return try await queues.checked(response, to: request)
    }
  }

  private func runInTask(_ request: [UInt8], isLight: Bool) {
    continueInTask(isLight: isLight) {
      [queues = loop.core.queues, caller] () throws(OperationError) in
      try await queues.work(request, by: caller)
    }
  }

  private func continueInTask(
    isLight: Bool, _ rest: @escaping @Sendable () async throws(OperationError) -> [UInt8]
  ) {
    task = Task(executorPreference: isLight ? loop.executor : nil) { [self] in
      let outcome: Outcome = await Outcome.of(rest).mapError { $0.forWorker(isCancelled: false) }
      later { self.finish(outcome) }
    }
  }

  private func finish(_ outcome: Outcome) { done.take()?(outcome) }

  /// Any thread.
  private func later(_ body: @escaping @Sendable () -> Void) {
    guard loop.eventLoop.inEventLoop else { return loop.eventLoop.execute(body) }
    TickQueue.of(loop.eventLoop).add(body)
  }
}
