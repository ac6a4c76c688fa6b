import ClusterProtocol
import LogState
import NIOCore
import Synchronization

/// The producers that have sent AddOffsetsToTxn, but not yet TxnOffsetCommit. Chooses the connections to close so that a stuck
/// librdkafka goes on. Any thread.
///
/// librdkafka 2.16 drops its brokers when all are down, or when Metadata leaves one out. But it keeps the group's coordinator in a
/// cache, and waits for that broker without a timeout (rdkafka_coord.c). It looks for the new one only when one of its connections
/// opens or closes, at most once a second, and only if another connection is up. So the first close may only make it connect,
/// and one of its new connections has to be closed, too.
///
/// The client does not repeat AddOffsetsToTxn for a new leader. That one finds the transactions without offsets in the replicated
/// state, which names only their subjects.
final class AwaitedOffsets: Sendable {
  /// All that a new connection reveals about its client.
  struct Client: Equatable, Sendable {
    let caller: String
    let host: String
    let id: String
  }

  private struct Wait {
    /// The number of the connection that has carried AddOffsetsToTxn.
    let connection: UInt64
    let client: Client?
    let due: NIODeadline
  }

  private struct Woken {
    let client: Client
    /// When its connection was closed.
    let since: NIODeadline
    var due: NIODeadline
  }

  /// By the escaped transactional id.
  private struct State {
    /// At most one for each connection.
    var waits: [String: Wait] = [:]
    var woken: [String: Woken] = [:]
    /// The subjects of the transactions that lacked their offsets when this server became the leader.
    var inherited: [String: String] = [:]
    /// When they were found; nil until the state of `term` is applied.
    var inheritedAt: NIODeadline?
    var term: UInt64 = 0
    /// A committed entry of `term`.
    var index: UInt64 = 0

    mutating func noteClose(of name: String, at now: NIODeadline) {
      guard let client = waits.removeValue(forKey: name)?.client else { return }
      woken = woken.filter { now < $0.value.since + maxWakeTime }
      guard woken.count < maxWoken else { return }
      woken[name] = Woken(client: client, since: now, due: now + patience)
    }
  }

  /// The time for TxnOffsetCommit, and between two closes.
  private static let patience: TimeAmount = .seconds(3)
  /// For how long new connections are closed. Some may be those of other processes with the same `Client`.
  private static let maxWakeTime: TimeAmount = .seconds(30)
  private static let maxWoken: Int = 1_000
  /// Over how many seconds the closes for inherited transactions are spread, so that a client keeps a connection for its search.
  private static let spread: UInt64 = 5

  private let state: Mutex<State> = Mutex(State())

  /// Call regularly while this server leads.
  /// - Parameter committed: an entry of `term`.
  /// - Parameter applied: the entry as of which `table` is.
  func inherit(
    from table: TransactionTable, applied: UInt64, term: UInt64, committed: UInt64,
    at now: NIODeadline
  ) {
    state.withLock { state in
      if state.term < term { (state.term, state.index, state.inheritedAt) = (term, committed, nil) }
      if let since = state.inheritedAt {
        state.inherited = state.inherited.filter {
          now < since + Self.maxWakeTime && table[$0.key]?.lacksOffsets == true
        }
      } else if applied >= state.index {
        (state.inherited, state.inheritedAt) = ([:], now)
        for one in table.open where one.lacksOffsets && state.waits[one.id] == nil {
          guard state.inherited.count < Self.maxWoken else { break }
          state.inherited[one.id] = one.head.subject
        }
      }
    }
  }

  func isInherited(_ name: String) -> Bool { state.withLock { $0.inherited[name] != nil } }

  func expect(_ name: String, on connection: UInt64, of client: Client?, at now: NIODeadline) {
    state.withLock {
      $0.waits[name] = Wait(connection: connection, client: client, due: now + Self.patience)
      ($0.woken[name], $0.inherited[name]) = (nil, nil)
    }
  }

  /// Call when the producer sends its offsets, or gives up on them.
  func settle(_ name: String) {
    state.withLock { ($0.waits[name], $0.woken[name], $0.inherited[name]) = (nil, nil, nil) }
  }

  func forget(_ name: String, on connection: UInt64) {
    state.withLock { if $0.waits[name]?.connection == connection { $0.waits[name] = nil } }
  }

  /// Call when the connection that has carried AddOffsetsToTxn ends. That may not have woken the client.
  func lose(_ name: String, on connection: UInt64, at now: NIODeadline) {
    state.withLock {
      if $0.waits[name]?.connection == connection { $0.noteClose(of: name, at: now) }
    }
  }

  /// Whether to close the connection that has carried AddOffsetsToTxn.
  func wakes(_ name: String, on connection: UInt64, at now: NIODeadline) -> Bool {
    state.withLock { state in
      guard let wait = state.waits[name], wait.connection == connection, now > wait.due else {
        return false
      }
      state.noteClose(of: name, at: now)
      return true
    }
  }

  /// Whether to close a connection that has only asked about the cluster. One at a time: the client needs another for its search.
  func wakes(_ client: Client, connectedAt connected: NIODeadline, at now: NIODeadline) -> Bool {
    state.withLock { state in
      let found: Dictionary<String, Woken>.Index? = state.woken.firstIndex { _, one in
        connected > one.since && now > one.due && now < one.since + Self.maxWakeTime
          && one.client == client
      }
      if let found { state.woken.values[found].due = now + Self.patience }
      return found != nil
    }
  }

  /// Whether to close such a connection for an inherited transaction. Any of its subject's may be that of the producer.
  func wakes(
    subject: String, on connection: UInt64, connectedAt connected: NIODeadline, at now: NIODeadline
  ) -> Bool {
    state.withLock { state in
      guard let since = state.inheritedAt, now < since + Self.maxWakeTime else { return false }
      let delay: TimeAmount = Self.patience + .seconds(Int64(connection % Self.spread))
      return now > max(since, connected) + delay && state.inherited.values.contains(subject)
    }
  }
}

extension Transaction {
  fileprivate var lacksOffsets: Bool { isOpen && !groups.isEmpty && offsetCount == 0 }
}
