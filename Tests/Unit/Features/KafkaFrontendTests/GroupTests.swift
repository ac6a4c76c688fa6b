import KafkaWire
import Testing

@Suite(.serialized, .timeLimit(.minutes(10))) struct GroupTests {
  private typealias Member = KafkaJoinGroupResponse

  private func join(_ id: String = "", to group: String = "billing") -> KafkaJoinGroupRequest {
    .init {
      ($0.groupId, $0.memberId, $0.protocolType) = (group, id, "consumer")
      ($0.sessionTimeoutMs, $0.protocols) = (3_600_000, [.init { $0.name = "range" }])
    }
  }

  private func sync(_ member: Member, _ shares: [String: [UInt8]] = [:]) -> KafkaSyncGroupRequest {
    .init {
      ($0.groupId, $0.memberId, $0.generationId) = ("billing", member.memberId, member.generationId)
      $0.assignments = shares.map { id, share in
        .init { ($0.memberId, $0.assignment) = (id, share) }
      }
    }
  }

  private func heartbeat(_ member: Member) -> KafkaHeartbeatRequest {
    .init {
      ($0.groupId, $0.memberId, $0.generationId) = ("billing", member.memberId, member.generationId)
    }
  }

  private func commit(
    _ offset: Int64, in topics: [String] = ["orders"], as member: Member = .init()
  ) -> KafkaOffsetCommitRequest {
    .init {
      ($0.groupId, $0.memberId) = ("billing", member.memberId)
      $0.generationIdOrMemberEpoch = member.generationId
      $0.topics = topics.map {
        .init(name: $0, partitions: [.init { $0.committedOffset = offset }])
      }
    }
  }

  private func codes(_ response: KafkaOffsetCommitResponse) -> [KafkaErrorCode] {
    response.topics.flatMap(\.partitions).map(\.errorCode)
  }

  private func offsets(_ client: TestConnection) async throws -> [Int64] {
    try await client.ask(KafkaOffsetFetchRequest { $0.groupId = "billing" }).topics.flatMap(
      \.partitions
    ).map(\.committedOffset)
  }

  /// Becomes the only member of a stable group.
  private func enter(_ client: TestConnection) async throws -> Member {
    let offer: Member = try await client.ask(join())
    try #require(offer.errorCode == .memberIdRequired)
    let member: Member = try await client.ask(join(offer.memberId))
    try #require(try await client.ask(sync(member)).errorCode == KafkaErrorCode.none)
    return member
  }

  @Test func `a second member starts a rebalance, and gets what the leader assigns`() async throws {
    try await TestBroker.run { broker, client async throws in
      let (old, other) = (try await enter(client), try await broker.connect())
      let joined = other.send(join(try await other.ask(join()).memberId))
      var code: KafkaErrorCode = .none
      while code == .none { code = try await client.ask(heartbeat(old)).errorCode }
      #expect(code == .rebalanceInProgress)
      let (leader, second) = (try await client.ask(join(old.memberId)), try await joined())
      #expect(leader.members.map(\.memberId) == [old.memberId, second.memberId])
      #expect(second.members.isEmpty && second.generationId == old.generationId + 1)
      let synced = other.send(sync(second))
      let shares: [String: [UInt8]] = [leader.memberId: [1], second.memberId: [2]]
      #expect(try await client.ask(sync(leader, shares)).assignment == [1])
      #expect(try await synced().assignment == [2])
      #expect(try await client.ask(heartbeat(old)).errorCode == .illegalGeneration)
    }
  }

  @Test func `a refused join names its cause`() async throws {
    try await TestBroker.run { _, client async throws in
      let member: Member = try await enter(client)
      var (hurried, foreign) = (join(), join())
      hurried.sessionTimeoutMs = 1
      (foreign.protocolType, foreign.groupInstanceId) = ("connect", "worker")
      let cases: [(KafkaJoinGroupRequest, KafkaErrorCode)] = [
        (join(to: "secret"), .groupAuthorizationFailed), (join(to: ""), .invalidGroupId),
        (hurried, .invalidSessionTimeout), (foreign, .inconsistentGroupProtocol),
      ]
      for (request, code) in cases { #expect(try await client.ask(request).errorCode == code) }
      #expect(try await client.ask(heartbeat(member)).errorCode == KafkaErrorCode.none)
    }
  }

  @Test func `only a member of the current generation commits`() async throws {
    try await TestBroker.run { _, client async throws in
      var member: Member = try await enter(client)
      #expect(codes(try await client.ask(commit(1, as: member))) == [.none])
      member.generationId += 1
      #expect(codes(try await client.ask(commit(2, as: member))) == [.illegalGeneration])
      #expect(codes(try await client.ask(commit(3))) == [.unknownMemberId])
      #expect(try await offsets(client) == [1])
    }
  }

  @Test func `a member of a lost group must join again, whatever its id looks like`() async throws {
    try await TestBroker.run { _, client async throws in
      let member = Member { ($0.memberId, $0.generationId) = ("base64-7", 3) }
      #expect(codes(try await client.ask(commit(1, as: member), version: 9)) == [.unknownMemberId])
      #expect(
        codes(try await client.ask(commit(1, as: member), version: 8)) == [.illegalGeneration])
    }
  }

  @Test func `a member learns its group's new heartbeat interval`() async throws {
    try await TestBroker.run { _, client async throws in
      var beat = KafkaConsumerGroupHeartbeatRequest {
        ($0.groupId, $0.memberId, $0.rebalanceTimeoutMs) = ("billing", "m", 3_600_000)
        ($0.subscribedTopicNames, $0.topicPartitions) = (["orders"], [])
      }
      let edits: [(name: String, value: String, interval: Int32)] = [
        ("session.timeout", "3600000", 5_000), ("heartbeat.interval", "50000", 50_000),
      ]
      for (name, value, interval) in edits {
        let resource = KafkaIncrementalAlterConfigsRequest.Resource {
          ($0.resourceType, $0.resourceName) = (32, "billing")
          $0.configs = [.init { ($0.name, $0.value) = ("consumer.\(name).ms", value) }]
        }
        _ = try await client.ask(KafkaIncrementalAlterConfigsRequest { $0.resources = [resource] })
        let answer = try await client.ask(beat)
        #expect(answer.heartbeatIntervalMs == interval)
        beat.memberEpoch = answer.memberEpoch
      }
    }
  }

  @Test func `each offset of a commit has its own outcome`() async throws {
    try await TestBroker.run { _, client async throws in
      let response = try await client.ask(commit(4, in: ["secret", "missing", "orders"]))
      #expect(codes(response) == [.topicAuthorizationFailed, .unknownTopicOrPartition, .none])
      #expect(try await offsets(client) == [4])
    }
  }

  @Test func `a commit and a leave outlast their connection`() async throws {
    try await TestBroker.run { broker, client async throws in
      let hasty = try await broker.connect()
      let member: Member = try await enter(hasty)
      hasty.send(commit(7, as: member))
      let leave = KafkaLeaveGroupRequest {
        ($0.groupId, $0.members) = ("billing", [.init { $0.memberId = member.memberId }])
      }
      hasty.send(leave, isLast: true)
      try await hasty.awaitClose()
      #expect(try await offsets(client) == [7])
      #expect(try await client.ask(heartbeat(member)).errorCode == .unknownMemberId)
    }
  }

  @Test func `a group is deleted with its offsets, unless it has members`() async throws {
    try await TestBroker.run { _, client async throws in
      let delete = KafkaDeleteGroupsRequest { $0.groupsNames = ["billing"] }
      _ = try await client.ask(commit(1))
      #expect(try await client.ask(delete).results.map(\.errorCode) == [.none])
      #expect(try await offsets(client) == [])
      _ = try await enter(client)
      #expect(try await client.ask(delete).results.map(\.errorCode) == [.nonEmptyGroup])
    }
  }
}
