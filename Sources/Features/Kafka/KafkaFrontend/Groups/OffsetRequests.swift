import ClusterProtocol
import GroupCoordinator
import GroupOperations
import KafkaWire
import LogAPI
import LogOperations
import LogState
import TransactionCoordinator

/// OffsetCommit, TxnOffsetCommit and OffsetDelete.
enum OffsetRequests {
  static func commit(
    _ request: KafkaOffsetCommitRequest, _ call: KafkaCall<KafkaOffsetCommitResponse>
  ) {
    var claim: KafkaMemberClaim = MemberText.claim(
      request.memberId, instance: request.groupInstanceId,
      generation: request.generationIdOrMemberEpoch)
    claim.isAdminClient = claim.generation < 0 && call.clientId.hasPrefix("adminclient-")
    // A restore may have lost the group. From version 9, Kafka answers GROUP_ID_NOT_FOUND, on which clients give up.
    let lost: KafkaErrorCode = call.version >= 9 ? .unknownMemberId : .illegalGeneration
    check(request.topics, of: request.groupId, call) { topics in
      KafkaOffsetCommitResponse { $0.topics = topics }
    } then: { offsets, group, response in
      let answer = { (codes: [KafkaErrorCode]) in
        response(codes.map { $0 == .groupIdNotFound ? lost : $0 })
      }
      call.coordinate(
        .commit(offsets), in: group, as: claim, unknown: .requestTimedOut,
        or: { answer(Array(repeating: $0, count: offsets.count)) }, then: { answer($0.codes) })
    }
  }

  static func commitInTransaction(
    _ request: KafkaTxnOffsetCommitRequest, _ call: KafkaCall<KafkaTxnPartitionsResponse>
  ) {
    let claim: KafkaMemberClaim = MemberText.claim(
      request.memberId, instance: request.groupInstanceId, generation: request.generationId)
    let asked: [KafkaTopic<KafkaOffsetCommitRequest.Partition>] = request.topics.map { topic in
      topic.map { $0.offset }
    }
    func failure(_ code: KafkaErrorCode) -> KafkaTxnPartitionsResponse {
      KafkaTxnPartitionsResponse { $0.topics = results(of: asked, all: code) }
    }
    guard let name = call.admit(transaction: request.transactionalId, or: failure) else { return }
    call.settleOffsets(of: name)
    check(asked, of: request.groupId, call) { topics in
      KafkaTxnPartitionsResponse { $0.topics = topics }
    } then: { offsets, group, response in
      call.transact(
        .commitOffsets(offsets, group: group, claim), for: name,
        as: ProducerClaim(request.producerId, request.producerEpoch)
      ) { code, outcome in
        guard case .each(let refusals)? = outcome else {
          return response(Array(repeating: code, count: offsets.count))
        }
        return response(refusals.map { KafkaErrorCode(ofGroup: $0) })
      }
    }
  }

  /// Checks the group and each offset of a commit.
  /// - Parameter store: gets the valid offsets, if any, and a function that makes the response from their errors.
  private static func check<Response>(
    _ asked: [KafkaTopic<KafkaOffsetCommitRequest.Partition>], of id: String,
    _ call: KafkaCall<Response>,
    _ response: @escaping ([KafkaTopic<KafkaPartitionResult>]) -> Response,
    then store:
      @escaping ([KafkaOffset], _ group: String, @escaping ([KafkaErrorCode]) -> Response) -> Void
  ) {
    guard call.admit(partitionCounts: asked.map(\.partitions.count)),
      let group = call.admit(group: id, or: { response(results(of: asked, all: $0)) })
    else { return }
    var checked: PartitionResults = PartitionResults()
    call.map(asked) {
      offsets(of: $0, &checked, call)
    } then: { topics in
      let (all, known): ([KafkaOffset], PartitionResults) = (Array(topics.joined()), checked)
      guard !all.isEmpty else { return call.respond(response(results(of: asked, known, []))) }
      store(all, group) { response(results(of: asked, known, $0)) }
    }
  }

  private static func results(
    of asked: [KafkaTopic<KafkaOffsetCommitRequest.Partition>], all code: KafkaErrorCode
  ) -> [KafkaTopic<KafkaPartitionResult>] {
    asked.map { topic in topic.map { KafkaPartitionResult($0.partitionIndex, code) } }
  }

  private static func results(
    of asked: [KafkaTopic<KafkaOffsetCommitRequest.Partition>], _ known: PartitionResults,
    _ codes: [KafkaErrorCode]
  ) -> [KafkaTopic<KafkaPartitionResult>] {
    // Clients know only this error for a commit beyond a limit.
    var merged: PartitionResults.Merged = known.merged(
      with: codes.map { $0 == .groupMaxSizeReached ? .invalidCommitOffsetSize : $0 })
    return asked.map { topic in topic.map { KafkaPartitionResult($0.partitionIndex, merged.next()) }
    }
  }

