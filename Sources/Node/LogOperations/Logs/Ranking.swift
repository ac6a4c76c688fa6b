import LogAPI

/// A page of a sorted list.
package struct Ranking<Item: Sendable>: Sendable {
  package let items: [Item]
  /// The length of the whole list.
  package let total: Int

  package init(items: [Item], total: Int) { (self.items, self.total) = (items, total) }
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
