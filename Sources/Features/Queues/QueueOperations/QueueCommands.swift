import ClusterProtocol
import LogOperations
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Protobuf

extension MethodRouter {
  mutating func addQueues() {
    add(.createQueue, QueueCommands.create)
    add(.updateQueue, QueueCommands.update)
    add(.describeQueue, QueueCommands.describe)
    add(.listQueues) { call async throws(OperationError) in
      let request = try ListQueuesRequest(request: call.request)
      if await call.core.queues.hasNoQueues() { return ListQueuesResponse() }
      return try await QueueCommands(call).list(request)
    }
    add(forwarded: LogMethod.workQueue.path) { request, caller, core async throws(OperationError) in
      try await core.queues.work(request, by: caller)
    }
  }
}

/// One request about queues as a whole, on the leader, which has applied all acknowledged changes.
struct QueueCommands: MethodTarget {
  /// Default and maximum number of queues in a response.
  private static let queuesPerPage: Int = 100

  let core: LogServiceCore
  let caller: Requester
  let rights: CallRights

  init(_ call: MethodCall) async throws(OperationError) {
    try call.requireLeader()
    try await call.core.runner.catchUp()
    (core, caller, rights) = (call.core, call.caller, call.rights)
  }

  func queue(_ name: String) throws(OperationError) -> QueueHandle {
    try QueueHandle(name, core, rights: rights)
  }

  func describe(_ request: DescribeQueueRequest) async throws(OperationError) -> QueueInfo {
    try await queue(request.queue).info()
  }

  func create(_ request: CreateQueueRequest) async throws(OperationError) -> QueueInfo {
    guard !LogName.isReserved(request.queue), !LogName.isPermanent(request.queue) else {
      throw .invalid("queue", "the name \"\(request.queue)\" is reserved")
    }
    let settings: LogSettings = try (request.config ?? QueueConfig()).settings(isNew: true)
    let info: QueueInfo = try await change(
      request.queue, .create(settings, ifNotExists: request.ifNotExists))
    let wasSet: Bool = core.runner.logs.named[info.name]?.settings.wasSet == true
    var wanted: QueueConfig = wasSet ? QueueConfig() : request.config ?? QueueConfig()
    wanted.contentType = settings.contentType
    let others: [String] = wanted.differences(from: info.config ?? QueueConfig())
    guard others.isEmpty || !request.ifNotExists else {
      throw OperationError(
        reason: .logExists,
        "the queue \"\(info.name)\" exists, and differs in its \(others.joined(separator: ", ")): "
          + "leave that out, or change the queue with `queue set`", metadata: [("log", info.name)])
    }
    return info
  }

  func update(_ request: UpdateQueueRequest) async throws(OperationError) -> QueueInfo {
    let config: QueueConfig = request.config ?? QueueConfig()
    var settings: LogSettings = try config.settings(isNew: false)
    settings.wasSet = core.recordsUpdates && !config.differences(from: QueueConfig()).isEmpty
    return try await change(queue(request.queue).name, .update(settings))
  }

  func list(_ request: ListQueuesRequest) async throws(OperationError) -> ListQueuesResponse {
    guard LogName.isLogPrefix(request.after) else {
      throw .invalid("after", "a queue's name has \(LogName.rule)")
    }
    var response = ListQueuesResponse()
    guard LogName.isLogPrefix(request.prefix) else { return response }
    let limit: Int = min(Self.queuesPerPage, request.limit == 0 ? .max : Int(request.limit))
    var found: [QueueHandle] = []
    core.runner.logs.named.forEach(request.prefix, after: request.after) { log in
      if log.isQueue, caller.permits("describe", log.name) {
        found.append(QueueHandle(log, core, rights: rights))
      }
      return found.count <= limit
    }
    response.queues = try await QueueHandle.infos(of: Array(found.prefix(limit)))
    response.more = found.count > limit
    return response
  }

  private func change(_ name: String, _ action: LogRequest.Action) async throws(OperationError)
    -> QueueInfo
  {
    let outcome: CommandOutcome = await core.runner.change(
      LogRequest(name, action, by: caller.subject), by: rights)
    switch (outcome, core.runner.failure(of: outcome)) {
    case (.log(let log), _): return try await QueueHandle(log, core, rights: nil).infoAfterChange()
    case (_, .log(.queue(_, .notAQueue))?): throw .notAQueue(name)
    case (_, let failure?): throw OperationError(failure)
    case (_, nil): return try await queue(name).info()
    }
  }
}
