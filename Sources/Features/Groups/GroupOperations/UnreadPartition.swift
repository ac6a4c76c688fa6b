import ClusterProtocol
import CommitLog
package import LogOperations
import ReplicaAccess
import LogAPI
import LogState

/// What a group has left to read in one log or partition.
package struct UnreadPartition: Sendable {
  package let log: String
  package let endOffset: UInt64
  /// All that the log holds.
  package let records: UInt64
  package let unread: UInt64
  /// A group of Kafka clients has committed nothing here.
  package let lacksOffset: Bool

  fileprivate init(_ handle: LogHandle, unread: UInt64, lacksOffset: Bool = false) {
    log = handle.explicitName
    (endOffset, records) = (handle.offsets.upperBound, handle.recordCount())
    (self.unread, self.lacksOffset) = (unread, lacksOffset)
  }
}

/// The sum of a Kafka group's `UnreadPartition`s.
package struct UnreadTotal: Sendable {
  package let records: UInt64
  package let partitionsWithoutOffset: Int

  fileprivate init(_ partitions: [UnreadPartition]) {
    records = partitions.reduce(0) { $0 &+ $1.unread }
    partitionsWithoutOffset = partitions.count { $0.lacksOffset && $0.unread > 0 }
  }
}

extension KafkaGroupView {
  /// Those to which the group subscribes, or in which it has an offset.
  func topics(of group: KafkaGroup) -> Set<String> {
    Set(KafkaProgress(of: group, cursors, core.runner).topics)
      .union(group.subscriptions.all.map(\.topic))
  }

  func unreadTotal(of group: KafkaGroup) -> UnreadTotal { UnreadTotal(unread(of: group)) }

  /// Unlike the lag, this counts all records of a partition without an offset, also those from before the subscription.
  fileprivate func unread(of group: KafkaGroup) -> [UnreadPartition] {
    let name: String = KafkaGroupName.cursorPrefix + group.name
    return topics(of: group).sorted().compactMap { try? core.log(named: $0) }
      .flatMap { ListedLog(topicOf: $0, in: core).logs }
      .map { (log: LogHandle) -> UnreadPartition in
        let next: UInt64? = cursors[name, of: log.id]?.nextOffset
        return UnreadPartition(
          log, unread: log.recordCount(from: next ?? 0), lacksOffset: next == nil)
      }
  }
}

extension GroupOperations {
  private static let maxUnreadPartitions: Int = 1_000

  /// The first partitions whose cursors the caller may read; none if the disk or the bucket fails.
  /// - Returns: `total` only for a group of Kafka clients. That of another group is its lag.
  package func unread(of name: String, by caller: Requester) async throws(OperationError) -> (
    partitions: [UnreadPartition], total: UnreadTotal?
  ) {
    try caller.require([], in: name)
    guard let group = core.runner.logs.groups[name] else {
      let kafka: KafkaGroupView = try await core.kafkaGroups.known()
      guard let group = kafka.groups[name] else { throw .noSuchGroup(name) }
      let all: [UnreadPartition] = kafka.unread(of: group)
      let shown: [UnreadPartition] = all.filter {
        caller.mayCall(.getCursor, on: String($0.log.prefix { $0 != "@" }))
      }
      return (Array(shown.prefix(Self.maxUnreadPartitions)), UnreadTotal(all))
    }
    let found: [UnreadPartition]? = try? await core.lookUp(
      in: group.source, for: caller.subject, until: .now + BucketThreads.patience
    ) { (lookup) throws(CommitLogError) -> [UnreadPartition] in
      let logs: [LogHandle] = lookup.logs(limit: Self.maxUnreadPartitions) {
        caller.mayCall(.getCursor, on: $0)
      }
      let lags: [UInt64] = try GroupLag.byLog(logs, of: group.slots.map(\.position), in: lookup)
      return zip(logs, lags).map { UnreadPartition($0, unread: $1) }
    }
    return (found ?? [], nil)
  }
}

extension SourceLookup {
  /// The source's logs, by topic and partition.
  fileprivate func logs(limit: Int, where isWanted: (String) -> Bool) -> [LogHandle] {
    var ids: Set<UInt64> = Set(source.names.compactMap { state.named[$0]?.id })
    if source.contains(LogLabel.default.name) { ids.insert(LogLabel.default.id) }
    for prefix in source.prefixes where ids.count < limit {
      state.named.forEach(prefix) { log in
        if !log.isQueue, isWanted(log.name) { ids.insert(log.id) }
        return ids.count < limit
      }
    }
    let logs: [LogHandle] = ids.compactMap { LogHandle(id: $0, asOf: state, in: runner) }
      .filter { !$0.isQueue && isWanted($0.name) }
    return logs.sorted { LogName.split($0.name) < LogName.split($1.name) }
  }
}
