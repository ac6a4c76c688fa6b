import GroupCoordinator
import GroupOperations
import KafkaWire
import LogOperations
import LogState

/// What all requests about groups have in common.
extension KafkaCall {
  /// A larger response is encoded on another thread.
  private static var maxInlineBytes: Int { 64 << 10 }

  /// Old clients without a `group.id` commit under the empty one.
  private var takesEmptyGroup: Bool {
    [.offsetCommit, .offsetFetch, .describeGroups, .deleteGroups].contains(api)
  }

  /// Why this call cannot use a group here; nil if it can.
  func refusal(ofGroup id: String) -> KafkaErrorCode? {
    guard let name = KafkaGroupName.escaping(group: id), !id.isEmpty || takesEmptyGroup else {
      return .invalidGroupId
    }
    guard authorize("group", on: name) else { return .groupAuthorizationFailed }
    return loop.isLeading ? nil : .notCoordinator
  }

  /// The escaped name of a group that this call may use. Otherwise responds.
  func admit(group id: String, or failure: (KafkaErrorCode) -> Response) -> String? {
    guard let code = refusal(ofGroup: id) else { return KafkaGroupName.escaping(group: id) }
    respond(failure(code))
    return nil
  }

  /// Asks the coordinator, and responds.
  /// - Parameter unknown: the error if the outcome is unknown. Clients give up on a timeout of a member's request.
  func coordinate(
    _ action: KafkaGroupRequest.Action, in name: String, as claim: KafkaMemberClaim = .init(),
    unknown: KafkaErrorCode = .notCoordinator, or failure: @escaping (KafkaErrorCode) -> Response,
    then response: @escaping (KafkaGroupOutcome) -> Response
  ) {
    askCoordinator(action, in: name, as: claim, unknown: unknown, or: failure) { [self] outcome in
      guard case .failed(let refusal) = outcome else { return respond(response(outcome)) }
      respond(failure(KafkaErrorCode(ofGroup: refusal)))
    }
  }

  /// The same, but `done` responds to the coordinator's answer, also to a refusal.
  func askCoordinator(
    _ action: KafkaGroupRequest.Action, in name: String, as claim: KafkaMemberClaim,
    unknown: KafkaErrorCode = .notCoordinator, or failure: @escaping (KafkaErrorCode) -> Response,
    then done: @escaping (KafkaGroupOutcome) -> Void
  ) {
    guard
      connectionState(LostMembership.self, LostMembership.init).admits(
        action, in: name, as: claim, history: loop.history)
    else {
      return respond(failure(.unknownMemberId))
    }
    attempt { [groups = loop.core.kafkaGroups, requester] () throws(OperationError) in
      try await groups.run(action, in: name, as: claim, by: requester)
    } then: { [self] result in
      switch result {
      case .failure(let error):
        loop.core.limitReports.note(error, of: requester)
        respond(failure(KafkaErrorCode(ofGroup: error, unknown: unknown)))
      case .success(.failed(.staleConnection)):
        closeConnection(
          "its \(api.name) may be delayed: the leader has changed, or the member has used a newer connection"
        )
      case .success(let outcome): done(outcome)
      }
    }
  }

  /// Responds from a linearizable read of the groups.
  func readGroups(
    or failure: @escaping (KafkaErrorCode) -> Response,
    _ read: @escaping @Sendable (KafkaGroupView) async -> (response: Response, bytes: Int)
  ) {
    respondFromRead(or: failure) { [groups = loop.core.kafkaGroups] in
      guard let view = try? await groups.current() else { return nil }
      return await read(view)
    }
  }

  /// Responds if the memory budget has room for the response's bytes.
  /// - Parameter read: returns nil if it has reached no leader.
  func respondFromRead(
    or failure: @escaping (KafkaErrorCode) -> Response,
    _ read: @escaping @Sendable () async -> (response: Response, bytes: Int)?
  ) {
    run(read) { [self] result in
      guard let result else { return respond(failure(.notCoordinator)) }
      guard reserve(result.bytes) else { return respond(failure(.coordinatorLoadInProgress)) }
      if result.bytes > Self.maxInlineBytes { return respond(inBackground: { result.response }) }
      respond(result.response)
    }
  }
}

extension KafkaErrorCode {
  init(ofGroup refusal: KafkaGroupRefusal?) {
    self =
      switch refusal {
      case nil: .none
      case .unknownMember: .unknownMemberId
      case .fencedInstance: .fencedInstanceId
      case .otherGeneration: .illegalGeneration
      case .unreleasedInstance: .unreleasedInstanceId
      case .fencedEpoch: .fencedMemberEpoch
      case .staleEpoch: .staleMemberEpoch
      case .rebalancing: .rebalanceInProgress
      case .noCommonProtocol, .nativeGroup: .inconsistentGroupProtocol
      case .notFound: .groupIdNotFound
      case .notEmpty: .nonEmptyGroup
      case .tooMany: .groupMaxSizeReached
      case .noSuchLog: .unknownTopicOrPartition
      case .beyondEnd, .abandonedOffset: .offsetOutOfRange
      case .interrupted, .staleConnection: .coordinatorNotAvailable
      }
  }

  init(ofGroup error: OperationError, unknown: KafkaErrorCode) {
    self = error.isNotWritten ? KafkaErrorCode(error, of: .group) : unknown
    // Not all clients expect this code for a sync or a heartbeat.
    if self == .coordinatorLoadInProgress { self = .coordinatorNotAvailable }
  }
}

extension KafkaGroupOutcome {
  /// For each offset or member of the request.
  var codes: [KafkaErrorCode] {
    if case .each(let refusals) = self { refusals.map { KafkaErrorCode(ofGroup: $0) } } else { [] }
  }
}
