import ClusterProtocol
import GroupAccess
import LogAPI
package import LogGroup
import LogState

/// The operations on groups of Kafka clients. Names are escaped by `KafkaGroupName`. Any thread.
package struct KafkaGroupOperations: Sendable {
  /// Subscriptions and assignments come in bursts, so only this fraction of them counts for the caller's rate.
  private static let rebalanceDiscount = 8

  let core: LogServiceCore

  /// Runs a request if this server leads. A join or a sync returns when the other members are ready.
  package func run(
    _ action: KafkaGroupRequest.Action, in name: String, as claim: KafkaMemberClaim = .init(),
    by caller: Requester
  ) async throws(OperationError) -> KafkaGroupOutcome {
    let topics = Set(logs(of: action).map(LogName.topic(of:)))
    let rights = try caller.require(topics.sorted().map { ("cursor", $0) }, in: name)
    let bytes = Self.limitedBytes(of: action, in: name)
    if let bytes { try await limit(bytes, of: caller) }
    let request = KafkaGroupRequest(name, subject: caller.subject, as: claim, action)
    // Without rights to check, it does not wait behind queued commands while its session runs out.
    let isUrgent = await isValidHeartbeat(request)
    let outcome = await core.runner.request(.kafkaGroup(request), by: isUrgent ? nil : rights)
    guard case .kafkaGroup(let result) = outcome else {
      throw OperationError(core.runner.failure(of: outcome) ?? .noLeader)
    }
    switch result {
    // The rules may have changed during the wait.
    case .joined, .assigned: try rights.check()
    // A heartbeat costs an entry only if it is refused.
    case .failed(let refusal) where bytes == nil && refusal != .rebalancing:
      try await limit(0, of: caller)
    default: break
    }
    return result
  }

  /// Has all changes that were acknowledged before the call. The caller checks the access rules.
  package func current() async throws(OperationError) -> KafkaGroupView {
    guard await core.runner.linearizableEnd() != nil else { throw .noLeaderToAsk }
    return try await known()
  }

  /// As far as this server knows them.
  func known() async throws(OperationError) -> KafkaGroupView {
    guard let (groups, cursors) = await core.runner.kafkaGroups() else { throw .stopping }
    return KafkaGroupView(groups: groups, cursors: cursors, core: core)
  }

  /// Deletes an empty group with its offsets. Returns why it has not.
  package func delete(
    _ name: String, seenIn view: KafkaGroupView, by caller: Requester
  ) async throws(OperationError) -> KafkaGroupRefusal? {
    try caller.require([], in: name)
    guard view.groups[name] != nil else { return .notFound }
    let logs = Set(view.cursors.logs(ofGroup: name))
    guard case .failed(let refusal) = try await run(.delete(logs: logs), in: name, by: caller)
    else { return nil }
    return refusal
  }

  /// The same for distlog's own clients. Returns whether there was such a group.
  func deleteIfPresent(_ name: String, by caller: Requester) async throws(OperationError) -> Bool {
    switch try await delete(name, seenIn: known(), by: caller) {
    case nil: return true
    case .notFound: return false
    case .notEmpty:
      throw OperationError(
        .failedPrecondition,
        "the group \"\(name)\" has Kafka clients as members, which would create it again: stop them first",
        reason: "GROUP_NOT_EMPTY")
    default: throw .notReady
    }
  }

  private func isValidHeartbeat(_ request: KafkaGroupRequest) async -> Bool {
    guard case .heartbeat = request.action,
      let group = await core.runner.kafkaGroups()?.groups[request.name]
    else { return false }
    return (try? group.currentMember(request.claim, of: request.subject)) != nil
  }

  /// The logs whose cursors an action changes.
  private func logs(of action: KafkaGroupRequest.Action) -> [String] {
    switch action {
    case .commit(let offsets): offsets.map(\.log)
    case .deleteOffsets(let logs): logs
    case .delete(let ids): ids.compactMap { core.log(id: $0)?.name }
    case .join, .sync, .heartbeat, .leave: []
    }
  }

  private static func limitedBytes(of action: KafkaGroupRequest.Action, in name: String) -> Int? {
    let each = 16 + name.utf8.count
    return switch action {
    case .heartbeat: nil
    case .commit(let offsets): offsets.reduce(0) { $0 + each + $1.metadata.utf8.count }
    case .join(let join): each + join.member.bytes / rebalanceDiscount
    case .sync(let assignments):
      each + assignments.values.reduce(0) { $0 + $1.count } / rebalanceDiscount
    case .leave, .delete, .deleteOffsets: each
    }
  }

  private func limit(_ bytes: Int, of caller: Requester) async throws(OperationError) {
    await core.groupRate.wait(caller.subject)
    guard !Task.isCancelled else { throw .deadlineExceeded }
    core.groupRate.count(caller.subject, textBytes: bytes, entry: nil)
  }
}

extension LogServiceCore {
  package var kafkaGroups: KafkaGroupOperations { KafkaGroupOperations(core: self) }
}
