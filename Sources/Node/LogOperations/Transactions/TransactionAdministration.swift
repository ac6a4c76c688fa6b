import ClusterProtocol
import Coordinators
import ReplicaAccess
package import LogAPI
import Replication
import LogState
import Protobuf

/// What an operator does with open transactions. Any server, any thread.
package struct TransactionAdministration: Sendable {
  /// With the longest names, a page has about 2 MiB.
  private static let transactionsPerPage: Int = 200
  private static let namesPerTransaction: Int = 10
  private static let action: String = "transaction"

  private let core: LogServiceCore
  private let caller: Requester

  package init(on core: LogServiceCore, by caller: Requester) {
    self.core = core
    self.caller = caller
  }

  /// Whether the caller may use any transactional id.
  package var isPermitted: Bool { caller.permits(Self.action, nil) }

  /// Runs a serialized request.
  package func run(_ method: TransactionMethod, _ bytes: [UInt8]) async throws(OperationError)
    -> [UInt8]
  {
    // An empty list would tell a caller without rights that nothing is open.
    guard isPermitted else {
      throw .aclDenied(subject: caller.subject, action: Self.action, object: "*")
    }
    switch method {
    case .list: return try await list(core.commands.decode(bytes)).serialized()
    case .abort: return try await abort(core.commands.decode(bytes), original: bytes)
    }
  }

  private func list(_ request: ListTransactionsRequest) async throws(OperationError)
    -> ListTransactionsResponse
  {
    guard KafkaGroupName.isPrefix(request.after) else {
      throw .invalid("after", "must be the last id of the previous page")
    }
    var response: ListTransactionsResponse = ListTransactionsResponse()
    guard request.id.isEmpty else {
      _ = try requireRights(on: request.id)
      let (transaction, table): (Transaction, LogTable) = try await find(request.id)
      response.transactions = [details(of: transaction, in: table)]
      return response
    }
    let table: LogTable = try await core.transactions.current()
    let found: [Transaction] = table.transactions.open.filter {
      $0.id > request.after && caller.permits(Self.action, $0.id)
    }
    response.transactions = found.sorted { $0.id < $1.id }.prefix(Self.transactionsPerPage).map {
      details(of: $0, in: table)
    }
    response.more = found.count > response.transactions.count
    return response
  }

  private func abort(_ request: AbortTransactionRequest, original: [UInt8])
    async throws(OperationError) -> [UInt8]
  {
    let rights: CallRights = try requireRights(on: request.id)
    // A leader of an earlier version has no transactions, and does not know the method.
    _ = try await find(request.id)
    return try await core.commands.anywhere(
      TransactionMethod.abort.path, original,
      making: TransactionRequest.Action.abort.changes(of: request.id), by: caller, rights,
      here: { (caller: Requester) async throws(OperationError) -> [UInt8] in
        guard core.runner.isLeader else { throw OperationError(core.runner.changeRefusal) }
        guard try await core.transactions.abort(request.id, by: caller) else {
          throw Self.notOpen(request.id)
        }
        return AbortTransactionResponse().serialized()
      }, decode: { $0 })
  }

  private func find(_ id: String) async throws(OperationError) -> (Transaction, LogTable) {
    let table: LogTable = try await core.transactions.current()
    guard let transaction = table.transactions[id], transaction.isOpen else {
      throw Self.notOpen(id)
    }
    return (transaction, table)
  }

  private func requireRights(on id: String) throws(OperationError) -> CallRights {
    guard KafkaGroupName.isValid(id) else {
      let advice: String? = KafkaGroupName.escaping(id).map {
        "a transactional id must be escaped: write \($0)"
      }
      throw .invalid("id", advice ?? "a transactional id has 1 to \(KafkaGroupName.maxBytes) bytes")
    }
    return try caller.require([(Self.action, id)])
  }

  private func details(of transaction: Transaction, in table: LogTable) -> TransactionInfo {
    func first(of names: Set<String>, where isShown: (String) -> Bool) -> [String] {
      Array(names.filter(isShown).sorted().prefix(Self.namesPerTransaction))
    }
    let logs: [String] = transaction.logs.compactMap { table[id: $0]?.name }
    var info: TransactionInfo = TransactionInfo(transaction, at: core.clock())
    info.subject = transaction.head.subject
    info.partitions = UInt32(clamping: logs.count)
    info.topics = first(of: Set(logs.map { LogName.split($0).topic }), where: caller.knows(log:))
    info.groups = first(of: transaction.groups) { caller.permits("group", $0) }
    return info
  }

  private static func notOpen(_ id: String) -> OperationError {
    OperationError(
      reason: .transactionNotOpen, "no transaction \"\(id)\" is open",
      metadata: [("transaction", id)])
  }
}

extension Requester {
  /// Whether the description of a transaction may name this log.
  func knows(log: String) -> Bool {
    permits("produce", log) || permits("consume", log) || permits("describe", log)
  }
}

extension TransactionInfo {
  /// With the fields that whoever waits for the transaction may see.
  init(_ transaction: Transaction, at now: UInt64) {
    self.init()
    (id, startedUnixNano, timeoutMs) = (
      transaction.id, transaction.head.started, transaction.head.timeoutMs
    )
    openMs = (now - min(now, startedUnixNano)) / 1_000_000
  }
}

extension LogServiceCore {
  /// The oldest of the transactions at the stable ends of these logs.
  func oldestTransaction(holding logs: [UInt64], in table: LogTable) -> TransactionInfo? {
    let holders: [Transaction] = logs.compactMap { table.transaction(holding: $0) }
    return holders.min { $0.head.started < $1.head.started }.map {
      TransactionInfo($0, at: clock())
    }
  }
}
