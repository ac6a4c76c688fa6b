import ClusterProtocol
import GroupCoordinator
import KafkaWire
import LogAPI
import LogOperations
import LogState

/// JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
enum MemberRequests {
  static let sessionMs: ClosedRange<Int32> = 1_000...3_600_000
  private static let maxProtocols = 16

  static func join(_ request: KafkaJoinGroupRequest, _ call: KafkaCall<KafkaJoinGroupResponse>) {
    let claim = MemberText.claim(request.memberId, instance: request.groupInstanceId)
    let failure = { (code: KafkaErrorCode) in
      KafkaJoinGroupResponse { ($0.errorCode, $0.memberId) = (code, request.memberId) }
    }
    guard let name = call.admit(group: request.groupId, or: failure) else { return }
    guard
      mayChangeMembers(
        call, topic: request.protocols.first.flatMap { topics(of: $0.metadata)?.min() })
    else { return call.respond(failure(.groupAuthorizationFailed)) }
    guard sessionMs.contains(request.sessionTimeoutMs) else {
      return call.respond(failure(.invalidSessionTimeout))
    }
    guard request.protocols.count <= maxProtocols,
      claim.instance.utf8.count <= MemberText.maxNameBytes,
      ([request.protocolType] + request.protocols.map(\.name)).allSatisfy(MemberText.isProtocol)
    else { return call.respond(failure(.invalidRequest)) }
    var join = KafkaJoin(member(request, call), protocolType: request.protocolType)
    join.takesIDFirst = call.version >= 4
    join.connection = call.connectionStamp
    if request.protocolType == KafkaGroup.consumerType {
      join.mayResume = { old, new, assignment in
        topics(of: old) == topics(of: new) && (try? revokes(assignment, from: old)) != true
      }
    }
    call.onDrain = { [weak call] in call?.respond(failure(.notCoordinator)) }
    call.coordinate(.join(join), in: name, as: claim, or: failure) { outcome in
      if case .idRequired(let id) = outcome {
        return .init { ($0.errorCode, $0.memberId) = (.memberIdRequired, id) }
      }
      guard case .joined(let new) = outcome else { return failure(.unknownServerError) }
      var response: KafkaJoinGroupResponse = KafkaJoinGroupResponse {
        ($0.generationId, $0.leader, $0.memberId) = (new.number, new.leader, new.member)
        ($0.protocolType, $0.protocolName) = (request.protocolType, new.protocolName)
      }
      response.members = new.members.map { member in
        .init {
          ($0.memberId, $0.metadata) = (member.id, member.metadata(for: new.protocolName) ?? [])
          $0.groupInstanceId = member.instance.isEmpty ? nil : member.instance
        }
      }
      return response
    }
  }

  static func sync(_ request: KafkaSyncGroupRequest, _ call: KafkaCall<KafkaSyncGroupResponse>) {
    let failure = { (code: KafkaErrorCode) in KafkaSyncGroupResponse { $0.errorCode = code } }
    guard let name = call.admit(group: request.groupId, or: failure) else { return }
    guard request.assignments.count <= KafkaGroup.maxMembers else {
      return call.respond(failure(.invalidRequest))
    }
    let claim = MemberText.claim(
      request.memberId, instance: request.groupInstanceId, generation: request.generationId)
    let pairs = request.assignments.map { (MemberText.id($0.memberId), $0.assignment) }
    let assignments = Dictionary(pairs) { $1 }
    call.onDrain = { [weak call] in call?.respond(failure(.notCoordinator)) }
    call.coordinate(.sync(assignments), in: name, as: claim, or: failure) { outcome in
      guard case .assigned(let bytes) = outcome else { return failure(.unknownServerError) }
      // A member of the current generation has its protocol.
      return KafkaSyncGroupResponse {
        ($0.assignment, $0.protocolType, $0.protocolName) = (
          bytes, request.protocolType, request.protocolName
        )
      }
    }
  }