  /// Those about which the coordinator decides.
  private static func offsets(
    of topic: KafkaTopic<KafkaOffsetCommitRequest.Partition>, _ results: inout PartitionResults,
    _ call: AnyKafkaCall
  ) -> [KafkaOffset] {
    let denial: KafkaErrorCode? =
      !call.authorize("cursor", on: topic.name)
      ? .topicAuthorizationFailed : call.loop.core.isQueue(topic.name) ? .policyViolation : nil
    return topic.partitions.compactMap { partition in
      let metadata = partition.committedMetadata ?? ""
      let refusal =
        denial
        ?? (metadata.utf8.count > KafkaOffset.maxMetadataBytes ? .offsetMetadataTooLarge : nil)
      guard let log = results.add(topic.name, partition.partitionIndex, refusal) else { return nil }
      // Clients read a negative offset as none.
      return KafkaOffset(
        log, next: UInt64(exactly: partition.committedOffset), metadata: metadata,
        leaderEpoch: partition.committedLeaderEpoch)
    }
  }

  static func delete(
    _ request: KafkaOffsetDeleteRequest, _ call: KafkaCall<KafkaOffsetDeleteResponse>
  ) {
    let failure: @Sendable (KafkaErrorCode) -> KafkaOffsetDeleteResponse = { code in
      .init { $0.errorCode = code }
    }
    guard let name = call.admit(group: request.groupId, or: failure) else { return }
    call.map(request.topics) {
      call.authorize("cursor", on: $0.name)
    } then: {
      delete(request, allowed: $0, of: name, call, or: failure)
    }
  }

  /// - Parameter allowed: for each topic.
  private static func delete(
    _ request: KafkaOffsetDeleteRequest, allowed: [Bool], of name: String,
    _ call: KafkaCall<KafkaOffsetDeleteResponse>,
    or failure: @escaping @Sendable (KafkaErrorCode) -> KafkaOffsetDeleteResponse
  ) {
    call.readGroups(or: failure) {
      [groups = call.loop.core.kafkaGroups, caller = call.requester] view in
      guard let group = view.groups[name] else { return (failure(.groupIdNotFound), 0) }
      guard let subscribed = subscribedTopics(of: group) else {
        return (failure(.nonEmptyGroup), 0)
      }
      var (results, logs) = (PartitionResults(), [String]())
      for (topic, isAllowed) in zip(request.topics, allowed) {
        let isSubscribed = LogName.isValid(topic.name) && subscribed.contains(topic.name)
        let refusal: KafkaErrorCode? =
          !isAllowed
          ? .topicAuthorizationFailed
          : isSubscribed ? .groupSubscribedToTopic : nil
        logs += topic.partitions.compactMap { results.add(topic.name, $0.partitionIndex, refusal) }
      }
      var outcome = KafkaGroupOutcome.done
      do throws(OperationError) {
        let claim = KafkaMemberClaim(generation: group.generation)
        if !logs.isEmpty {
          outcome = try await groups.run(.deleteOffsets(logs), in: name, as: claim, by: caller)
        }
      } catch {
        return (failure(KafkaErrorCode(ofGroup: error, unknown: .requestTimedOut)), 0)
      }
      if case .failed(let refusal) = outcome {
        return (failure(KafkaErrorCode(ofGroup: refusal)), 0)
      }
      var merged = results.merged(with: outcome.codes)
      let topics: [KafkaTopic<KafkaPartitionResult>] = request.topics.map { topic in
        topic.map { KafkaPartitionResult($0.partitionIndex, merged.next()) }
      }
      return (.init { $0.topics = topics }, 0)
    }
  }

  /// Nil if the topics of some member are unknown.
  private static func subscribedTopics(of group: KafkaGroup) -> Set<String>? {
    var all: Set<String> = Set(group.subscribedTopics)
    for subscription in group.members.flatMap(\.protocols) {
      guard group.hasConsumers, let topics = MemberRequests.topics(of: subscription.metadata) else {
        return nil
      }
      all.formUnion(topics)
    }
    return all
  }
}

/// The errors of a request's partitions, in their order. Some are known before the coordinator is asked about the others.
private struct PartitionResults {
  private var known: [KafkaErrorCode?] = []

  /// Returns the partition's log if the coordinator decides.
  mutating func add(_ topic: String, _ index: Int32, _ refusal: KafkaErrorCode?) -> String? {
    let log = refusal == nil ? LogName.partition(index, of: topic) : nil
    known.append(log == nil ? refusal ?? .unknownTopicOrPartition : nil)
    return log
  }

  func merged(with others: [KafkaErrorCode]) -> Merged {
    Merged(known: known[...], others: others[...])
  }

  /// One partition's error after the other. Swift 6.3 miscompiles this as a closure: see scripts/check/closures.sh.
  struct Merged {
    var known: ArraySlice<KafkaErrorCode?>
    var others: ArraySlice<KafkaErrorCode>

    mutating func next() -> KafkaErrorCode {
      if case let code?? = known.popFirst() { return code }
      return others.popFirst() ?? .unknownServerError
    }
  }
}
