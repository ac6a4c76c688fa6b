package import KafkaWire

/// Decodes the input as a request of Kafka's protocol, and as a consumer's metadata.
package enum KafkaRequestFuzz {
  package static let types: [any KafkaRequest.Type] = [
    KafkaApiVersionsRequest.self, KafkaMetadataRequest.self, KafkaSaslHandshakeRequest.self,
    KafkaSaslAuthenticateRequest.self, KafkaProduceRequest.self, KafkaFetchRequest.self,
    KafkaListOffsetsRequest.self, KafkaInitProducerIdRequest.self, KafkaOffsetCommitRequest.self,
    KafkaOffsetFetchRequest.self, KafkaOffsetDeleteRequest.self, KafkaFindCoordinatorRequest.self,
    KafkaJoinGroupRequest.self, KafkaHeartbeatRequest.self, KafkaLeaveGroupRequest.self,
    KafkaSyncGroupRequest.self, KafkaDescribeGroupsRequest.self, KafkaListGroupsRequest.self,
    KafkaConsumerGroupHeartbeatRequest.self, KafkaConsumerGroupDescribeRequest.self,
    KafkaDeleteGroupsRequest.self, KafkaCreateTopicsRequest.self, KafkaDeleteTopicsRequest.self,
    KafkaDeleteRecordsRequest.self, KafkaDescribeConfigsRequest.self, KafkaAlterConfigsRequest.self,
    KafkaCreatePartitionsRequest.self, KafkaIncrementalAlterConfigsRequest.self,
    KafkaOffsetForLeaderEpochRequest.self, KafkaDescribeClusterRequest.self,
    KafkaDescribeLogDirsRequest.self, KafkaDescribeAclsRequest.self,
    KafkaAddPartitionsToTxnRequest.self, KafkaAddOffsetsToTxnRequest.self, KafkaEndTxnRequest.self,
    KafkaTxnOffsetCommitRequest.self, KafkaWriteTxnMarkersRequest.self,
    KafkaListTransactionsRequest.self, KafkaDescribeTransactionsRequest.self,
    KafkaDescribeProducersRequest.self, KafkaCreateAclsRequest.self, KafkaDeleteAclsRequest.self,
    KafkaDescribeUserScramCredentialsRequest.self, KafkaAlterUserScramCredentialsRequest.self,
    KafkaDescribeQuorumRequest.self, KafkaListConfigResourcesRequest.self,
  ]

  /// Zeros are a valid body: all strings and arrays are empty.
  static let seeds: [[UInt8]] =
    APIKey.allCases.flatMap { api -> [[UInt8]] in
      let (key, newest): (UInt8, UInt8) = (UInt8(api.rawValue), UInt8(api.versions.upperBound))
      return [
        [0, key] + [UInt8](repeating: 0, count: 48),
        [0, key, 0, newest] + [UInt8](repeating: 0, count: 7) + [2, 2, 0x74]
          + [UInt8](repeating: 1, count: 48),
      ]
    } + [flexibleSeed]

  /// Metadata 9 for the topic "t", which has a tagged field.
  private static let flexibleSeed: [UInt8] =
    [0, 3, 0, 9, 0, 0, 0, 7, 0, 0, 0] + [2, 2, 0x74, 1, 5, 1, 0xff, 0, 0, 0, 0]

  /// A request with its header; for one that is declined, the response. Nil for an unsupported request or version.
  package static func decode(_ reader: inout KafkaReader) throws(KafkaWireError) -> (
    header: RequestHeader, body: any KafkaStruct
  )? {
    let header = try RequestHeader(from: &reader)
    guard header.isSupported, let api = header.api else { return nil }
    for type in types where type.api == api {
      return (header, try reader.read(type, version: header.apiVersion))
    }
    guard let response = try DeclinedResponse.to(api, version: header.apiVersion, &reader) else {
      preconditionFailure("\(api.name) is neither listed nor declined")
    }
    return (header, response)
  }

  static func run(_ input: FuzzInput) throws(FuzzFinding) {
    let bytes = Array(input.rest)
    _ = try? ConsumerSubscription(bytes)
    let owned: [[Int32]]? = try? ConsumerSubscription.owned(in: bytes).map(\.partitions)
    if let restated = try? ConsumerSubscription.replacingGeneration(in: bytes, with: 7) {
      try require(
        (try? ConsumerSubscription.owned(in: restated).map(\.partitions)) == owned,
        "another generation changes a member's partitions")
    }
    if let again = try? ConsumerAssignment(bytes).bytes {
      try require(
        (try? ConsumerAssignment(again).bytes) == again, "an assignment changes when it is encoded")
    }
    var reader = KafkaReader(bytes)
    guard let first = encoded(try? decode(&reader)) else { return }
    let used = bytes.dropLast(reader.remaining)
    // A declined request is not read to its end. An element of a flexible version may have one byte.
    let isServed: Bool = types.contains { $0.api.rawValue == Int16(bytes[1]) }
    let size: Int = isServed ? used.count : bytes.count
    try require(reader.elementCount <= size, "\(reader.elementCount) elements in \(size) bytes")
    guard isServed else { return }
    reader = KafkaReader(([0xff] + used).dropFirst())
    try require(first == encoded(try? decode(&reader)), "bytes around a request change it")
    reader = KafkaReader(used.dropLast())
    try require((try? decode(&reader)) == nil, "a truncated request is accepted")
  }

  private static func encoded(_ message: (header: RequestHeader, body: any KafkaStruct)?)
    -> [[UInt8]]?
  {
    guard let (header, body) = message, let api = header.api else { return nil }
    return body.frame(api, correlationId: 0, version: header.apiVersion)
  }
}
