import ClusterProtocol
import CommitLog
package import GroupCoordinator
import Mutants
package import Replication
import LogState
package import Raft

/// The leader's coordinator for Kafka's transactions (rule 56). It does no I/O and reads no clock. Deadlines are part of the
/// replicated state, so an election neither aborts a transaction nor restarts its time.
package final class TransactionCoordinator: Coordinator {
  private typealias Answer = (id: UInt64, outcome: CommandOutcome)

  /// How often the time is stored while transactions are open, in nanoseconds. An election extends them by up to as much.
  private static let clockInterval: UInt64 = 1_000_000_000
  /// In one write. Each new producer id takes an entry.
  private static let maxEntries: Int = 64

  package private(set) var due: Instant = .never
  /// A timer whose entry was withdrawn is due again at once.
  private var pauseEnd: Instant = .zero
  private var queue: [(id: UInt64, request: TransactionRequest)] = []
  private var connections: ConnectionOrder = ConnectionOrder(term: 0)
  private let limits: GroupLimits
  private let settings: ReplicaSettings

  package init(_ limits: GroupLimits, _ settings: ReplicaSettings) {
    (self.limits, self.settings) = (limits, settings)
  }

  package var hasRequests: Bool { !queue.isEmpty }

  package func begin(_ request: TransactionRequest, id: UInt64, on host: any CoordinatorHost)
    throws(CommandRefusal)
  {
    try host.requireWritable()
    let term: UInt64 = host.latest.tail.lastTerm
    if connections.term != term { connections = ConnectionOrder(term: term) }
    let known: Transaction? = host.latest.transactions[request.name]
    if known?.head.claim == request.producer, !connections.admits(request),
      !Mutant.delayedEndAccepted.isOn
    {
      // The client learns nothing from this, so it needs no commit.
      return host.emit(.resolved(id: id, Self.answer(.failed(.staleConnection))))
    }
    var need: SpaceRequest = request.space(for: known)
    if Mutant.endNeedsSpace.isOn, need.use == .free { need = SpaceRequest(.add) }
    if try host.admit(need, for: request, id: id) { queue.append((id, request)) }
  }

  package func takeAll() -> [UInt64] { exchange(&queue, with: []).map(\.id) }

  /// Keeps `connections`: the term goes on if entries were withdrawn.
  package func stop(on host: any CoordinatorHost) {
    due = .never
    pauseEnd = host.now + settings.fullDiskRetry
  }

  package func updateTimers(on host: any CoordinatorHost) {
    due = .never
    guard host.hasOpenTransactions,
      var next: UInt64 = host.latest.transactions.nextToTimeOut?.deadline
    else { return }
    if host.takesCommands {
      next = min(next, host.latest.idleTime &+ Self.clockInterval)
    } else if Mutant.endNeedsSpace.isOn {
      return
    }
    let left: UInt64 = next - min(next, host.idleTime)
    due = max(host.now + left, pauseEnd)
  }

  package func write(on host: any CoordinatorHost) {
    var bytes: Int = 0
    for _ in 0..<Self.maxEntries {
      let (entry, answers): (CursorsEntry, [Answer]) = takeEntry(on: host, counting: &bytes)
      // Even refusals and repeats get an entry. Its commit proves that they do not rest on a deposed leader's state.
      host.propose(.cursors, entry)
      if Mutant.transactionAnsweredEarly.isOn {
        for (id, outcome) in answers { host.emit(.resolved(id: id, outcome)) }
      } else {
        host.answerWhenCommitted(answers)
      }
      if queue.isEmpty || bytes >= TransactionWriter.maxBytes { break }
    }
    updateTimers(on: host)
  }

  /// Handles timeouts and the next requests. The writer ends here: with its references to the tables, `propose` would copy them.
  @inline(never)
  private func takeEntry(on host: any CoordinatorHost, counting bytes: inout Int) -> (
    CursorsEntry, [Answer]
  ) {
    let clock: UInt64 = host.idleTime
    var writer: TransactionWriter = TransactionWriter(
      after: host.latest, settings, limits: limits, clock: clock)
    while !writer.isFull, let head = writer.abortNextExpired() {
      let fields: [String: String] = [
        "transaction": head.id, "subject": head.subject, "timeout_ms": String(head.timeoutMs),
      ]
      host.emit(.warning("aborting a transaction that has timed out", fields: fields))
    }
    var answers: [Answer] = []
    for (id, request) in queue {
      if writer.isFull { break }
      let outcome: TransactionOutcome = writer.handle(request)
      if let warning = writer.evictionWarning {
        host.emit(warning)
        break
      }
      answers.append((id, Self.answer(outcome)))
      if case .abort = request.action, outcome == .done {
        let fields: [String: String] = ["transaction": request.name, "subject": request.subject]
        host.emit(.warning("aborting a transaction for an operator", fields: fields))
      }
    }
    queue.removeFirst(answers.count)
    bytes += writer.bytes
    let entry: CursorsEntry = writer.entry
    for change in entry.transactions {
      if change.forgets {
        connections.forget(change.id)
      } else if change.status == .empty {
        connections.begin(change.claim, of: change.id)
      }
    }
    return (entry, answers)
  }

  private static func answer(_ outcome: TransactionOutcome) -> CommandOutcome {
    .coordinated(CoordinatorAnswer(outcome))
  }
}
