import ClusterProtocol
import Expressions
import GroupCoordinator
import GroupOperations
import ReplicaAccess
import KafkaWire
import LogAPI
import Replication
import LogOperations
import LogState

/// One ConsumerGroupHeartbeat (KIP-848). It resolves topic ids and the member's regular expression on other threads, and
/// then asks the coordinator.
struct ConsumerHeartbeat {
  typealias Request = KafkaConsumerGroupHeartbeatRequest
  typealias Response = KafkaConsumerGroupHeartbeatResponse

  private let call: KafkaCall<Response>
  private let group: String
  private let claim: KafkaMemberClaim

  static func answer(_ request: Request, _ call: KafkaCall<Response>) {
    if let refusal = refusal(of: request, version: call.version) { return call.respond(refusal) }
    guard let name = call.admit(group: request.groupId, or: { Response($0) }) else { return }
    let id: String = request.memberId.isEmpty ? MemberText.randomID() : request.memberId
    let heartbeat = ConsumerHeartbeat(
      call: call, group: name,
      claim: MemberText.claim(id, instance: request.instanceId, generation: request.memberEpoch))
    guard request.memberEpoch >= 0 else { return heartbeat.coordinate(KafkaHeartbeat()) }
    call.map(request.subscribedTopicNames ?? []) { topic -> String? in
      let isAllowed: Bool =
        !LogName.isValid(topic) || mayDescribe(topic, call.permits)
        || call.authorize("consume", on: topic)
      return isAllowed ? nil : topic
    } then: { denials in
      if let topic = denials.lazy.compactMap({ $0 }).first {
        return call.respond(
          Response(.topicAuthorizationFailed, call.denial(of: "consume", on: topic)))
      }
      guard request.memberEpoch > 0 || MemberRequests.mayChangeMembers(call) else {
        return call.respond(
          Response(.groupAuthorizationFailed, "a member needs the action \"consume\" on some topic")
        )
      }
      heartbeat.resolve(request)
    }
  }

  /// As in Metadata.
  static func mayDescribe(_ topic: String, _ permits: (String, String?) -> Bool) -> Bool {
    ["consume", "describe", "produce"].contains { permits($0, topic) }
  }

  /// Nil if the request is valid.
  static func refusal(of request: Request, version: Int16) -> Response? {
    let joins: Bool = request.memberEpoch == KafkaHeartbeat.joinEpoch
    let sizes: ClosedRange<Int> = 1...MemberText.maxNameBytes
    let rules: [(holds: Bool, text: String)] = [
      (!request.groupId.isEmpty, "the group id is empty"),
      (!request.memberId.isEmpty || joins && version == 0, "the member id is empty"),
      (
        MemberText.isProtocol(request.memberId),
        "a member id has up to \(sizes.upperBound) characters of ASCII"
      ),
      (
        sizes.contains(request.instanceId?.utf8.count ?? 1),
        "an instance id has 1 to \(sizes.upperBound) bytes"
      ),
      (
        request.rackId?.utf8.count ?? 0 <= sizes.upperBound,
        "a rack has up to \(sizes.upperBound) bytes"
      ),
      (request.memberEpoch >= KafkaHeartbeat.restartEpoch, "the member epoch is below -2"),
      (
        request.memberEpoch != KafkaHeartbeat.restartEpoch || request.instanceId != nil,
        "the epoch -2 needs an instance id"
      ),
      (!joins || request.rebalanceTimeoutMs >= 0, "a join needs a rebalance timeout"),
      (
        !joins || request.topicPartitions?.isEmpty == true,
        "a join needs an empty list of partitions"
      ),
      (
        !joins || request.subscribedTopicNames != nil || request.subscribedTopicRegex != nil,
        "a join needs topics or a regular expression"
      ),
    ]
    if let broken = rules.first(where: { !$0.holds }) {
      return Response(.invalidRequest, broken.text)
    }
    let known: [String] = KafkaAssignor.allCases.map(\.rawValue)
    guard let assignor = request.serverAssignor,
      !known.contains(where: { $0.utf8.elementsEqual(assignor.utf8) })
    else { return nil }
    return Response(
      .unsupportedAssignor,
      "the assignor \"\(assignor)\" is not one of \(known.joined(separator: ", "))")
  }

