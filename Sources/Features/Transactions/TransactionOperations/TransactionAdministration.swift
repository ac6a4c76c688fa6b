import ClusterProtocol
import LogOperations
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Protobuf

extension MethodRouter {
  mutating func addTransactions() {
    add(.listTransactions, TransactionAdministration.list)
    add(.abortTransaction, TransactionAdministration.abort)
  }
}

/// What an operator does with open transactions. Any server, any thread.
struct TransactionAdministration: MethodTarget {
  /// With the longest names, a page has about 2 MiB.
  private static let transactionsPerPage: Int = 200
  private static let namesPerTransaction: Int = 10

  private let core: LogServiceCore
  private let caller: Requester

  init(_ call: MethodCall) { (core, caller) = (call.core, call.caller) }

  fileprivate func list(_ request: ListTransactionsRequest) async throws(OperationError)
    -> ListTransactionsResponse
  {
    guard KafkaGroupName.isPrefix(request.after) else {
      throw .invalid("after", "must be the last id of the previous page")
    }
    var response: ListTransactionsResponse = ListTransactionsResponse()
    guard request.id.isEmpty else {
      try RequestName.check(transaction: request.id)
      try caller.rights(.listTransactions, on: request.id).check()
      let (transaction, table): (Transaction, LogTable) = try await find(request.id)
      response.transactions = [details(of: transaction, in: table)]
      return response
    }
    let table: LogTable = try await core.transactions.current()
    let found: [Transaction] = table.transactions.open.filter {
      $0.id > request.after && caller.mayCall(.listTransactions, on: $0.id)
    }
    response.transactions = found.sorted { $0.id < $1.id }.prefix(Self.transactionsPerPage).map {
      details(of: $0, in: table)
    }
    response.more = found.count > response.transactions.count
    return response
  }

  fileprivate func abort(_ request: AbortTransactionRequest) async throws(OperationError)
    -> AbortTransactionResponse
  {
    _ = try await find(request.id)
    guard core.runner.isLeader else { throw OperationError(core.runner.changeRefusal) }
    guard try await core.transactions.abort(request.id, by: caller) else {
      throw Self.notOpen(request.id)
    }
    return AbortTransactionResponse()
  }

  private func find(_ id: String) async throws(OperationError) -> (Transaction, LogTable) {
    let table: LogTable = try await core.transactions.current()
    guard let transaction = table.transactions[id], transaction.isOpen else {
      throw Self.notOpen(id)
    }
    return (transaction, table)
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
