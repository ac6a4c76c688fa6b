internal import LogAPI

/// Tells new lists of servers from outdated ones: a server may know less than the one that was asked before.
struct ServerListOrder {
  /// No server that knows a leader lags by so many terms. A restore from a bucket may keep both ids, and picks a random term.
  private static let maxTermLag: UInt64 = 100

  private var newest: GetServersResponse?

  /// Whether `list` takes the place of the lists before it.
  mutating func admits(_ list: GetServersResponse) -> Bool {
    if let newest {
      // Terms compare only within a cluster. A server that is left over from a former one knows no leader.
      let isOther: Bool =
        ClusterSurvey.Identity(list).differs(from: ClusterSurvey.Identity(newest))
        || max(newest.term, list.term) - min(newest.term, list.term) > Self.maxTermLag
      let isNewer: Bool = (list.term, list.version) >= (newest.term, newest.version)
      guard isOther ? !list.leaderId.isEmpty : isNewer else { return false }
    }
    newest = list
    return true
  }
}
