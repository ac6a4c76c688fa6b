import ClusterProtocol
import CommitLog
import ReplicaAccess
package import LogAPI
import Replication
import LogState
import Protobuf
import Raft

/// The methods of the service log.v1.Queues, on any server. The leader runs them all. Any thread.
package struct QueueOperations: Sendable {
  /// Counts wait for a write, and a slow disk must not hold back the other metrics.
  private static let longestSummary: Duration = .seconds(3)

  let core: LogServiceCore

  /// Runs a serialized request. The leader gets the same bytes, and its response is returned unchanged.
  package func run(_ method: QueueMethod, _ request: [UInt8], by caller: Requester)
    async throws(OperationError) -> [UInt8]
  {
    func run<Request: ProtobufMessage>(
      of queue: KeyPath<Request, String>?, actions: (Request) -> [String]? = { _ in nil },
      _ body: (QueueCommands, Request) async throws(OperationError) -> some ProtobufMessage
    ) async throws(OperationError) -> [UInt8] {
      let decoded: Request = try core.commands.decode(request)
      let name: String? = queue.map { decoded[keyPath: $0] }
      let rights: CallRights = try admit(caller, to: actions(decoded) ?? method.actions, name)
      if method == .list, await hasNoQueues() { return ListQueuesResponse().serialized() }
      return try await core.commands.anywhere(
        method.path, request, making: method.changes(of: name ?? "", by: request), by: caller,
        rights
      ) { (caller: Requester) throws(OperationError) in
        guard core.runner.isLeader else { throw OperationError(core.runner.changeRefusal) }
        guard await core.runner.linearizableEnd() != nil else { throw OperationError(.noLeader) }
        return try await body(QueueCommands(core: core, caller: caller, rights: rights), decoded)
          .serialized()
      } decode: {
        $0
      }
    }
    typealias Failure = OperationError
    switch method {
    case .work: return try await work(request, by: caller)
    case .create:
      return try await run(of: \CreateQueueRequest.queue) { on, request throws(Failure) in
        try await on.create(request)
      }
    case .update:
      return try await run(of: \UpdateQueueRequest.queue) { on, request throws(Failure) in
        try await on.update(request)
      }
    case .describe:
      return try await run(of: \DescribeQueueRequest.queue) { on, request throws(Failure) in
        try await on.queue(request.queue).info()
      }
    case .list:
      return try await run(of: nil) { (on, request: ListQueuesRequest) throws(Failure) in
        try await on.list(request)
      }
    case .getJob:
      return try await run(of: \JobRequest.queue) { on, request throws(Failure) in
        try await on.jobs(of: request.queue).get(request)
      }
    case .listJobs:
      return try await run(of: \ListJobsRequest.queue) { on, request throws(Failure) in
        try await on.jobs(of: request.queue).list(request)
      }
    case .cancel:
      return try await run(of: \JobRequest.queue) { on, request throws(Failure) in
        try await on.jobs(of: request.queue).cancel(request)
      }
    case .redrive:
      return try await run(of: \RedriveJobsRequest.queue) {
        [$0.discard ? "truncate" : "work"]
      } _: { on, request throws(Failure) in
        try await on.jobs(of: request.queue).redrive(request)
      }
    case .change:
      return try await run(of: \ChangeJobsRequest.queue) {
        JobAction(rawValue: $0.action).map { [$0.right] }
      } _: { on, request throws(Failure) in
        // A count would tell what the errors say.
        if !request.error.isEmpty {
          _ = try admit(on.caller, to: QueueMethod.listErrors.actions, request.queue)
        }
        return try await on.jobs(of: request.queue).change(request)
      }
    case .listErrors:
      return try await run(of: \ListJobErrorsRequest.queue) { on, request throws(Failure) in
        try await on.jobs(of: request.queue).errors(request)
      }
    case .setSchedule:
      return try await run(of: \SetScheduleRequest.queue) { on, request throws(Failure) in
        try await on.schedules(of: request.queue).set(request)
      }
    case .deleteSchedule:
      return try await run(of: \ScheduleRequest.queue) { on, request throws(Failure) in
        try await on.schedules(of: request.queue).delete(request)
      }
    case .runSchedule:
      return try await run(of: \ScheduleRequest.queue) { on, request throws(Failure) in
        try await on.schedules(of: request.queue).run(request)
      }
    case .listSchedules:
      return try await run(of: \ListSchedulesRequest.queue) { on, request throws(Failure) in
        try await on.schedules(of: request.queue).list(request)
      }
    }
  }

  /// Only the counts of queues need the leader. So the web console of a cluster without any is not disturbed by an election.
  private func hasNoQueues() async -> Bool {
    if core.runner.logs.named.queueCount == 0, core.runner.status.leader != nil {
      _ = await core.runner.linearizableEnd()
    }
    return core.runner.logs.named.queueCount == 0
  }

  /// All queues by name, for the metrics and the alarms. Empty unless this server leads, and can count them in time.
  package func summaries() async -> [QueueSummary] {
    guard core.runner.isLeader, core.runner.logs.named.queueCount > 0 else { return [] }
    return await withTaskGroup(of: [QueueSummary]?.self) { group in
      group.addTask {
        await core.queueSummaries.next { [core] in
          let ids: [UInt64] = await core.runner.readState { $0.queues.ids } ?? []
          let queues: [QueueHandle] = ids.compactMap(core.runner.log(id:)).map {
            QueueHandle($0, core, rights: nil)
          }
          return (try? await QueueHandle.summaries(of: queues)) ?? []
        }
      }
      group.addTask {
        try? await Task.sleep(for: Self.longestSummary)
        return nil
      }
      defer { group.cancelAll() }
      return await group.next()?.flatMap(\.self) ?? []
    }
  }

  /// Checks the name and the caller's right.
  /// - Parameters:
  ///   - actions: the rules must allow one of them.
  ///   - queue: nil for a request about all queues.
  func admit(_ caller: Requester, to actions: [String], _ queue: String?)
    throws(OperationError) -> CallRights
  {
    let rights: CallRights = try rights(of: caller, to: actions, queue)
    try rights.check()
    return rights
  }

  /// Does not check them.
  func rights(of caller: Requester, to actions: [String], _ queue: String?) throws(OperationError)
    -> CallRights
  {
    if let queue, !LogName.isValid(queue) {
      throw .invalid("queue", "a queue's name has \(LogName.rule)")
    }
    return CallRights(subject: caller.subject) {
      [subject = caller.subject, permits = caller.permits] in
      actions.contains { permits($0, queue) }
        ? nil : .denied(subject: subject, action: actions[0], object: queue ?? "*")
    }
  }
}

extension LogServiceCore {
  package var queues: QueueOperations { QueueOperations(core: self) }
}
