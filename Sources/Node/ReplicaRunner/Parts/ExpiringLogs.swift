import Synchronization

/// Tells readers when a log begins to expire when idle. Confined to one event loop, except `version`.
final class ExpiringLogs {
  /// Empty after a start or a snapshot: adding a log again only makes readers look at their logs once more.
  private var known: Set<UInt64> = []
  private let additions = Atomic(0)

  var version: Int { additions.load(ordering: .acquiring) }

  /// - Parameter ids: of the logs that have changed; nil if any may have.
  func note(_ ids: [UInt64]?, expires: (UInt64) -> Bool) {
    var hasNew = ids == nil
    if ids == nil { known = [] }
    for id in ids ?? [] {
      if expires(id) {
        if known.insert(id).inserted { hasNew = true }
      } else if !known.isEmpty {
        known.remove(id)
      }
    }
    if hasNew { additions.add(1, ordering: .releasing) }
  }
}
