import CommitLog
import ReplicaAccess
import KafkaWire
import LogAPI
import LogOperations
import Protobuf
import LogState

/// Changes topics for one client, through the commands of `LogOperations`. Names are valid, and this server is up to date.
///
/// A follower forwards the commands, because clients send some of these requests to any server.
struct TopicAdministrator: Sendable {
  let core: LogServiceCore
  let requester: Requester
  let defaultPartitions: Int32
  /// Whether requests are only checked.
  let isDryRun: Bool

  func create(_ topic: KafkaCreateTopicsRequest.Topic) async throws(TopicError) -> (
    partitions: UInt32, config: TopicConfig
  ) {
    guard !LogName.isReserved(topic.name) else {
      throw TopicError(.invalidTopicException, "the name \"\(topic.name)\" is reserved")
    }
    guard core.partitionCount(of: topic.name) == nil else {
      throw TopicError(.topicAlreadyExists, "the topic \"\(topic.name)\" already exists")
    }
    var config = TopicConfig(of: nil, core)
    try config.apply(topic.configs.map { .init(name: $0.name, value: $0.value) })
    var request = CreateLogRequest()
    (request.name, request.config) = (topic.name, try config.change())
    request.config?.partitions = try partitions(of: topic)
    try await run(.createLog, request)
    return (request.config?.partitions ?? 0, config)
  }

  func grow(_ topic: KafkaCreatePartitionsRequest.Topic) async throws(TopicError) {
    let old = try log(topic.name).partitions
    guard old > 0 else {
      throw TopicError(
        .invalidPartitions,
        "the log \"\(topic.name)\" was created without partitions, and cannot get any")
    }
    guard topic.count > old else {
      throw TopicError(
        .invalidPartitions, "the topic has \(old) partitions: their number can only grow")
    }
    var config = LogConfig()
    config.partitions = try checked(partitions: topic.count)
    if let given = topic.assignments?.count, given > 0, given != config.partitions - old {
      throw TopicError(
        .invalidReplicaAssignment,
        "\(given) assignments for \(config.partitions - old) new partitions")
    }
    try await run(.updateLog, UpdateLogRequest(name: topic.name, config: config))
  }

  /// - Parameter replacesAll: whether settings without an edit return to their defaults.
  func configure(_ topic: String, _ edits: [TopicConfig.Edit], replacesAll: Bool)
    async throws(TopicError)
  {
    var new = TopicConfig(of: try log(topic), core)
    if replacesAll { new.removeAll() }
    try new.apply(edits)
    try await run(.updateLog, UpdateLogRequest(name: topic, config: new.change()))
  }

  /// - Parameter id: zero for any.
  func delete(_ topic: String, id: KafkaUUID) async throws(TopicError) {
    guard id == .zero || core.topic(id: id) == topic else { throw .unknownID }
    guard !LogName.isPermanent(topic) else {
      throw TopicError(.policyViolation, "the log \"\(topic)\" cannot be deleted")
    }
    try await run(.deleteLog, DeleteLogRequest(name: topic))
  }

  /// Returns the partition's new start. It stops before removed offsets that directly precede `offset`.
  /// - Parameter offset: -1 for the partition's end.
  func truncate(_ topic: String, _ partition: Int32, before offset: Int64) async throws(TopicError)
    -> Int64
  {
    let log = try log(topic, partition)
    let start = offset == -1 ? log.offsets.upperBound : UInt64(bitPattern: offset)
    let info = try await run(
      .truncateLog,
      TruncateLogRequest(
        name: LogName.explicit(log.name, among: log.partitions), beforeOffset: start))
    return Int64(info?.startOffset ?? log.offsets.lowerBound)
  }

  func log(_ topic: String, _ partition: Int32 = 0) throws(TopicError) -> LogHandle {
    guard let log = core.log(topic: topic, partition: partition) else {
      let what = partition == 0 ? "" : "partition \(partition) of "
      throw TopicError(.unknownTopicOrPartition, "\(what)the topic \"\(topic)\" does not exist")
    }
    return log
  }

  /// Every server stores every partition, whatever replicas a request asks for.
  private func partitions(of topic: KafkaCreateTopicsRequest.Topic) throws(TopicError) -> UInt32 {
    guard topic.replicationFactor > 0 || topic.replicationFactor == -1 else {
      throw TopicError(.invalidReplicationFactor, "the replication factor must be positive, or -1")
    }
    guard !topic.assignments.isEmpty else {
      return try checked(
        partitions: topic.numPartitions == -1 ? defaultPartitions : topic.numPartitions)
    }
    guard topic.numPartitions == -1, topic.replicationFactor == -1 else {
      throw TopicError(
        .invalidRequest, "with assignments, partitions and replication factor must be -1")
    }
    let count = Int32(topic.assignments.count)
    guard topic.assignments.map(\.partitionIndex).sorted().elementsEqual(0..<count) else {
      throw TopicError(
        .invalidReplicaAssignment, "the assignments must be for partitions 0 to \(count - 1)")
    }
    return try checked(partitions: count)
  }

  private func checked(partitions count: Int32) throws(TopicError) -> UInt32 {
    guard (1...LogName.maxPartitions).contains(count) else {
      throw TopicError(
        .invalidPartitions, "a topic has 1 to \(LogName.maxPartitions) partitions, not \(count)")
    }
    return UInt32(count)
  }

  /// Returns the log after the change; nil after a dry run or a deletion.
  @discardableResult
  private func run(_ method: LogMethod, _ request: some ProtobufMessage) async throws(TopicError)
    -> LogInfo?
  {
    guard !isDryRun else { return nil }
    do throws(OperationError) {
      let answer = try await core.dispatcher.run(method, request, by: requester)
      return try method == .deleteLog ? nil : answer.decoded() as LogInfo
    } catch {
      core.limitReports.note(error, of: requester)
      throw TopicError(error)
    }
  }
}
