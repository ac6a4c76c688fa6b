import GroupCoordinator

/// Finds the requests that may have been overtaken by their own repeats (rule 56).
///
/// Requests do not say which transaction of an epoch they mean, so a delayed EndTxn would end the next one (KAFKA-17754). But
/// clients repeat an unanswered request on a new connection. So the original comes on an older connection than the repeat, or,
/// if another leader has answered the repeat, on one from before this term. A client that still uses such a connection loses
/// it once, and repeats its request.
struct ConnectionOrder {
  private struct Newest {
    let producer: ProducerClaim
    /// For each kind of request: clients may use one connection for the group's coordinator, and one for the transaction's.
    var numbers: SIMD4<UInt64> = SIMD4<UInt64>(repeating: 0)
  }

  /// Those of `addLogs` and `addGroup`.
  private static let openingKinds: Range<Int> = 0..<2

  /// The leader's.
  let term: UInt64
  /// By transactional id.
  private var newest: [String: Newest] = [:]
  /// The epochs that have begun in this term. No other leader has answered a request of theirs.
  private var begun: [String: ProducerClaim] = [:]

  init(term: UInt64) { self.term = term }

  /// Takes the requests of current producers, in the order in which they will be handled.
  mutating func admits(_ request: TransactionRequest) -> Bool {
    guard let kind = Self.kind(of: request.action), let producer = request.producer else {
      return true
    }
    guard request.connection.term == term || begun[request.name] == producer else { return false }
    var known: Newest = Newest(producer: producer)
    if let found = newest[request.name], found.producer == producer { known = found }
    guard request.connection.number >= known.numbers[kind] else { return false }
    known.numbers[kind] = request.connection.number
    if case .end(commits: false) = request.action {
      // The client may have given up on the request that opens this transaction. That must not open it afterwards.
      for opening in Self.openingKinds {
        known.numbers[opening] = max(known.numbers[opening], request.connection.number)
      }
    }
    newest[request.name] = known
    return true
  }

  mutating func begin(_ producer: ProducerClaim, of name: String) { begun[name] = producer }

  mutating func forget(_ name: String) {
    newest[name] = nil
    begun[name] = nil
  }

  /// Nil for the actions that raise the epoch. They cannot split a transaction, and may come from any process.
  private static func kind(of action: TransactionRequest.Action) -> Int? {
    switch action {
    case .addLogs: 0
    case .addGroup: 1
    case .commitOffsets: 2
    case .end: 3
    case .initialize, .abort: nil
    }
  }
}
