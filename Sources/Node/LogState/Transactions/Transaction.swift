package import ClusterProtocol

/// One transactional id of Kafka's clients, and its open transaction. `OpenRecords` has the records.
package struct Transaction: Sendable, Keyed {
  /// Names a pending offset.
  struct Place: Comparable, Keyed {
    let cursor: String
    let log: UInt64
    let producer: UInt64

    var key: Place { self }

    static func < (left: Place, right: Place) -> Bool {
      (left.cursor, left.log, left.producer) < (right.cursor, right.log, right.producer)
    }
  }

  /// What a log or a group counts for in `openBytes`, without its name.
  private static let bytesOfItem: Int = 32

  /// Producer, epoch, status and times. Each change replaces them, so it starts as a copy of this.
  package private(set) var head: TransactionChange = TransactionChange()
  /// Some may have been deleted since.
  package private(set) var logs: Set<UInt64> = []
  package private(set) var groups: Set<String> = []
  private(set) var pending: SortedMap<Place, CursorState> = SortedMap()
  /// At least the serialized size of logs, groups and offsets.
  package private(set) var openBytes: Int = 0

  var key: UInt64 { head.producer }
  package var id: String { head.id }
  package var isOpen: Bool { head.status == .open }
  /// When the open transaction times out, by the leaders' `IdleClock`.
  package var deadline: UInt64 { head.since &+ UInt64(head.timeoutMs) * 1_000_000 }
  /// The cursors that a commit stores, or removes if their revision is 0.
  package var offsets: [CursorState] { pending.values }
  package var offsetCount: Int { pending.count }
  /// At least the serialized size of `head`.
  var headBytes: Int { 80 + id.utf8.count + head.subject.utf8.count }

  var state: TransactionChange {
    var state: TransactionChange = head
    (state.logs, state.groups, state.offsets) = (logs.sorted(), groups.sorted(), offsets)
    return state
  }

  package func ends(by change: TransactionChange) -> Bool {
    guard isOpen else { return false }
    return change.forgets || change.status != .open || change.producer != head.producer
      || change.epoch != head.epoch
  }

  func place(of offset: CursorState) -> Place {
    Place(cursor: offset.name, log: offset.log, producer: head.producer)
  }

  mutating func apply(_ change: TransactionChange) {
    if ends(by: change) { self = Transaction() }
    let started: UInt64 = isOpen ? head.started : change.started
    head = change
    (head.logs, head.groups, head.offsets, head.started) = ([], [], [], 0)
    guard isOpen else { return }
    head.started = started
    let known: Int = logs.count
    if known == 0 { logs = Set(change.logs) } else { logs.formUnion(change.logs) }
    openBytes += (logs.count - known) * Self.bytesOfItem
    for group in change.groups where groups.insert(group).inserted {
      openBytes += Self.bytesOfItem + group.utf8.count
    }
    for offset in change.offsets {
      let key: Place = place(of: offset)
      openBytes += offset.bytes - (pending[key]?.bytes ?? 0)
      pending[key] = offset
    }
  }
}
