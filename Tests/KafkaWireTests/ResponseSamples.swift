import KafkaWire

/// The responses that vectors.py encodes.
let responseSamples: [String: any KafkaResponse] = [
  "ApiVersions": KafkaApiVersionsResponse(
    errorCode: .unknownTopicOrPartition,
    apiKeys: [.init(apiKey: 17, minVersion: 44, maxVersion: 123)], throttleTimeMs: 99),
  "Metadata": KafkaMetadataResponse(
    throttleTimeMs: 99, brokers: [.init(nodeId: 11, host: "é57", port: 48, rack: "é28")],
    clusterId: "é36", controllerId: 71,
    topics: [
      .init(
        errorCode: .unknownTopicOrPartition, name: "é10", isInternal: true,
        partitions: [
          .init(
            errorCode: .unknownTopicOrPartition, partitionIndex: 109, leaderId: 40, leaderEpoch: 51,
            replicaNodes: [65], isrNodes: [119], offlineReplicas: [33])
        ], topicAuthorizedOperations: 4)
    ], clusterAuthorizedOperations: 4),
  "SaslHandshake": KafkaSaslHandshakeResponse(
    errorCode: .unknownTopicOrPartition, mechanisms: ["é76"]),
  "SaslAuthenticate": KafkaSaslAuthenticateResponse(
    errorCode: .unknownTopicOrPartition, errorMessage: "é71", authBytes: [71], sessionLifetimeMs: 61
  ),
  "Produce": KafkaProduceResponse(
    responses: [
      .init(
        name: "é10",
        partitionResponses: [
          .init(
            index: 21, errorCode: .unknownTopicOrPartition, baseOffset: 21, logAppendTimeMs: 87,
            logStartOffset: 34, recordErrors: [.init(batchIndex: 50, batchIndexErrorMessage: "é4")],
            errorMessage: "é71")
        ])
    ], throttleTimeMs: 99),
  "Fetch": KafkaFetchResponse(
    throttleTimeMs: 99, errorCode: .unknownTopicOrPartition, sessionId: 83,
    responses: [
      .init(
        topic: "é39",
        partitions: [
          .init(
            partitionIndex: 109, errorCode: .unknownTopicOrPartition, highWatermark: 31,
            lastStableOffset: 15, logStartOffset: 34,
            abortedTransactions: [.init(producerId: 50, firstOffset: 4)], preferredReadReplica: 52,
            records: [10])
        ])
    ]),
  "ListOffsets": KafkaListOffsetsResponse(
    throttleTimeMs: 99,
    topics: [
      .init(
        name: "é10",
        partitions: [
          .init(
            partitionIndex: 109, errorCode: .unknownTopicOrPartition, oldStyleOffsets: [61],
            timestamp: 90, offset: 108, leaderEpoch: 51)
        ])
    ]),
  "OffsetForLeaderEpoch": KafkaOffsetForLeaderEpochResponse(
    throttleTimeMs: 99,
    topics: [
      .init(
        topic: "é39",
        partitions: [
          .init(errorCode: .unknownTopicOrPartition, partition: 96, leaderEpoch: 51, endOffset: 52)
        ])
    ]),
  "InitProducerId": KafkaInitProducerIdResponse(
    throttleTimeMs: 99, errorCode: .unknownTopicOrPartition, producerId: 50, producerEpoch: 26),
  "OffsetCommit": KafkaOffsetCommitResponse(
    throttleTimeMs: 99,
    topics: [
      .init(
        name: "é10", partitions: [.init(partitionIndex: 109, errorCode: .unknownTopicOrPartition)])
    ]),
  "OffsetFetch": KafkaOffsetFetchResponse(
    throttleTimeMs: 99,
    topics: [
      .init(
        name: "é10",
        partitions: [
          .init(
            partitionIndex: 109, committedOffset: 45, committedLeaderEpoch: 61, metadata: "é40",
            errorCode: .unknownTopicOrPartition)
        ])
    ], errorCode: .unknownTopicOrPartition),
  "OffsetDelete": KafkaOffsetDeleteResponse(
    errorCode: .unknownTopicOrPartition, throttleTimeMs: 99,
    topics: [
      .init(
        name: "é10", partitions: [.init(partitionIndex: 109, errorCode: .unknownTopicOrPartition)])
    ]),
  "FindCoordinator": KafkaFindCoordinatorResponse(
    throttleTimeMs: 99, errorCode: .unknownTopicOrPartition, errorMessage: "é71", nodeId: 11,
    host: "é57", port: 48),
  "JoinGroup": KafkaJoinGroupResponse(
    throttleTimeMs: 99, errorCode: .unknownTopicOrPartition, generationId: 48, protocolName: "é37",
    leader: "é115", memberId: "é122",
    members: [.init(memberId: "é122", groupInstanceId: "é72", metadata: [40])]),
  "Heartbeat": KafkaHeartbeatResponse(throttleTimeMs: 99, errorCode: .unknownTopicOrPartition),
  "LeaveGroup": KafkaLeaveGroupResponse(
    throttleTimeMs: 99, errorCode: .unknownTopicOrPartition,
    members: [.init(memberId: "é122", groupInstanceId: "é72", errorCode: .unknownTopicOrPartition)]),
  "SyncGroup": KafkaSyncGroupResponse(
    throttleTimeMs: 99, errorCode: .unknownTopicOrPartition, assignment: [38]),
  "DescribeGroups": KafkaDescribeGroupsResponse(
    throttleTimeMs: 99,
    groups: [
      .init(
        errorCode: .unknownTopicOrPartition, groupId: "é75", groupState: "é48", protocolType: "é26",
        protocolData: "é112",
        members: [
          .init(
            memberId: "é122", groupInstanceId: "é72", clientId: "é117", clientHost: "é123",
            memberMetadata: [74], memberAssignment: [55])
        ], authorizedOperations: 4)
    ]),
  "ListGroups": KafkaListGroupsResponse(
    throttleTimeMs: 99, errorCode: .unknownTopicOrPartition,
    groups: [.init(groupId: "é75", protocolType: "é26")]),
  "DeleteGroups": KafkaDeleteGroupsResponse(
    throttleTimeMs: 99, results: [.init(groupId: "é75", errorCode: .unknownTopicOrPartition)]),
  "CreateTopics": KafkaCreateTopicsResponse(
    throttleTimeMs: 99,
    topics: [.init(name: "é10", errorCode: .unknownTopicOrPartition, errorMessage: "é71")]),
  "DeleteTopics": KafkaDeleteTopicsResponse(
    throttleTimeMs: 99, responses: [.init(name: "é10", errorCode: .unknownTopicOrPartition)]),
  "DeleteRecords": KafkaDeleteRecordsResponse(
    throttleTimeMs: 99,
    topics: [
      .init(
        name: "é10",
        partitions: [
          .init(partitionIndex: 109, lowWatermark: 77, errorCode: .unknownTopicOrPartition)
        ])
    ]),
  "DescribeConfigs": KafkaDescribeConfigsResponse(
    throttleTimeMs: 99,
    results: [
      .init(
        errorCode: .unknownTopicOrPartition, errorMessage: "é71", resourceType: 63,
        resourceName: "é48",
        configs: [
          .init(
            name: "é10", value: "é112", readOnly: true, isDefault: false, configSource: 101,
            isSensitive: false, synonyms: [.init(name: "é10", value: "é112", source: 119)],
            configType: 101, documentation: "é95")
        ])
    ]),
  "AlterConfigs": KafkaAlterConfigsResponse(
    throttleTimeMs: 99,
    responses: [
      .init(
        errorCode: .unknownTopicOrPartition, errorMessage: "é71", resourceType: 63,
        resourceName: "é48")
    ]),
  "CreatePartitions": KafkaCreatePartitionsResponse(
    throttleTimeMs: 99,
    results: [.init(name: "é10", errorCode: .unknownTopicOrPartition, errorMessage: "é71")]),
  "IncrementalAlterConfigs": KafkaIncrementalAlterConfigsResponse(
    throttleTimeMs: 99,
    responses: [
      .init(
        errorCode: .unknownTopicOrPartition, errorMessage: "é71", resourceType: 63,
        resourceName: "é48")
    ]),
]
