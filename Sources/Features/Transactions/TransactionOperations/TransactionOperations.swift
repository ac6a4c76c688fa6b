import GroupOperations
import CommitLog
package import GroupCoordinator
package import LogOperations
import ReplicaAccess
import LogAPI
import Replication
package import LogState
import Raft
import Synchronization
package import TransactionCoordinator

/// The operations on Kafka's transactions. Ids and groups are escaped by `KafkaGroupName`. Any thread.
package struct TransactionOperations: Sendable {
  private static let action: String = "transaction"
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
    let request: TransactionRequest = TransactionRequest(
      name, subject: caller.subject, as: producer, on: connection, action)
    if let failure = request.oversize { return reported(.failed(failure), of: request) }
    // A client that may write records could fill the log with those as well.
    if !caller.permits("produce", nil), !request.ends(core.runner.logs.named.transactions[name]) {
      try await core.kafkaGroups.limit(name.utf8.count + request.stateBytes, of: caller)
    }
    return try await core.changeReports.run(
      action.changes(of: name), by: caller, isDone: { $0 == .done },
      { _ async throws(OperationError) -> TransactionOutcome in try await submit(request, rights) })
  }

  /// Aborts the open transaction and fences its producer, if this server leads. Returns whether one was open.
  package func abort(_ name: String, by caller: Requester) async throws(OperationError) -> Bool {
    try await run(.abort, for: name, as: nil, on: ConnectionStamp(), by: caller) == .done
  }

  /// Has all changes that were acknowledged before the call. The caller checks the access rules.
  package func current() async throws(OperationError) -> LogTable {
    try await core.runner.catchUp()
    return core.runner.logs.named
  }

  /// The ids that the caller may use, in order and without their logs.
  package func list(openOnly: Bool, by caller: Requester) async throws(OperationError)
    -> [TransactionSummary]
  {
    let table: TransactionTable = try await current().transactions
    guard caller.permits(Self.action, nil) else { return [] }
    let found: [Transaction] = openOnly ? table.open.sorted { $0.id < $1.id } : table.all
    return found.filter { caller.permits(Self.action, $0.id) }
      .map { TransactionSummary(head: $0.head, logs: []) }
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
      let visible: [String] = all.filter(caller.knows(log:))
      return TransactionSummary(head: found.head, logs: visible)
    }
  }

  private func submit(_ request: TransactionRequest, _ rights: CallRights)
    async throws(OperationError) -> TransactionOutcome
  {
    let outcome: CommandOutcome = await core.runner.request(.coordinated(request), by: rights)
    guard let result = outcome.answer(as: TransactionOutcome.self) else {
      // A repeat changes nothing, so a linearizable read can stand in for the entry that has no space.
      if case .refused(.diskFull) = outcome, case .end = request.action,
        let logs = try? await current(), request.repeatsEnd(of: logs.transactions[request.name])
      {
        return .done
      }
      throw OperationError(core.runner.failure(of: outcome) ?? .noLeader)
    }
    return reported(result, of: request)
  }

  /// Logs the limit that a request has reached.
  private func reported(_ result: TransactionOutcome, of request: TransactionRequest)
    -> TransactionOutcome
  {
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
}

extension LogServiceCore {
  package var transactions: TransactionOperations { TransactionOperations(core: self) }
}

extension TransactionRequest.Action {
  /// The switch has no default, so that a new request does not compile until it has its place here.
  func changes(of id: String) -> [AdministrativeChange] {
    switch self {
    case .abort: [AdministrativeChange(LogMethod.abortTransaction.path, of: id)]
    case .initialize, .addLogs, .addGroup, .commitOffsets, .end: []
    }
  }
}
