import ClusterProtocol
import LogState

/// The expected transactions and their groups' offsets, computed by code that the server does not use.
struct ReplayedTransactions {
  struct State {
    /// The last change.
    var head: TransactionChange
    var logs: Set<UInt64> = []
    var batches: [ProducerBatches] = []
    /// The pending offsets, by log. Each id has one group, of the same name.
    var offsets: [UInt64: CursorState] = [:]
  }

  struct Ending {
    let state: State
    /// Nil for a new history.
    let change: TransactionChange?

    var commits: Bool { change?.status == .committed }
  }

  /// By transactional id.
  private(set) var states: [String: State] = [:]
  /// The first change that should not have been written; nil if there is none.
  private(set) var fault: String?
  /// By name, then by log.
  private var cursors: [String: [UInt64: CursorState]] = [:]
  private var term: UInt64 = 0

  /// Takes every entry, and returns the transactions that it ends.
  mutating func apply(_ entry: DecodedEntry) -> [Ending] {
    var endings: [Ending] = []
    if Histories.isJump(from: term, to: entry.term) {
      endings = states.values.filter { $0.head.status == .open }.map {
        Ending(state: $0, change: nil)
      }
      states = [:]
    }
    term = entry.term
    for batch in entry.logs.sequences where batch.isTransactional { add(batch) }
    for change in entry.logs.changes where change.deletes {
      for id in Array(states.keys) { states[id]?.offsets[change.log] = nil }
    }
    for group in entry.cursors.kafkaGroups where group.deletes {
      if states[group.name]?.offsets.isEmpty == false {
        fault = fault ?? "the group \(group.name) expires with pending offsets"
      }
      cursors[KafkaGroupName.cursorPrefix + group.name] = nil
    }
    for change in entry.cursors.transactions {
      if let ending = apply(change) { endings.append(ending) }
    }
    return endings
  }

  private mutating func add(_ batch: ProducerBatches) {
    guard let state = states.values.first(where: { $0.head.producer == batch.producer }),
      state.head.status == .open, state.head.epoch == batch.epoch, state.logs.contains(batch.log)
    else {
      return fault = fault ?? "records outside a transaction: \(batch.offsets) of log \(batch.log)"
    }
    states[state.head.id]?.batches.append(batch)
  }

  private mutating func apply(_ change: TransactionChange) -> Ending? {
    var state: State = states[change.id] ?? State(head: change)
    var ending: Ending?
    if state.head.status == .open, change.status != .open || change.stamp != state.head.stamp {
      for offset in state.offsets.values where change.status == .committed {
        cursors[offset.name, default: [:]][offset.log] = offset
      }
      ending = Ending(state: state, change: change)
      state = State(head: change)
    }
    state.head = change
    state.logs.formUnion(change.logs)
    for offset in change.offsets { state.offsets[offset.log] = offset }
    states[change.id] = change.forgets ? nil : state
    return ending
  }

  /// The first difference between a server's state and the expected one; nil if there is none.
  func difference(from server: ReplicatedState) -> String? {
    let table: TransactionTable = server.transactions
    let logs: [NamedLog] = KeyedClients.logs.compactMap { server.logs[$0] }
    for id in TransactionClients.ids {
      let found: TransactionChange? = table[id]?.head
      guard found?.stamp == states[id]?.head.stamp, found?.status == states[id]?.head.status else {
        return "the transaction \(id) differs"
      }
      let name: String = KafkaGroupName.cursorPrefix + id
      for log in logs {
        let expected: CursorState? = cursors[name]?[log.id]
        let isPending: Bool = states[id]?.offsets[log.id] != nil
        guard server.cursors[name, of: log.id]?.nextOffset == expected?.nextOffset,
          server.cursors[name, of: log.id]?.metadata == expected?.metadata,
          table.hasPendingOffset(ofGroup: id, in: log.id) == isPending
        else { return "the offset of the group \(id) in \(log.name) differs" }
      }
    }
    return nil
  }
}

extension TransactionChange {
  /// The producer id and its epoch.
  var stamp: ProducerStamp { ProducerStamp(id: producer, epoch: epoch, sequence: 0) }
}

/// For the single batch in an entry.
extension ProducerBatches {
  var stamp: ProducerStamp { ProducerStamp(id: producer, epoch: epoch, sequence: batches[0]) }
  var offsets: Range<UInt64> { batches[2]..<batches[2] + batches[1] }
}
