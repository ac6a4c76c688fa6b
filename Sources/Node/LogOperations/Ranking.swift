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
  case group(GroupInfo)
  case cursor(CursorInfo)

  /// Higher for a consumer that needs attention sooner.
  fileprivate var urgency: (blocked: UInt32, lag: UInt64, lost: UInt64) {
    switch self {
    case .group(let group): (min(1, group.blockedSlots), group.lag, group.lost)
    case .cursor(let cursor): (0, cursor.lag, cursor.lost)
    }
  }
}

extension Ranking where Item == ConsumerSummary {
  /// Blocked groups first, then by lag. Equal ones keep their order.
  init(_ all: [ConsumerSummary], places: Range<Int>) {
    let urgencies = all.map(\.urgency)
    let sorted = all.indices.sorted { urgencies[$0] > urgencies[$1] }
    self.init(items: sorted[places.clamped(to: all.indices)].map { all[$0] }, total: all.count)
  }
}

extension Ranking where Item == LogInfo {
  /// Describes only the logs at `places`. May wait for the disk.
  /// - Parameter all: in the order of their names.
  init(_ all: [LogHandle], by order: LogOrder, places: Range<Int>, in core: LogServiceCore) {
    var info = LogInfo()
    let keys = all.enumerated().map { place, log -> UInt64 in
      switch order.key {
      case .name: return UInt64(place)
      case .records: return log.offsets.upperBound - log.offsets.lowerBound
      case .bytes, .written:
        log.describeStorage(in: &info, folderCreated: 0)
        return order.key == .bytes ? info.bytes : info.lastTimestampUnixNano
      }
    }
    let sorted = all.indices.sorted {
      order.isDescending ? keys[$0] > keys[$1] : keys[$0] < keys[$1]
    }
    self.init(
      items: sorted[places.clamped(to: all.indices)].map { core.describe(all[$0]) },
      total: all.count)
  }
}