  private func resolve(_ request: Request) {
    let isLight: Bool = request.subscribedTopicNames == nil && request.topicPartitions == nil
    call.run(isLight: isLight) { [core = call.loop.core] () -> (KafkaHeartbeat, KafkaGroupView)? in
      guard let view = try? await core.kafkaGroups.known() else { return nil }
      var beat = KafkaHeartbeat()
      (beat.rebalanceMs, beat.rack) = (UInt32(exactly: request.rebalanceTimeoutMs), request.rackId)
      (beat.pattern, beat.assignor) = (request.subscribedTopicRegex, request.serverAssignor)
      beat.topics = request.subscribedTopicNames.map { Set($0.filter(LogName.isValid)).sorted() }
      beat.owned = request.topicPartitions.map { core.partitions($0, in: view.logs) }
      return (beat, view)
    } then: { found in
      guard let (beat, view) = found else { return call.respond(Response(.notCoordinator)) }
      let stored: KafkaConsumerState? = try? view.groups[group]?.consumer(claim, of: call.subject)
        .consumer
      guard let pattern = beat.pattern ?? stored?.pattern, !pattern.isEmpty else {
        return coordinate(beat)
      }
      let known: [String]? = view.groups[group]?.matches.topics(of: pattern, for: call.subject)
      match(pattern, in: view.logs, known: beat.pattern == nil ? known : nil, for: beat)
    }
  }

  /// Each heartbeat asks the rules again, so a member loses a topic with its right to it.
  /// - Parameter known: the matches that the coordinator has.
  private func match(
    _ pattern: String, in logs: LogTable, known: [String]?, for beat: KafkaHeartbeat
  ) {
    let kept: KeptMatches = call.connectionState(KeptMatches.self, KeptMatches.init)
    call.inBackground {
      [old = kept[pattern], permits = call.callerPermits] () -> Result<
        (TopicMatches, KafkaHeartbeat), RegularExpression.Failure
      > in
      var (matches, beat): (TopicMatches, KafkaHeartbeat) = (old, beat)
      do throws(RegularExpression.Failure) {
        let topics: [String] = try matches.update(logs).filter { permits("consume", $0) }.sorted()
        if topics != known { beat.matched = topics }
        return .success((matches, beat))
      } catch {
        return .failure(error)
      }
    } then: { result in
      switch result {
      case .failure(let failure):
        call.respond(Response(.invalidRegularExpression, failure.description))
      case .success(let (matches, beat)):
        kept.keep(matches, in: call.connectionMemory)
        coordinate(beat)
      }
    }
  }

  private func coordinate(_ resolved: KafkaHeartbeat) {
    var beat: KafkaHeartbeat = resolved
    (beat.newMember.client, beat.newMember.host) = (
      MemberText.client(call.clientId), call.clientHost
    )
    (beat.newMember.sessionMs, beat.connection) = (
      call.loop.configuration.sessionMs, call.connectionStamp
    )
    call.askCoordinator(.consumerHeartbeat(beat), in: group, as: claim, or: { Response($0) }) {
      outcome in
      switch outcome {
      case .failed(let refusal): call.respond(response(to: refusal))
      case .share(let share): respond(share)
      default:
        call.respond(Response { ($0.memberId, $0.memberEpoch) = (claim.id, claim.generation) })
      }
    }
  }

  private func respond(_ share: KafkaShare) {
    let head = Response {
      ($0.memberId, $0.memberEpoch, $0.heartbeatIntervalMs) = (
        claim.id, share.epoch, Int32(share.intervalMs)
      )
    }
    guard let partitions = share.partitions else { return call.respond(head) }
    call.respond(after: { [core = call.loop.core] in
      let logs: LogTable = core.runner.logs.named
      let topics: [KafkaTopicPartitions] = logs.topics(of: partitions).map { topic in
        .init {
          ($0.topicId, $0.partitions) = (core.id(ofTopic: topic.name, in: logs), topic.partitions)
        }
      }
      var response: Response = head
      response.assignment = .init { $0.topicPartitions = topics }
      return response
    })
  }

  /// Clients give up on GROUP_ID_NOT_FOUND, so only a group that they can never join gets it.
  private func response(to refusal: KafkaGroupRefusal) -> Response {
    switch refusal {
    case .nativeGroup: Response(.groupIdNotFound, "a group of distlog's own clients has this name")
    case .noCommonProtocol:
      Response(
        .groupIdNotFound,
        "the group has classic members that are no consumers, or need their own assignor: stop them first"
      )
    case .tooMany(let limit): Response(.groupMaxSizeReached, "the limit is \(limit)")
    case .unreleasedInstance:
      Response(
        .unreleasedInstanceId,
        "another member has this instance id until it leaves, or its session ends")
    default: Response(KafkaErrorCode(ofGroup: refusal))
    }
  }
}

extension KafkaConsumerGroupHeartbeatResponse {
  fileprivate init(_ code: KafkaErrorCode, _ message: String? = nil) {
    self.init()
    (errorCode, errorMessage) = (code, message)
  }
}
