package import Maintenance

/// Where a server stands in getting the old records that the cluster has (rule 48). Whether it has room for entries is a
/// matter of its disk, which can be full in each of these states.
package enum CatchUp: Equatable, Sendable {
  case complete
  /// It may lack records before its first entry, and cannot tell yet. It counts as down, but raises no alarm.
  case unverified
  /// It fetches a missing or damaged pack, and takes entries meanwhile.
  case repair(FetchState)
  /// It fetches the packs before the leader's snapshot. No entries arrive meanwhile.
  case snapshot(FetchState)

  /// Nil unless it is certain that the server lacks records.
  package var fetch: FetchState? {
    switch self {
    case .complete, .unverified: nil
    case .repair(let state), .snapshot(let state): state
    }
  }

  var isComplete: Bool { if case .complete = self { true } else { false } }
  package var isSnapshot: Bool { if case .snapshot = self { true } else { false } }
}
