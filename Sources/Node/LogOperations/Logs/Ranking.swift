package import LogAPI

/// A page of a sorted list.
package struct Ranking<Item: Sendable>: Sendable {
  package let items: [Item]
  /// The length of the whole list.
  package let total: Int
}

/// An order of logs. Equal ones are in the order of their names.
package struct LogOrder: Sendable {
  package enum Key: String, Sendable {
    case name, records, bytes, written
  }

  let key: Key
  let isDescending: Bool

  package init(_ key: Key, isDescending: Bool) {
    self.key = key
    self.isDescending = isDescending
  }
}

/// Something that reads logs, and whose position the cluster stores.
package enum ConsumerSummary: Sendable {
  /// Only a group of Kafka clients has `unread`.
  case group(GroupInfo, unread: UnreadTotal?)
  /// The sum of a name's cursors in `partitions` logs, of which `begun` have one.
  case cursor(CursorInfo, partitions: Int, begun: Int)

  /// Higher for a consumer that needs attention sooner.
  fileprivate var urgency: (trouble: Int, lag: UInt64, lost: UInt64) {
    switch self {
    case .group(let group, let unread):
      let isStuck: Bool = group.blockedSlots > 0 || group.isolatedSlots > 0 || group.failing
      let awaitsOperator: Bool = group.deadLettersWaiting > 0 || group.paused
      return (isStuck ? 2 : awaitsOperator ? 1 : 0, unread?.records ?? group.lag, group.lost)
    case .cursor(let cursor, _, _): return (0, cursor.lag, cursor.lost)
    }
  }
}

extension Ranking where Item == ConsumerSummary {
  /// Groups in trouble first, then by lag. Equal ones keep their order.
  init(_ all: [ConsumerSummary], places: Range<Int>) {
    let urgencies = all.map(\.urgency)
    let sorted = all.indices.sorted { urgencies[$0] > urgencies[$1] }
    self.init(items: sorted[places.clamped(to: all.indices)].map { all[$0] }, total: all.count)
  }
}

extension Ranking where Item == LogSummary {
  /// Describes only the logs at `places`. May wait for the disk.
  init(
    _ list: LogList, by order: LogOrder, places: Range<Int>, _ attempt: ReaderThread.Attempt,
    describe: (ListedLog) -> LogSummary
  ) {
    if order.key == .name, let page = list.page(at: places, isDescending: order.isDescending) {
      self.init(items: page.items.map(describe), total: page.total)
      return
    }
    let all: [ListedLog] = list.all()
    let keys = all.enumerated().map { place, log -> UInt64 in
      switch order.key {
      case .name: return UInt64(place)
      case .records: return log.records
      case .bytes: return log.storage(attempt).bytes
      case .written: return log.storage(attempt).written
      }
    }
    let sorted = all.indices.sorted {
      order.isDescending ? keys[$0] > keys[$1] : keys[$0] < keys[$1]
    }
    self.init(
      items: sorted[places.clamped(to: all.indices)].map { describe(all[$0]) },
      total: all.count)
  }
}