  static func heartbeat(_ request: KafkaHeartbeatRequest, _ call: KafkaCall<KafkaHeartbeatResponse>)
  {
    let response = { (code: KafkaErrorCode) in KafkaHeartbeatResponse { $0.errorCode = code } }
    guard let name = call.admit(group: request.groupId, or: response) else { return }
    var claim: KafkaMemberClaim = MemberText.claim(
      request.memberId, instance: request.groupInstanceId, generation: request.generationId)
    claim.connection = call.connectionStamp.number
    call.coordinate(.heartbeat, in: name, as: claim, or: response) { _ in response(.none) }
  }

  static func leave(_ request: KafkaLeaveGroupRequest, _ call: KafkaCall<KafkaLeaveGroupResponse>) {
    let failure = { (code: KafkaErrorCode) in KafkaLeaveGroupResponse { $0.errorCode = code } }
    guard let name = call.admit(group: request.groupId, or: failure) else { return }
    guard mayChangeMembers(call) else { return call.respond(failure(.groupAuthorizationFailed)) }
    guard request.members.count <= KafkaGroup.maxMembers else {
      return call.respond(failure(.invalidRequest))
    }
    let isSingle = call.version < 3
    let claims =
      isSingle
      ? [MemberText.claim(request.memberId)]
      : request.members.map { MemberText.claim($0.memberId, instance: $0.groupInstanceId) }
    call.coordinate(.leave(claims), in: name, or: failure) { outcome in
      if isSingle { return failure(outcome.codes[0]) }
      let members: [KafkaLeaveGroupResponse.Member] = zip(request.members, outcome.codes).map {
        member, code in
        .init {
          ($0.memberId, $0.groupInstanceId, $0.errorCode) = (
            member.memberId, member.groupInstanceId, code
          )
        }
      }
      return KafkaLeaveGroupResponse { $0.members = members }
    }
  }

  /// The valid topic names in a consumer's subscription; nil if it is malformed.
  static func topics(of subscription: [UInt8]) -> Set<String>? {
    (try? ConsumerSubscription(subscription)).map { Set($0.topics.filter(LogName.isValid)) }
  }

  /// Whether an assignment takes partitions from a cooperative consumer. They have no owner until it asks for a second
  /// rebalance (KIP-429), which a restarted process would not do.
  private static func revokes(_ assignment: [UInt8], from subscription: [UInt8])
    throws(KafkaWireError) -> Bool
  {
    let owned: [KafkaTopic<Int32>] = try ConsumerSubscription.owned(in: subscription)
    var kept: [[UInt8]: Set<Int32>] = [:]
    for topic in try ConsumerAssignment(assignment).topics {
      kept[Array(topic.name.utf8), default: []].formUnion(topic.partitions)
    }
    return owned.contains { !kept[Array($0.name.utf8), default: []].isSuperset(of: $0.partitions) }
  }

  /// The action `group` alone is for looking at groups.
  /// - Parameter topic: the one that a denial names.
  static func mayChangeMembers(
    _ call: AnyKafkaCall, topic: @autoclosure () -> String? = nil
  ) -> Bool {
    call.permits("cursor", on: nil) || call.permits("consume", on: nil)
      || call.authorize("consume", on: topic())
  }

  private static func member(
    _ request: KafkaJoinGroupRequest, _ call: KafkaCall<KafkaJoinGroupResponse>
  ) -> KafkaMemberState {
    var member = KafkaMemberState()
    member.client = MemberText.client(call.clientId)
    member.id = MemberText.newID(
      for: request.groupInstanceId ?? member.client, history: call.loop.history)
    member.host = call.clientHost
    member.sessionMs = UInt32(request.sessionTimeoutMs)
    // Version 0 has no rebalance timeout.
    member.rebalanceMs =
      request.rebalanceTimeoutMs > 0 ? UInt32(request.rebalanceTimeoutMs) : member.sessionMs
    member.protocols = request.protocols.map { given in
      var stored = KafkaMemberProtocol()
      (stored.name, stored.metadata) = (given.name, given.metadata)
      return stored
    }
    return member
  }
}
