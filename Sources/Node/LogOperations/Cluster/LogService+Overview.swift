import ClusterProtocol
import ReplicaAccess
package import LogAPI
import LogState
package import NIOCore
import Synchronization

/// Overviews of the cluster and its logs. Unless noted, the caller checks the access rules.
extension LogService {
  package var limits: ServiceLimits { core.limits }

  /// A page of the logs that `permits` accepts, as this server knows them.
  package func logs(
    _ request: ListLogsRequest, for subject: String, on eventLoop: any EventLoop,
    permits: @escaping @Sendable (_ log: String) -> Bool
  ) async throws(OperationError) -> ListLogsResponse {
    try await inTurn(of: subject, on: eventLoop) { [core] (attempt) throws(OperationError) in
      try core.listLogs(request, attempt, permits: permits)
    }
  }

  /// The same in any order. Unless that is by name, it takes time for each log whose name begins with `prefix`.
  /// - Parameter permits: nil if it would accept all logs.
  package func logs(
    _ prefix: String, by order: LogOrder, places: Range<Int>, joinsPartitions: Bool,
    cursorsPerLog: Int, for subject: String,
    on eventLoop: any EventLoop, permits: (@Sendable (_ log: String) -> Bool)?
  ) async throws(OperationError) -> Ranking<LogSummary> {
    guard LogName.isLogPrefix(prefix) || TopicPartition(prefix) != nil else {
      return Ranking(items: [], total: 0)
    }
    guard let tables = await core.runner.kafkaGroups() else { throw .stopping }
    return try await inTurn(of: subject, on: eventLoop) { [core] attempt in
      let list = LogList(
        core: core, prefix: prefix, joinsPartitions: joinsPartitions, permits: permits)
      return Ranking(list, by: order, places: places, attempt) {
        $0.summary(with: tables, limit: cursorsPerLog, in: core, attempt)
      }
    }
  }

  /// The first cursors of each log.
  package func cursors(of listed: [LogInfo], limit: Int) async -> [[CursorInfo]] {
    // A log that was deleted meanwhile gets an id without cursors.
    let logs = listed.map { try? core.log(named: $0.name) }
    let states = await core.runner.cursors(of: logs.map { $0?.id ?? .max }, limit: limit)
    return zip(logs, states).map { log, states in
      log.map { log in states.map { CursorInfo($0, of: log) } } ?? []
    }
  }

  /// The groups and cursors that `caller` may list, the most urgent first. Checks the access rules.
  /// - Parameter topic: only those that read it, or one of its partitions.
  package func consumers(
    _ prefix: String, of topic: String?, places: Range<Int>, joinsPartitions: Bool,
    for caller: Requester,
    on eventLoop: any EventLoop
  ) async throws(OperationError) -> (page: Ranking<ConsumerSummary>, seesGroups: Bool) {
    let seesGroups = caller.permits("group", nil)
    // An empty list would tell a caller without rights that nothing is stuck.
    guard seesGroups || caller.mayCall(.listCursors, on: nil) else {
      throw .aclDenied(subject: caller.subject, action: "describe", object: "*")
    }
    if let topic, !caller.mayCall(.listCursors, on: topic) {
      throw .aclDenied(subject: caller.subject, action: "describe", object: topic)
    }
    let wanted: ListedLog? = try topic.map { (name: String) throws(OperationError) in
      ListedLog(topicOf: try core.log(named: name), in: core)
    }
    guard KafkaGroupName.isPrefix(prefix) else { return (Ranking(items: [], total: 0), seesGroups) }
    var (request, groups) = (ListGroupsRequest(), [GroupInfo]())
    request.prefix = prefix
    while true {
      let page = try await core.groups.list(request, by: caller)
      groups += page.groups
      guard page.more, let last = page.groups.last else { break }
      request.after = last.name
    }
    let kafka: KafkaGroupView = try await core.kafkaGroups.known()
    let tables: ListedLog.Consumers = (kafka.groups, kafka.cursors)
    return try await inTurn(of: caller.subject, on: eventLoop) { [core, groups] _ in
      let groups: [ConsumerSummary] = groups.compactMap { Self.row(of: $0, reading: wanted, kafka) }
      let ids: [UInt64] = wanted?.logs.map(\.id) ?? Set(tables.cursors.sorted.map(\.log)).sorted()
      var topics: Set<String> = []
      let cursors = ids.flatMap { id -> [ConsumerSummary] in
        guard let log = core.log(id: id), caller.mayCall(.listCursors, on: log.name),
          !joinsPartitions || topics.insert(LogName.split(log.name).topic).inserted
        else { return [] }
        let listed: ListedLog = joinsPartitions ? ListedLog(topicOf: log, in: core) : ListedLog(log)
        return listed.cursors(prefix, limit: .max, in: tables) { state in
          // A group's row stands for its offsets.
          KafkaGroupName.group(ofCursor: state.name).map { !caller.permits("group", $0) } ?? true
        }
        .map { .cursor($0.sum, partitions: listed.partitions, begun: $0.begun) }
      }
      return (Ranking(groups + cursors, places: places), seesGroups)
    }
  }

  /// Nil if there is a `topic`, and the group does not read it.
  private static func row(of info: GroupInfo, reading topic: ListedLog?, _ kafka: KafkaGroupView)
    -> ConsumerSummary?
  {
    if let group = kafka.groups[info.name] {
      if let topic, !kafka.topics(of: group).contains(topic.name) { return nil }
      return .group(info, unread: kafka.unreadTotal(of: group))
    }
    if let topic {
      guard let source = kafka.core.runner.logs.groups[info.name]?.source,
        topic.logs.contains(where: { !$0.isQueue && source.contains($0.name) })
      else { return nil }
    }
    return .group(info, unread: nil)
  }

  /// Runs long work beside the event loops, where subjects take turns. Drops it if the task is cancelled before.
  private func inTurn<Value: Sendable>(
    of subject: String, on eventLoop: any EventLoop,
    _ work: @escaping @Sendable (ReaderThread.Attempt) throws(OperationError) -> Value
  ) async throws(OperationError) -> Value {
    let isCancelled = CancelFlag()
    let result: Result<Value, OperationError> = await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        _ = core.coldReads.run(for: subject, on: eventLoop) {
          attempt -> Result<Value, OperationError> in
          isCancelled.value.load(ordering: .relaxed)
            ? .failure(.deadlineExceeded)
            : Result { () throws(OperationError) in try work(attempt) }
        } then: {
          continuation.resume(returning: $0)
        }
      }
    } onCancel: {
      isCancelled.value.store(true, ordering: .relaxed)
    }
    guard !Task.isCancelled else { throw .deadlineExceeded }
    return try result.get()
  }
}

/// Tells a queued read that its client has left.
private final class CancelFlag: Sendable {
  let value = Atomic(false)
}
