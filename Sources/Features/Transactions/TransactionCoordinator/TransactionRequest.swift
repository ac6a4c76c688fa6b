import ClusterProtocol
package import GroupCoordinator
package import LogState
import Replication

/// A request about one transactional id of Kafka's clients.
package struct TransactionRequest: Sendable {
  package enum Action: Sendable {
    /// Aborts what is open, and begins a new epoch.
    case initialize(timeoutMs: Int32)
    /// Adds all of these logs, or none. This and `addGroup` open a transaction.
    case addLogs([String])
    case addGroup(String)
    /// Stores offsets that take effect if the transaction commits.
    case commitOffsets([KafkaOffset], group: String, KafkaMemberClaim)
    case end(commits: Bool)
    /// For operators. It has the effect of a timeout.
    case abort
  }

  /// Escaped by `KafkaGroupName`, as are the groups.
  package let name: String
  package let subject: String
  /// Only `initialize` and `abort` succeed without one.
  package let producer: ProducerClaim?
  package let connection: ConnectionStamp
  package let action: Action

  package init(
    _ name: String, subject: String, as producer: ProducerClaim? = nil,
    on connection: ConnectionStamp = ConnectionStamp(), _ action: Action
  ) {
    (self.name, self.subject, self.producer) = (name, subject, producer)
    (self.connection, self.action) = (connection, action)
  }

  /// About the most that it adds to the replicated state.
  package var stateBytes: Int {
    switch action {
    case .initialize: 80 + name.utf8.count + subject.utf8.count
    case .addLogs(let logs): 16 * logs.count
    case .addGroup(let group): 16 + group.utf8.count
    case .commitOffsets(let offsets, let group, _):
      KafkaGroupRequest(group, subject: subject, .commit(offsets)).stateBytes
    case .end, .abort: 0
    }
  }

  /// Set if this request alone is too much for a transaction. Then it must not reach the Raft group's event loop.
  package var oversize: TransactionFailure? {
    switch action {
    case .addLogs(let logs): TransactionLimits.oversize(items: logs.count, bytes: stateBytes)
    case .commitOffsets(let offsets, _, _):
      TransactionLimits.oversize(items: offsets.count, bytes: stateBytes)
    case .initialize, .addGroup, .end, .abort: nil
    }
  }

  /// Whether it succeeds without a change: it repeats its producer's last commit, or aborts while nothing is open.
  package func repeatsEnd(of transaction: Transaction?) -> Bool {
    guard case .end(let commits) = action, let head = transaction?.head else { return false }
    let isDone: Bool = commits ? head.status == .committed : head.status != .open
    return producer == head.claim && !head.hasTimedOut && isDone
  }

  func space(for transaction: Transaction?) -> SpaceRequest {
    if ends(transaction) { return .deletion }
    // A timeout or an earlier copy may have come first. The producer still has to learn how its transaction has ended.
    if case .end = action { return SpaceRequest(.free) }
    return SpaceRequest(.advance, state: UInt64(stateBytes))
  }

  package func ends(_ transaction: Transaction?) -> Bool {
    guard let transaction, transaction.isOpen else { return false }
    let isOwner: Bool = producer == transaction.head.claim
    switch action {
    case .end: return isOwner
    case .abort: return isOwner || producer == nil
    case .initialize(let timeoutMs): return timeoutMs > 0 && (isOwner || producer == nil)
    case .addLogs, .addGroup, .commitOffsets: return false
    }
  }
}

/// The producer id and epoch that a client holds.
package struct ProducerClaim: Equatable, Sendable {
  package var id: UInt64
  package var epoch: UInt32

  package init(id: UInt64, epoch: UInt32) { (self.id, self.epoch) = (id, epoch) }
}

extension TransactionChange {
  package var claim: ProducerClaim { ProducerClaim(id: producer, epoch: epoch) }

  /// With it, a client may still ask for `claim`: it has missed the answer, or its transaction has timed out.
  var previousClaim: ProducerClaim? {
    get { previousProducer == 0 ? nil : ProducerClaim(id: previousProducer, epoch: previousEpoch) }
    set {
      previousProducer = newValue?.id ?? 0
      previousEpoch = newValue?.epoch ?? 0
    }
  }
}

package enum TransactionOutcome: Equatable, Sendable {
  case done
  case initialized(ProducerClaim)
  /// For each offset: why it has failed, or nil.
  case each([KafkaGroupRefusal?])
  case failed(TransactionFailure)
}

/// Why a request has changed nothing.
package enum TransactionFailure: Error, Equatable, Sendable {
  /// The transactional id is unknown, or has another producer id.
  case unknownProducer
  case fenced
  /// No transaction is open, or the group is not part of it.
  case invalidState
  case invalidTimeout
  case noSuchLog(String)
  /// The default log has no deletion vector for aborted records.
  case defaultLog
  /// A limit is reached until other transactions end, or ids are forgotten. The text names it for operators.
  case tooMany(String)
  /// This transaction alone would exceed the limit.
  case tooLarge(String)
  case group(KafkaGroupRefusal)
  /// The request may be meant for an earlier transaction. Its connection must be closed without an answer.
  case staleConnection
}
