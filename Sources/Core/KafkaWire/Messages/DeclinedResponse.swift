/// The response to a request that has no meaning in distlog: an empty list, or an error with the reason. It does not depend on
/// the cluster or the caller. Requests are read only as far as the response repeats them.
package struct DeclinedResponse: KafkaResponse {
  private typealias Row = DeclinedResponse
  private typealias Topics = [KafkaTopic<Int32>]

  private static let throttle: Int32 = 0
  private static let empty: [Int32] = []
  private static let aboutRules: String = "distlog's access rules are in the file acl.policy"
  private static let aboutSCRAM: String = "distlog has no SCRAM: use certificates or access tokens"
  private static let aboutReplicas: String = "every distlog server stores every partition"
  private static let aboutCluster: String = "use `distlog-client cluster` for distlog's servers"
  private static let aboutGroups: String = "distlog supports only group.protocol=classic"
  private static let noTransactions: KafkaErrorCode = .transactionalIdAuthorizationFailed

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
    if let response = fixed(api, version) ?? aboutTokens(api, version) { return response }
    if let response = try aboutSecurity(api, &reader) { return response }
    if let response = try aboutPartitions(api, version, &reader) { return response }
    return try aboutTransactions(api, version, &reader)
  }

  private static func fixed(_ api: APIKey, _ version: Int16) -> Row? {
    let (fine, refused, unknown): (KafkaErrorCode, KafkaErrorCode, KafkaErrorCode) = (
      .none, .invalidRequest, .unsupportedVersion
    )
    let (zero, no): (Int32, Int8) = (0, -1)
    switch api {
    case .listPartitionReassignments, .describeClientQuotas:
      return Row(throttle, fine, "", empty)
    case .listTransactions: return Row(throttle, fine, empty, empty)
    case .listClientMetricsResources: return Row(throttle, fine, empty)
    case .writeTxnMarkers: return Row(empty)
    case .alterPartitionReassignments: return Row(throttle, refused, aboutReplicas, empty)
    case .updateFeatures: return Row(throttle, refused, aboutCluster, empty)
    case .unregisterBroker, .addRaftVoter, .removeRaftVoter:
      return Row(throttle, refused, aboutCluster)
    case .describeQuorum:
      return version < 2 ? Row(unknown, empty) : Row(unknown, aboutCluster, empty, empty)
    case .consumerGroupHeartbeat: return Row(throttle, unknown, aboutGroups, "", zero, zero, no)
    case .getTelemetrySubscriptions:
      return Row(throttle, unknown, KafkaUUID.zero, zero, empty, zero, zero, false, empty)
    case .pushTelemetry: return Row(throttle, unknown)
    case .addOffsetsToTxn, .endTxn: return Row(throttle, noTransactions)
    case .addPartitionsToTxn where version >= 4: return Row(throttle, noTransactions, empty)
    default: return nil
    }
  }

  private static func aboutTokens(_ api: APIKey, _ version: Int16) -> Row? {
    let (code, time): (KafkaErrorCode, Int64) = (.delegationTokenAuthDisabled, -1)
    let requester: String? = version >= 3 ? "" : nil
    switch api {
    case .createDelegationToken:
      return Row(code, "", "", requester, requester, time, time, time, "", empty, throttle)
    case .renewDelegationToken, .expireDelegationToken: return Row(code, time, throttle)
    case .describeDelegationToken: return Row(code, empty, throttle)
    default: return nil
    }
  }

  private static func aboutSecurity(_ api: APIKey, _ reader: inout KafkaReader)
    throws(KafkaWireError) -> Row?
  {
    switch api {
    case .createAcls, .deleteAcls:
      let matches: [Int32]? = api == .deleteAcls ? empty : nil
      let result: Row = Row(KafkaErrorCode.securityDisabled, aboutRules, matches)
      return Row(throttle, [Row](repeating: result, count: try reader.arrayLength() ?? 0))
    case .alterClientQuotas:
      let entries: [QuotaEntry] = try reader.read()
      let reason: String = "distlog has no quotas: its limits are in each server's configuration"
      return Row(throttle, entries.map { Row(KafkaErrorCode.invalidRequest, reason, $0.entity) })
    case .describeUserScramCredentials:
      var users: [Name] = []
      for _ in 0..<(try reader.arrayLength() ?? 0) { users.append(try reader.read()) }
      let results: [Row] = users.map {
        Row($0.name, KafkaErrorCode.resourceNotFound, aboutSCRAM, empty)
      }
      return Row(throttle, KafkaErrorCode.none, "", results)
    case .alterUserScramCredentials:
      let deletions: [ScramDeletion] = try reader.read()
      let additions: [ScramAddition] = try reader.read()

      var seen: Set<[UInt8]> = []
      let users: [String] = (deletions.map(\.name) + additions.map(\.user.name)).filter {
        seen.insert(Array($0.utf8)).inserted
      }
      return Row(
        throttle, users.map { Row($0, KafkaErrorCode.unsupportedSaslMechanism, aboutSCRAM) })
    default: return nil
    }
  }

  private static func aboutPartitions(_ api: APIKey, _ version: Int16, _ reader: inout KafkaReader)
    throws(KafkaWireError) -> Row?
  {
    let unknown: KafkaErrorCode = .unsupportedVersion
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
        throttle, version >= 1 ? KafkaErrorCode.none : KafkaErrorCode?.none,
        topics.map { topic in topic.map { Row($0, code, reason) } })
    case .describeProducers:
      let topics: Topics = try reader.read()
      let reason: String = "distlog does not list producers"
      return Row(throttle, topics.map { topic in topic.map { Row($0, unknown, reason, empty) } })
    case .describeTopicPartitions:
      let topics: [Name] = try reader.read()
      let results: [Row] = topics.map {
        Row(unknown, $0.name, KafkaUUID.zero, false, empty, Int32.min)
      }
      return Row(throttle, results, Int8(-1))
    case .consumerGroupDescribe:
      let (groups, epoch): ([String], Int32) = (try reader.read(), -1)
      return Row(
        throttle,
        groups.map { Row(unknown, aboutGroups, $0, "", epoch, epoch, "", empty, Int32.min) })
    default: return nil
    }
  }

  private static func aboutTransactions(
    _ api: APIKey, _ version: Int16, _ reader: inout KafkaReader
  ) throws(KafkaWireError) -> Row? {
    switch api {
    case .describeTransactions:
      let (ids, code): ([String], KafkaErrorCode) = (try reader.read(), .transactionalIdNotFound)
      return Row(
        throttle, ids.map { Row(code, $0, "", Int32(0), Int64(-1), Int64(-1), Int16(-1), empty) })
    case .addPartitionsToTxn:
      _ = try (reader.nullableString(), reader.int64(), reader.int16())
      return Row(throttle, results(try reader.read(), noTransactions))
    case .txnOffsetCommit:
      _ = try (reader.nullableString(), reader.nullableString(), reader.int64(), reader.int16())
      if version >= 3 { _ = try (reader.int32(), reader.nullableString(), reader.nullableString()) }
      let topics: [KafkaTopic<Offset>] = try reader.read(version: version)
      return Row(throttle, results(topics.map { $0.map(\.partition) }, noTransactions))
    default: return nil
    }
  }

  private static func results(_ topics: Topics, _ code: KafkaErrorCode)
    -> [KafkaTopic<KafkaPartitionResult>]
  {
    topics.map { topic in topic.map { KafkaPartitionResult($0, code) } }
  }
}

private struct Name: KafkaStruct {
  var name: String = ""

  mutating func fields(_ field: inout KafkaCoder) { field(&name) }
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

private struct ScramDeletion: KafkaStruct {
  var name: String = ""
  var mechanism: Int8 = 0

  mutating func fields(_ field: inout KafkaCoder) {
    field(&name)
    field(&mechanism)
  }
}

private struct ScramAddition: KafkaStruct {
  var user: ScramDeletion = ScramDeletion()

  mutating func fields(_ field: inout KafkaCoder) {
    var (iterations, secret): (Int32, ArraySlice<UInt8>?) = (0, nil)
    user.fields(&field)
    field(&iterations)
    // The salt, then the password.
    field(&secret)
    field(&secret)
  }
}

private struct Offset: KafkaStruct {
  var partition: Int32 = 0

  mutating func fields(_ field: inout KafkaCoder) {
    var (offset, leaderEpoch, metadata): (Int64, Int32, String?) = (0, 0, nil)
    field(&partition)
    field(&offset)
    field(&leaderEpoch, 2...)
    field(&metadata)
  }
}
