internal import LogAPI
internal import Protobuf

/// An open transaction of a Kafka producer. Readers wait at its first record in each log until it ends.
public struct OpenTransaction: Sendable, Equatable {
  /// The transactional id. Each byte outside of `A-Z a-z 0-9 . _ -` is written as `%` and two hex digits.
  public var id: String
  /// When it began, in nanoseconds since 1970.
  public var started: UInt64
  /// For how long it has been open, by the server's clock.
  public var age: Duration
  /// The age at which the servers abort it.
  public var timeout: Duration
  /// Its producer's name in the access rules. This and the following are empty in a `LogDescription`.
  public var subject: String
  /// Number of logs that the producer has added to it.
  public var partitions: UInt32
  /// The first ten topics of those logs that this client may write, read or describe.
  public var topics: [String]
  /// The first ten groups whose offsets it commits, and that this client may use.
  public var groups: [String]

  init(_ info: TransactionInfo) {
    (id, started, subject) = (info.id, info.startedUnixNano, info.subject)
    age = .milliseconds(info.openMs)
    timeout = .milliseconds(info.timeoutMs)
    (partitions, topics, groups) = (info.partitions, info.topics, info.groups)
  }
}

extension DistlogClient {
  /// Returns the open transactions on whose ids this client has the action `transaction`, by id.
  public func transactions() async throws(DistlogError) -> [OpenTransaction] {
    var request: ListTransactionsRequest = ListTransactionsRequest()
    var all: [OpenTransaction] = []
    while true {
      let page: ListTransactionsResponse = try await callTransactions(.listTransactions, request)
      all += page.transactions.map { OpenTransaction($0) }
      guard page.more, let last = page.transactions.last else { return all }
      request.after = last.id
    }
  }

  /// Returns what `abortTransaction` would abort, or throws its error.
  package func transaction(_ id: String) async throws(DistlogError) -> OpenTransaction {
    var request: ListTransactionsRequest = ListTransactionsRequest()
    request.id = id
    let page: ListTransactionsResponse = try await callTransactions(.listTransactions, request)
    guard let info = page.transactions.first, info.id == id else {
      throw .unexpectedResponse("no transaction of this id")
    }
    return OpenTransaction(info)
  }

  /// Aborts a transaction as its timeout would: its records are removed for good, and its commit fails.
  ///
  /// `id` is written as in `OpenTransaction`. Throws TRANSACTION_NOT_OPEN if it has no open transaction.
  public func abortTransaction(_ id: String) async throws(DistlogError) {
    var request: AbortTransactionRequest = AbortTransactionRequest()
    request.id = id
    let _: AbortTransactionResponse = try await callTransactions(.abortTransaction, request)
  }

  private func callTransactions<Response: ProtobufMessage>(
    _ method: LogMethod, _ request: some ProtobufMessage
  ) async throws(DistlogError) -> Response {
    // A repeated abort could hit the producer's next transaction.
    try await callLeader(
      path: method.path, request.serialized(), isRepeatable: method == .listTransactions)
  }
}
