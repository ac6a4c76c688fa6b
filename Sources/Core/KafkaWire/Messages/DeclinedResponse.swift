/// The response to a request that has no meaning in distlog: an empty list, or an error with the reason. It does not depend on
/// the cluster or the caller. Requests are read only as far as the response repeats them.
package struct DeclinedResponse: KafkaResponse {
  private typealias Row = DeclinedResponse
  private typealias Topics = [KafkaTopic<Int32>]

  private static let throttle: Int32 = 0
  /// An empty list of any kind, or no bytes.
  private static let empty: [Int32] = []
  private static let aboutReplicas: String = "every distlog server stores every partition"
  private static let aboutCluster: String = "use `distlog-client cluster` for distlog's servers"
  private static let noError: KafkaErrorCode = .none
  private static let invalid: KafkaErrorCode = .invalidRequest
  private static let unsupported: KafkaErrorCode = .unsupportedVersion

  private var values: [any KafkaValue] = []

  package init() {}

  /// - Parameter values: the fields in their order; nil for one that the version lacks.
  private init(_ values: (any KafkaValue)?...) { self.values = values.compactMap { $0 } }

  package mutating func fields(_ field: inout KafkaCoder) {
    for var value in values { value.code(with: &field) }
  }

  /// Nil if the request is served.
  package static func to(_ api: APIKey, version: Int16, _ reader: inout KafkaReader)
    throws(KafkaWireError) -> DeclinedResponse?
  {
    switch api {
    case .addPartitionsToTxn where version >= 4:
      return Row(throttle, KafkaErrorCode.clusterAuthorizationFailed, empty)
    case .produce, .fetch, .listOffsets, .metadata, .offsetCommit, .offsetFetch, .findCoordinator,
      .joinGroup, .heartbeat, .leaveGroup, .syncGroup,
      .describeGroups, .listGroups, .saslHandshake, .apiVersions, .createTopics, .deleteTopics,
      .deleteRecords, .initProducerId, .offsetForLeaderEpoch,
      .describeAcls, .describeConfigs, .alterConfigs, .describeLogDirs, .saslAuthenticate,
      .createPartitions, .deleteGroups, .incrementalAlterConfigs,
      .offsetDelete, .describeCluster, .addPartitionsToTxn, .addOffsetsToTxn, .endTxn,
      .writeTxnMarkers, .txnOffsetCommit, .describeProducers, .describeTransactions,
      .listTransactions, .createAcls, .deleteAcls, .describeUserScramCredentials,
      .alterUserScramCredentials, .describeQuorum, .listConfigResources, .consumerGroupHeartbeat,
      .consumerGroupDescribe:
      return nil
    case .createDelegationToken, .renewDelegationToken, .expireDelegationToken,
      .describeDelegationToken:
      return aboutTokens(api, version)
    case .alterClientQuotas:
      let entries: [QuotaEntry] = try reader.read()
      let reason: String = "distlog has no quotas: its limits are in each server's configuration"
      return Row(throttle, entries.map { Row(invalid, reason, $0.entity) })
    case .alterReplicaLogDirs, .electLeaders, .describeTopicPartitions:
      return try aboutPartitions(api, version, &reader)
    case .listPartitionReassignments, .describeClientQuotas:
      return Row(throttle, noError, "", empty)
    case .alterPartitionReassignments:
      let mayChangeFactor: Bool? = version >= 1 ? false : nil
      return Row(throttle, mayChangeFactor, invalid, aboutReplicas, empty)
    case .updateFeatures: return Row(throttle, invalid, aboutCluster, empty)
    case .unregisterBroker, .addRaftVoter, .removeRaftVoter:
      return Row(throttle, invalid, aboutCluster)
    case .shareGroupHeartbeat, .streamsGroupHeartbeat: return aboutOtherGroups(api)
    case .getTelemetrySubscriptions:
      // Client, subscription, codecs, interval, size, temporality, metrics.
      return Row(
        throttle, unsupported, KafkaUUID.zero, Int32(0), empty, Int32(0), Int32(0), false, empty)
    case .pushTelemetry: return Row(throttle, unsupported)
    }
  }

  /// These heartbeats are advertised, because this error makes their clients fail at once.
  private static func aboutOtherGroups(_ api: APIKey) -> Row {
    let zero: Int32 = 0
    if api == .shareGroupHeartbeat {
      // Member, its epoch, the interval, and a null assignment.
      return Row(throttle, unsupported, "distlog has no share groups", "", zero, zero, Int8(-1))
    }
    // Member, its epoch, three settings, status, three kinds of tasks, and the endpoints after their epoch.
    return Row(
      throttle, unsupported, "distlog has no streams groups: set group.protocol=classic", "", zero,
      zero, zero, zero, empty, empty, empty, empty, zero, empty)
  }

  private static func aboutTokens(_ api: APIKey, _ version: Int16) -> Row? {
    let (code, time): (KafkaErrorCode, Int64) = (.delegationTokenAuthDisabled, -1)
    let requester: String? = version >= 3 ? "" : nil
    switch api {
    case .createDelegationToken:
      // Owner, requester, three times, id, HMAC.
      return Row(code, "", "", requester, requester, time, time, time, "", empty, throttle)
    case .renewDelegationToken, .expireDelegationToken: return Row(code, time, throttle)
    case .describeDelegationToken: return Row(code, empty, throttle)
    default: return nil
    }
  }

  private static func aboutPartitions(_ api: APIKey, _ version: Int16, _ reader: inout KafkaReader)
    throws(KafkaWireError) -> Row?
  {
    switch api {
    case .alterReplicaLogDirs:
      let folders: [KafkaTopic<KafkaTopic<Int32>>] = try reader.read()
      return Row(throttle, results(folders.flatMap(\.partitions), .logDirNotFound))
    case .electLeaders:
      if version >= 1 { _ = try reader.int8() }
      var topics: Topics = []
      for _ in 0..<(try reader.arrayLength() ?? 0) { topics.append(try reader.read()) }
      let (code, reason): (KafkaErrorCode, String) = (
        .electionNotNeeded, "one distlog server leads all partitions"
      )
      return Row(
        throttle, version >= 1 ? noError : KafkaErrorCode?.none,
        topics.map { topic in topic.map { Row($0, code, reason) } })
    case .describeTopicPartitions:
      let topics: [KafkaName] = try reader.read()
      // Id, whether internal, partitions, operations. A null cursor follows the topics.
      let results: [Row] = topics.map {
        Row(unsupported, $0.name, KafkaUUID.zero, false, empty, Int32.min)
      }
      return Row(throttle, results, Int8(-1))
    default: return nil
    }
  }

  private static func results(_ topics: Topics, _ code: KafkaErrorCode)
    -> [KafkaTopic<KafkaPartitionResult>]
  {
    topics.map { topic in topic.map { KafkaPartitionResult($0, code) } }
  }
}

private struct QuotaEntry: KafkaStruct {
  struct Change: KafkaStruct {
    mutating func fields(_ field: inout KafkaCoder) {
      var (key, value, removes): (String, Int64, Bool) = ("", 0, false)
      field(&key)
      field(&value)
      field(&removes)
    }
  }

  var entity: [KafkaSetting] = []
  var changes: [Change] = []

  mutating func fields(_ field: inout KafkaCoder) {
    field(&entity)
    field(&changes)
  }
}
