import CommitLog
import Raft

/// Requests the packed records that a packing run wants from other servers (rule 48). One request at a time.
struct PackFetcher {
  private let id: NodeID
  private(set) var isFetching = false
  private var fetched: Pieces?
  /// Number of requests that have failed; selects the server to ask.
  private var failures = 0
  /// Number of those since the last that has succeeded.
  private var failuresInARow = 0
  /// Of the referrals since then: the time of the first, and the highest evicted entry.
  private(set) var referrals: (since: Instant, lastEvicted: UInt64)?

  init(of id: NodeID) { self.id = id }

  /// Whether the last request has failed.
  var isStalled: Bool { failuresInARow > 0 }

  func hasAskedAllInVain(members: Int) -> Bool { failuresInARow >= max(1, members - 1) }

  /// The answer that the run which begins now has to store.
  mutating func takeForRun() -> Pieces? { fetched.take() }

  /// The request that follows a run, if any.
  mutating func request(after result: PackingResult, members: [NodeID], leader: NodeID?)
    -> [MaintenanceStep]
  {
    if result.failure == .invalidPieces || result.failure?.isOfLaterVersion == true {
      (failures, failuresInARow) = (failures + 1, 1)
    }
    guard let wanted = result.wanted else {
      (failuresInARow, referrals) = (0, nil)
      return []
    }
    // If the answer was not stored, the next request waits for the next run. Other failures must not delay it: a sweep, for
    // example, fails until the requests have ended.
    guard !result.hasDroppedFetched, !isFetching, fetched == nil else { return [] }
    // The leader may be unknown to this server's log, which is old. Followers are asked first: they have more time.
    var others = members.filter { $0 != id && $0 != leader }
    if let leader, leader != id { others.append(leader) }
    guard !others.isEmpty else {
      failuresInARow = 1
      return []
    }
    isFetching = true
    return [.run(.fetch(wanted, from: others[failures % others.count]))]
  }

  mutating func answered(_ pieces: Pieces?) {
    (isFetching, fetched) = (false, pieces)
    failuresInARow = pieces == nil ? failuresInARow + 1 : 0
    if pieces == nil { failures += 1 } else { referrals = nil }
  }

  mutating func referred(by referral: Referral, at now: Instant) {
    (isFetching, failures, failuresInARow) = (false, failures + 1, 0)
    referrals = (referrals?.since ?? now, max(referrals?.lastEvicted ?? 0, referral.lastEvicted))
  }
}
