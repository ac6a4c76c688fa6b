package import ClusterProtocol

/// The transactional ids of Kafka's clients. Part of the replicated state (rule 56).
///
/// It has no limits of its own: the leader's entries say which ids are forgotten.
package struct TransactionTable: Sendable {
  /// An amount that has a limit in the cluster, and one for each subject.
  package struct Usage: Sendable {
    package private(set) var total: Int = 0
    package private(set) var subjects: SubjectCounts = SubjectCounts()

    fileprivate mutating func add(_ amount: Int, to subject: String) {
      total += amount
      if amount != 0 { subjects.add(amount, to: subject) }
    }
  }

  private struct Name: Keyed {
    let key: String
    let producer: UInt64
  }

  /// By the producer id.
  private var items: SortedTree<Transaction> = SortedTree()
  private var names: SortedTree<Name> = SortedTree()
  /// Deadline and producer id. Invariant: has the open ones, and `idle` the others.
  private var deadlines: SortedTree<NumberPair> = SortedTree()
  private var idle: IdleOrder<UInt64> = IdleOrder()
  private var pending: SortedTree<Transaction.Place> = SortedTree()
  package private(set) var usage: (ids: Usage, idBytes: Usage, open: Usage, openBytes: Usage) = (
    Usage(), Usage(), Usage(), Usage()
  )
  package private(set) var pendingOffsets: Usage = Usage()

  package init(_ states: [TransactionChange] = []) { for state in states { apply(state) } }

  package var count: Int { items.count }
  package var isEmpty: Bool { items.count == 0 }
  package var openCount: Int { deadlines.count }
  /// By their ids.
  package var all: [Transaction] { names.all.compactMap { items[$0.producer] } }
  /// By their deadlines.
  package var open: [Transaction] { deadlines.all.compactMap { items[$0.minor] } }
  package var nextToTimeOut: Transaction? {
    deadlines.first(from: NumberPair(0, 0)).flatMap { items[$0.minor] }
  }
  /// The changes that create this table, by their producer ids.
  package var states: [TransactionChange] { items.all.map(\.state) }

  /// Looks at all ids; 0 if there is none.
  var latestUse: UInt64 {
    var latest: UInt64 = 0
    items.scan { latest = max(latest, $0.pointee.head.since) }
    return latest
  }

  package subscript(id: String) -> Transaction? { names[id].flatMap { items[$0.producer] } }
  package subscript(producer producer: UInt64) -> Transaction? { items[producer] }

  /// The id without an open transaction that is idle for longest: of a subject, or of all.
  package func idlest(of subject: String = "") -> Transaction? {
    idle.idlest(of: subject, from: 0).flatMap { items[$0] }
  }

  // MARK: Pending offsets

  package func hasPendingOffsets(ofGroup name: String) -> Bool {
    firstPendingLog(ofGroup: name, from: 0) != nil
  }

  package func hasPendingOffset(ofGroup name: String, in log: UInt64) -> Bool {
    firstPendingLog(ofGroup: name, from: log) == log
  }

  package func pendingLogs(ofGroup name: String) -> [UInt64] {
    var logs: [UInt64] = []
    while let log = firstPendingLog(ofGroup: name, from: logs.last.map { $0 + 1 } ?? 0) {
      logs.append(log)
    }
    return logs
  }

  private func firstPendingLog(ofGroup name: String, from log: UInt64) -> UInt64? {
    guard pending.count > 0 else { return nil }
    let cursor: String = KafkaGroupName.cursorPrefix + name
    return pending.first(from: Transaction.Place(cursor: cursor, log: log, producer: 0))
      .flatMap { $0.cursor == cursor ? $0.log : nil }
  }

  // MARK: Changes

  /// Returns the transaction that the change ends.
  @discardableResult
  package mutating func apply(_ change: TransactionChange) -> Transaction? {
    let old: Transaction? = self[change.id]
    let ended: Transaction? = old?.ends(by: change) == true ? old : nil
    for place in ended?.pending.keys ?? [] { pending.remove(place) }
    if let old {
      register(old, times: -1)
      if change.forgets || change.producer != old.key {
        items.remove(old.key)
        names.remove(old.id)
      }
    }
    guard !change.forgets else { return ended }
    var new: Transaction = old ?? Transaction()
    new.apply(change)
    if old?.key == new.key {
      items.change(new.key) { $0 = new }
    } else {
      items.insert(new)
      names.insert(Name(key: new.id, producer: new.key))
    }
    register(new, times: 1)
    for offset in change.offsets where new.isOpen { pending.insert(new.place(of: offset)) }
    return ended
  }

  /// Adds an id to the sums and to its order, or removes it if `times` is -1.
  private mutating func register(_ item: Transaction, times: Int) {
    let subject: String = item.head.subject
    usage.ids.add(times, to: subject)
    usage.idBytes.add(times * item.headBytes, to: subject)
    usage.open.add(item.isOpen ? times : 0, to: subject)
    usage.openBytes.add(times * item.openBytes, to: subject)
    pendingOffsets.add(times * item.offsetCount, to: subject)
    switch (item.isOpen, times > 0) {
    case (true, true): deadlines.insert(NumberPair(item.deadline, item.key))
    case (true, false): deadlines.remove(NumberPair(item.deadline, item.key))
    case (false, true): idle.insert(item.key, of: subject, idleFrom: item.head.since)
    case (false, false): idle.remove(item.key, of: subject, idleFrom: item.head.since)
    }
  }
}
