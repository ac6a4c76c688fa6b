import ClusterProtocol
package import LogAPI
package import LogOperations
import LogState
package import NIOCore
import ReplicaAccess

/// Something that reads logs, and whose position the cluster stores.
package enum ConsumerSummary: Sendable {
  /// Only a group of Kafka clients has `unread`.
  case group(GroupInfo, unread: UnreadTotal?)
  /// The sum of a name's cursors in `partitions` logs, of which `begun` have one.
  case cursor(CursorInfo, partitions: Int, begun: Int)

  /// Higher for a consumer that needs attention sooner.
  fileprivate var urgency: (trouble: Int, lag: UInt64, lost: UInt64) {
    switch self {
    case .group(let group, let unread):
      let isStuck: Bool = group.blockedSlots > 0 || group.isolatedSlots > 0 || group.failing
      let awaitsOperator: Bool = group.deadLettersWaiting > 0 || group.paused
      return (isStuck ? 2 : awaitsOperator ? 1 : 0, unread?.records ?? group.lag, group.lost)
    case .cursor(let cursor, _, _): return (0, cursor.lag, cursor.lost)
    }
  }
}

extension Ranking where Item == ConsumerSummary {
  /// Groups in trouble first, then by lag. Equal ones keep their order.
  init(_ all: [ConsumerSummary], places: Range<Int>) {
    let urgencies = all.map(\.urgency)
    let sorted = all.indices.sorted { urgencies[$0] > urgencies[$1] }
    self.init(items: sorted[places.clamped(to: all.indices)].map { all[$0] }, total: all.count)
  }
}

extension LogService {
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
}
