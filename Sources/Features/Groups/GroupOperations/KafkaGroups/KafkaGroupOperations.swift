import ClusterProtocol
package import GroupCoordinator
package import LogOperations
import ReplicaAccess
import KafkaWire
import LogAPI
import Replication
import LogState

/// The operations on groups of Kafka clients. Names are escaped by `KafkaGroupName`. Any thread.
package struct KafkaGroupOperations: Sendable {
  /// Subscriptions and assignments come in bursts, so only this fraction of them counts for the caller's rate.
  private static let rebalanceDiscount = 8
  /// In a commit of more offsets, the unchanged ones count for little: idle consumers repeat those of all their partitions.
  private static let fewOffsets: Int = 16

  let core: LogServiceCore

  /// Runs a request if this server leads. A join or a sync returns when the other members are ready.
  package func run(
    _ action: KafkaGroupRequest.Action, in name: String, as claim: KafkaMemberClaim = .init(),
    by caller: Requester
  ) async throws(OperationError) -> KafkaGroupOutcome {
    if case .join(var join) = action {
      join.topics = topics(of: join, by: caller)
      return try await request(.join(join), in: name, as: claim, by: caller)
    }
    if case .consumerHeartbeat(var beat) = action {
      beat.heldTopics = held((beat.topics ?? []) + (beat.matched ?? []), by: caller)
      return try await request(.consumerHeartbeat(beat), in: name, as: claim, by: caller)
    }
    var changes: [AdministrativeChange] = action.changes(of: name)
    if case .commit(let offsets) = action, claim.generation < 0,
      try await isReset(offsets, of: name, as: claim)
    {
      changes.append(AdministrativeChange(resetting: name, to: offsets))
    }
    return try await core.changeReports.run(
      changes, by: caller, isDone: Self.hasEffect
    ) { (caller: Requester) async throws(OperationError) -> KafkaGroupOutcome in
      try await requestInPieces(action, in: name, as: claim, by: caller)
    }
  }

  /// A tool resets offsets with the same request by which a consumer commits that assigns its partitions itself. But such a
  /// consumer only moves forward, and its group has never had members.
  private func isReset(_ offsets: [KafkaOffset], of name: String, as claim: KafkaMemberClaim)
    async throws(OperationError) -> Bool
  {
    let view: KafkaGroupView = try await known()
    if claim.isAdminClient || view.groups[name]?.hasConsumers == true { return true }
    let cursorName: String = KafkaGroupName.cursorPrefix + name
    return offsets.contains { offset in
      let old: CursorState? = view.logs[offset.log].flatMap { view.cursors[cursorName, of: $0.id] }
      return (offset.next ?? 0) < (old?.nextOffset ?? 0)
    }
  }

  private static func hasEffect(_ outcome: KafkaGroupOutcome) -> Bool {
    guard case .each(let refusals) = outcome else { return outcome == .done }
    return refusals.contains(nil)
  }

  private func requestInPieces(
    _ action: KafkaGroupRequest.Action, in name: String, as claim: KafkaMemberClaim,
    by caller: Requester
  ) async throws(OperationError) -> KafkaGroupOutcome {
    let pieces: [KafkaGroupRequest.Action] = action.pieces(
      bytesOfEach: name.utf8.count + caller.subject.utf8.count)
    var results: [KafkaGroupRefusal?] = []
    for piece in pieces {
      let outcome: KafkaGroupOutcome
      do throws(OperationError) {
        outcome = try await request(piece, in: name, as: claim, by: caller)
      } catch {
        // Other errors would say that nothing is stored.
        throw results.isEmpty ? error : OperationError(.outcomeUnknown(reason: error.message))
      }
      switch outcome {
      case .each(let more): results += more
      case .failed(let refusal) where !results.isEmpty:
        return .each(
          results + Array(repeating: refusal, count: logs(of: action).count - results.count))
      default: return outcome
      }
    }
    return .each(results)
  }

  private func topics(of join: KafkaJoin, by caller: Requester) -> [String] {
    guard join.protocolType == KafkaGroup.consumerType else { return [] }
    let named: [String] = join.member.protocols.flatMap {
      (try? ConsumerSubscription($0.metadata))?.topics.filter(LogName.isValid) ?? []
    }
    return held(named, by: caller)
  }

  /// A subscription holds records as a cursor does, and keeps a log alive as a read does. So it needs the rights of both.
  private func held(_ topics: [String], by caller: Requester) -> [String] {
    Set(topics).filter { caller.permits("cursor", $0) && caller.permits("consume", $0) }
      .sorted()
  }

  private func request(
    _ action: KafkaGroupRequest.Action, in name: String, as claim: KafkaMemberClaim,
    by caller: Requester
  ) async throws(OperationError) -> KafkaGroupOutcome {
    let topics = Set(logs(of: action).map(LogName.topic(of:)))
    let rights = try caller.require(topics.sorted().map { ("cursor", $0) }, in: name)
    let bytes = try await limitedBytes(of: action, in: name)
    if let bytes { try await limit(bytes, of: caller) }
    let request = KafkaGroupRequest(name, subject: caller.subject, as: claim, action)
    // Without rights to check, it does not wait behind queued commands while its session runs out.
    let isUrgent = await isValidHeartbeat(request)
    let outcome = await core.runner.request(.kafkaGroup(request), by: isUrgent ? nil : rights)
    guard let result = outcome.answer(as: KafkaGroupOutcome.self) else {
      throw OperationError(core.runner.failure(of: outcome) ?? .noLeader)
    }
    switch result {
    // The rules may have changed during the wait.
    case .joined, .assigned: try rights.check()
    // A heartbeat that leaves, or is from the previous epoch, costs an entry each time.
    case .share, .done:
      if case .consumerHeartbeat = action, bytes == nil, !isUrgent {
        try await limit(0, of: caller)
      }
    case .failed(.tooMany(let limit)): core.limitReports.note(limit, reachedBy: caller.subject)
    case .each(let refusals):
      for case .tooMany(let limit)? in refusals {
        core.limitReports.note(limit, reachedBy: caller.subject)
        break
      }
    // A heartbeat costs an entry only if it is refused.
    case .failed(let refusal) where bytes == nil && refusal != .rebalancing:
      try await limit(0, of: caller)
    default: break
    }
    return result
  }

  /// Has all changes that were acknowledged before the call. The caller checks the access rules.
  package func current() async throws(OperationError) -> KafkaGroupView {
    try await core.runner.catchUp()
    return try await known()
  }

  /// As far as this server knows them.
  package func known() async throws(OperationError) -> KafkaGroupView {
    let view: KafkaGroupView? = await core.runner.readState { [core] in
      KafkaGroupView(
        groups: $0.kafkaGroups, logs: $0.logs, cursors: $0.cursors, transactions: $0.transactions,
        core: core)
    }
    guard let view else { throw .stopping }
    return view
  }

  /// Deletes an empty group with its offsets. Returns why it has not.
  package func delete(
    _ name: String, seenIn view: KafkaGroupView, by caller: Requester
  ) async throws(OperationError) -> KafkaGroupRefusal? {
    try caller.require([], in: name)
    guard view.groups[name] != nil else { return .notFound }
    let logs = Set(view.cursors.logs(ofGroup: name))
    // The deletion also ends what the group holds without an offset.
    let topics: [String] = view.groups[name]?.subscriptions.all.map(\.topic) ?? []
    let held: [String] = topics.filter { topic in
      core.log(topic: topic, partition: 0).map {
        core.runner.retention($0.settings).waitsForCursors
      } == true
    }
    try caller.require(held.map { ("cursor", $0) }, in: name)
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
        reason: .groupNotEmpty,
        "the group \"\(name)\" has Kafka clients as members or in a transaction, which would create it again: stop them first"
      )
    default: throw .notReady
    }
  }

  private func isValidHeartbeat(_ request: KafkaGroupRequest) async -> Bool {
    guard request.isHeartbeat, let group = await core.runner.kafkaGroups()?.groups[request.name]
    else { return false }
    if case .consumerHeartbeat(let beat) = request.action {
      let member: KafkaMemberState? = try? group.consumer(request.claim, of: request.subject)
      return !beat.hasSettings
        && member?.consumer.map { $0.epoch == request.claim.generation } == true
    }
    return (try? group.currentMember(request.claim, of: request.subject)) != nil
  }

  /// The logs whose cursors an action changes.
  private func logs(of action: KafkaGroupRequest.Action) -> [String] {
    switch action {
    case .commit(let offsets): offsets.map(\.log)
    case .deleteOffsets(let logs): logs
    case .delete(let ids): ids.compactMap { core.log(id: $0)?.name }
    case .join, .sync, .heartbeat, .consumerHeartbeat, .leave, .configure: []
    }
  }

  private func limitedBytes(of action: KafkaGroupRequest.Action, in name: String)
    async throws(OperationError) -> Int?
  {
    let each = 16 + name.utf8.count
    if case .commit(let offsets) = action, offsets.count > Self.fewOffsets {
      let cursors: CursorTable = try await known().cursors
      let logs: LogTable = core.runner.logs.named
      let cursorName: String = KafkaGroupName.cursorPrefix + name
      return offsets.reduce(0) { sum, offset in
        let old: CursorState? = logs[offset.log].flatMap { cursors[cursorName, of: $0.id] }
        let isStored: Bool =
          old?.nextOffset == offset.next && old?.metadata.isEmpty == true && offset.metadata.isEmpty
        return sum + (isStored ? 2 : each + offset.metadata.utf8.count)
      }
    }
    return switch action {
    case .heartbeat: nil
    case .consumerHeartbeat(let beat):
      beat.hasSettings ? each + beat.bytes / Self.rebalanceDiscount : nil
    case .commit(let offsets): offsets.reduce(0) { $0 + each + $1.metadata.utf8.count }
    case .join(let join): each + join.member.bytes / Self.rebalanceDiscount
    case .sync(let assignments):
      each + assignments.values.reduce(0) { $0 + $1.count } / Self.rebalanceDiscount
    case .leave, .delete, .deleteOffsets, .configure: each
    }
  }

  package func limit(_ bytes: Int, of caller: Requester) async throws(OperationError) {
    await core.groupFeature.rate.wait(caller.subject)
    guard !Task.isCancelled else { throw .deadlineExceeded }
    core.groupFeature.rate.count(caller.subject, textBytes: bytes, entry: nil)
  }
}

extension LogServiceCore {
  package var kafkaGroups: KafkaGroupOperations { KafkaGroupOperations(core: self) }
}
