package import ClusterProtocol
import CommitLog
package import LogOperations
import ReplicaAccess
import KafkaWire
import LogAPI
package import LogState

/// The groups of Kafka clients and their offsets, as of one committed entry.
package struct KafkaGroupView: Sendable {
  /// These keep a response below 4 MiB.
  private static let maxPartitions = 5_000
  private static let maxTopics = 100
  /// The oldest waiting record is looked for in so many partitions: those that have not moved for the longest time.
  private static let maxLookups = 4

  package let groups: KafkaGroupTable
  package let logs: LogTable
  let cursors: CursorTable
  let transactions: TransactionTable
  let core: LogServiceCore

  /// The ids of the logs in which an open transaction has an offset for the group.
  package func pendingLogs(of group: String) -> [UInt64] {
    transactions.pendingLogs(ofGroup: group)
  }

  package func offset(of group: String, topic: String, partition: Int32) -> (
    log: LogHandle, cursor: CursorState
  )? {
    core.log(topic: topic, partition: partition).flatMap { log in
      cursors[KafkaGroupName.cursorPrefix + group, of: log.id].map { (log, $0) }
    }
  }

  package func offsets(of group: String) -> [(log: LogHandle, cursor: CursorState)] {
    let name = KafkaGroupName.cursorPrefix + group
    return cursors.logs(ofGroup: group).compactMap { id in
      guard let log = core.log(id: id), let cursor = cursors[name, of: id] else { return nil }
      return (log, cursor)
    }
  }

  /// Reads no disk, and so lacks the age.
  func counts(of group: KafkaGroup) -> GroupInfo {
    counts(of: group, KafkaProgress(of: group, cursors, core.runner))
  }

  private func counts(of group: KafkaGroup, _ progress: KafkaProgress) -> GroupInfo {
    var (info, kafka, config) = (GroupInfo(), KafkaGroupInfo(), GroupConfig())
    (kafka.state, kafka.generation) = (group.phase.name, UInt32(group.generation))
    (kafka.protocolType, kafka.protocolName) = (group.protocolType, group.protocolName)
    for partition in progress.partitions {
      info.lag += partition.lag
      info.lost += partition.lost
      info.updatedUnixNano = max(info.updatedUnixNano, partition.updated)
    }
    config.logs = Array(progress.topics.prefix(Self.maxTopics))
    (info.name, info.memberCount) = (group.name, UInt32(group.members.count))
    (info.kafka, info.config) = (kafka, config)
    return info
  }

  func summary(of group: KafkaGroup, for subject: String, until deadline: ContinuousClock.Instant)
    async -> GroupInfo
  {
    let progress: KafkaProgress = KafkaProgress(of: group, cursors, core.runner)
    var info = counts(of: group, progress)
    let behind: [KafkaProgress.Partition] = progress.partitions.filter { $0.lag > 0 }
    var times: [UInt64] = []
    for partition in behind.sorted(by: { $0.updated < $1.updated }).prefix(Self.maxLookups) {
      var origin = GroupOrigin()
      (origin.logs, origin.log) = ([partition.name], partition.log)
      let time = try? await core.lookUp(in: GroupSource(origin), for: subject, until: deadline) {
        (lookup) throws(CommitLogError) in try lookup.backlog(from: partition.next).oldest
      }
      if let time, time > 0 { times.append(time) }
    }
    info.oldestWaitingUnixNano = times.min() ?? 0
    return info
  }

  func details(of group: KafkaGroup, for caller: Requester) async -> GroupInfo {
    var info = await summary(of: group, for: caller.subject, until: .now + BucketThreads.patience)
    var owners: [UInt64: String] = [:]
    for (place, state) in group.members.enumerated() {
      var member = GroupMemberInfo()
      (member.memberID, member.name, member.subject) = (UInt64(place + 1), state.id, state.subject)
      for id in state.consumer?.held ?? [] {
        member.slots += 1
        owners[id] = state.id
      }
      let assignment =
        group.hasConsumers && state.consumer == nil
        ? try? ConsumerAssignment(state.assignment) : nil
      for topic in assignment?.topics ?? [] {
        member.slots += UInt32(topic.partitions.count)
        for index in topic.partitions.prefix(Self.maxPartitions) {
          if let log = core.log(topic: topic.name, partition: index) { owners[log.id] = state.id }
        }
      }
      info.members.append(member)
    }
    var lags: [UInt64: UInt64] = [:]
    for each in KafkaProgress(of: group, cursors, core.runner).partitions
    where each.isCommitted || each.lag > 0 { lags[each.log] = each.lag }
    let logs = Set(owners.keys).union(lags.keys).compactMap(core.log(id:))
      .filter { caller.mayCall(.getCursor, on: $0.name) }
      .map { (order: LogName.split($0.name), log: $0) }.sorted { $0.order < $1.order }
    info.kafka?.partitions = logs.prefix(Self.maxPartitions).map { _, log in
      var partition = KafkaPartitionInfo()
      (partition.log, partition.endOffset) = (log.name, log.offsets.upperBound)
      partition.member = owners[log.id] ?? ""
      if let cursor = cursors[KafkaGroupName.cursorPrefix + group.name, of: log.id] {
        (partition.isCommitted, partition.nextOffset) = (true, cursor.nextOffset)
      }
      partition.lag = lags[log.id] ?? 0
      return partition
    }
    return info
  }
}
