import CommitLog
package import Coordinators
import GroupAccess
import LogAPI
import LogGroup
package import LogState
import Raft
import Synchronization

/// The operations on Kafka's transactions. Ids and groups are escaped by `KafkaGroupName`. Any thread.
package struct TransactionOperations: Sendable {
  private static let action: String = "transaction"
  /// A longer list is freed of duplicates, so that the number of logs limits the work of the Raft group's event loop.
  private static let fewLogs: Int = 1_000
  private static let connections: Atomic<UInt64> = Atomic<UInt64>(0)

  let core: LogServiceCore

  /// Call when a connection is accepted, before its first response.
  package func stampConnection() -> ConnectionStamp {
    let status: RaftStatus = core.runner.status
    return ConnectionStamp(
      term: status.role == .leader ? status.term : 0,
      number: Self.connections.wrappingAdd(1, ordering: .relaxed).newValue)
  }

  /// Runs a request if this server leads.
  package func run(
    _ action: TransactionRequest.Action, for name: String, as producer: ProducerClaim?,
    on connection: ConnectionStamp, by caller: Requester
  ) async throws(OperationError) -> TransactionOutcome {
    let rights: CallRights = try caller.require(Self.rights(of: action, for: name))
    var results: [KafkaGroupRefusal?] = []
    for piece in Self.pieces(of: action, by: caller.subject) {
      let request: TransactionRequest = TransactionRequest(
        name, subject: caller.subject, as: producer, on: connection, piece)
      // A client that may write records could fill the log with those as well.
      if !caller.permits("produce", nil) {
        try await core.kafkaGroups.limit(name.utf8.count + request.stateBytes, of: caller)
      }
      let outcome: TransactionOutcome = try await submit(request, rights)
      // After a failure, clients repeat all offsets or abort. So the earlier pieces do no harm.
      guard case .each(let more) = outcome else { return outcome }
      results += more
    }
    return .each(results)
  }

  /// Aborts the open transaction and fences its producer, if this server leads. Returns whether one was open.
  package func abort(_ name: String, by caller: Requester) async throws(OperationError) -> Bool {
    try await run(.abort, for: name, as: nil, on: ConnectionStamp(), by: caller) == .done
  }

  /// Has all changes that were acknowledged before the call. The caller checks the access rules.
  package func current() async throws(OperationError) -> LogTable {
    guard await core.runner.linearizableEnd() != nil else { throw .noLeaderToAsk }
    return core.runner.logs.named
  }

  /// The ids that the caller may use, in order and without their logs.
  package func list(openOnly: Bool, by caller: Requester) async throws(OperationError)
    -> [TransactionSummary]
  {
    let table: TransactionTable = try await current().transactions
    guard caller.permits(Self.action, nil) else { return [] }
    var found: [TransactionSummary] = []
    table.forEach("", after: "") { (transaction: Transaction) -> Bool in
      if transaction.isOpen || !openOnly, caller.permits(Self.action, transaction.id) {
        found.append(TransactionSummary(transaction))
      }
      return true
    }
    return found
  }

  /// Nil for an id that is unknown, or that the caller may not use.
  package func describe(_ names: [String], by caller: Requester) async throws(OperationError)
    -> [TransactionSummary?]
  {
    let logs: LogTable = try await current()
    let table: TransactionTable = logs.transactions
    return names.map { (name: String) -> TransactionSummary? in
      guard let found = table[name], caller.permits(Self.action, name) else { return nil }
      let all: [String] = found.logs.sorted().compactMap { logs[id: $0]?.name }
      let visible: [String] = all.filter { (log: String) -> Bool in
        ["produce", "consume", "describe"].contains { caller.permits($0, log) }
      }
      return TransactionSummary(found, logs: visible)
    }
  }

  private func submit(_ request: TransactionRequest, _ rights: CallRights)
    async throws(OperationError) -> TransactionOutcome
  {
    let outcome: CommandOutcome = await core.runner.request(.coordinated(request), by: rights)
    guard let result = outcome.answer(as: TransactionOutcome.self) else {
      if case .refused(.featureLevel) = outcome {
        throw core.needsLevel(FeatureLevel.transactions, for: "transactions")
      }
      throw OperationError(core.runner.failure(of: outcome) ?? .noLeader)
    }
    switch result {
    case .failed(.tooMany(let limit)), .failed(.tooLarge(let limit)),
      .failed(.group(.tooMany(let limit))):
      core.limitReports.note(limit, reachedBy: request.subject)
    case .each(let refusals):
      for case .tooMany(let limit)? in refusals {
        core.limitReports.note(limit, reachedBy: request.subject)
        break
      }
    default: break
    }
    return result
  }

  private static func rights(of action: TransactionRequest.Action, for name: String)
    -> [Requester.Right]
  {
    var needed: [Requester.Right] = [(Self.action, name)]
    func add(_ right: String, on logs: [String]) {
      for topic in Set(logs.map(LogName.topic(of:))).sorted() { needed.append((right, topic)) }
    }
    switch action {
    case .addLogs(let logs): add("produce", on: logs)
    case .addGroup(let group): needed.append(("group", group))
    case .commitOffsets(let offsets, let group, _):
      needed.append(("group", group))
      add("cursor", on: offsets.map(\.log))
    case .initialize, .end, .abort: break
    }
    return needed
  }

  /// The action as one or several that fit into an entry each.
  private static func pieces(of action: TransactionRequest.Action, by subject: String)
    -> [TransactionRequest.Action]
  {
    switch action {
    case .addLogs(let logs) where logs.count > fewLogs: return [.addLogs(Set(logs).sorted())]
    case .commitOffsets(let offsets, let group, let claim):
      let names: Int = group.utf8.count + subject.utf8.count
      let parts: [[KafkaOffset]] = KafkaGroupRequest.Action.split(offsets) {
        names + $0.metadata.utf8.count
      }
      return parts.map { .commitOffsets($0, group: group, claim) }
    default: return [action]
    }
  }
}

extension LogServiceCore {
  package var transactions: TransactionOperations { TransactionOperations(core: self) }
}
