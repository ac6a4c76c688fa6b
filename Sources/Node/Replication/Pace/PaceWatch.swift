import Mutants
import Raft

/// Finds the voters that stay much slower than a majority, and a successor if the leader is one (rule 59).
///
/// The leader times how long each voter takes to store an entry, about once a heartbeat, and compares the medians of each
/// period. That cannot show a slow link of its own, for which all others look slow. So while anyone does, the voters also
/// measure their round trips to each other. These also show whether a successor could do without a slow leader. Times are in nanoseconds.
final class PaceWatch {
  private struct Voter {
    let node: NodeID
    /// The entry that is being timed.
    var awaited: (index: UInt64, sent: Instant)?
    var samples: [UInt64] = []
    /// The median of the last period with samples.
    var storeTime: UInt64 = .max
    /// Its own report in this period, as in `RoundTrips.reach`.
    var reach: UInt64?
    /// As in `Echo`.
    var reachWithoutLeader: UInt64 = 0
    /// How many of the periods with samples in a row have found it slow, and the last finding.
    var streak: Int = 0
    var finding: SlowServer?
    /// The last period in which it was found slow twice in a row.
    var lastSlow: Int?
  }

  /// A slow server needs this multiple of a majority's time, and `margin` more.
  private static let factor: UInt64 = 3
  private static let margin: UInt64 = 10_000_000
  /// In periods: until a leader hands over, until the alarm, and for how long a server is remembered as slow.
  private static let patience: Int = 3
  private static let untilAlarm: Int = 10
  private static let memory: Int = 60
  /// Each hand-over within this many periods of the last doubles the patience: the slowness may follow the leadership.
  private static let handOverMemory: UInt64 = 600
  private static let maxDoublings: Int = 6

  private let id: NodeID
  private let period: UInt64
  private var voters: [Voter] = []
  private var periods: Int = 0
  private var periodEnd: Instant = .zero
  private var nextBeat: Instant = .zero
  /// By how much this server's timers were late in this period. A busy leader answers late, as its successor would.
  private var lateness: [UInt64] = []
  private var handOvers: (count: Int, last: Instant) = (0, .zero)
  var roundTrips: RoundTrips
  private(set) var wantsEntry: Bool = false
  private(set) var awaitsEntries: Bool = false
  /// The period in which the measuring of round trips ends.
  private var echoesEnd: Int = 0
  /// For the alarm.
  private(set) var slowServers: [SlowServer] = []

  init(of id: NodeID, period: UInt64) {
    (self.id, self.period) = (id, period)
    roundTrips = RoundTrips(lifetime: period)
  }

  func roleChanged() {
    (voters, slowServers, periodEnd) = ([], [], .zero)
    (wantsEntry, awaitsEntries, echoesEnd) = (false, false, 0)
  }

  // MARK: Measuring

  var wantsEchoes: Bool { periods < echoesEnd }

  /// Returns true about once in an `interval`, and then times the next entry.
  /// - Parameter late: by how much the leader's timer is late.
  func beat(lateness late: UInt64?, interval: UInt64, at now: Instant) -> Bool {
    guard now >= nextBeat else { return false }
    (nextBeat, wantsEntry) = (now + max(interval * 3 / 4, period / 100), true)
    if let late { lateness.append(late) }
    return true
  }

  func sent(_ index: UInt64, at now: Instant) {
    for place in voters.indices where voters[place].awaited == nil {
      voters[place].awaited = (index, now)
    }
    (wantsEntry, awaitsEntries) = (false, true)
  }

  func stored(through index: UInt64, on node: NodeID, at now: Instant) {
    guard awaitsEntries, let place = place(of: node), let awaited = voters[place].awaited,
      awaited.index <= index
    else { return }
    voters[place].samples.append(now.since(awaited.sent))
    voters[place].awaited = nil
    awaitsEntries = voters.contains { $0.awaited != nil }
  }

  func heard(reach: UInt64, withoutLeader: UInt64, from node: NodeID) {
    guard let place = place(of: node) else { return }
    if reach > 0 { voters[place].reach = reach }
    voters[place].reachWithoutLeader = withoutLeader
  }

  private func place(of node: NodeID) -> Int? { voters.indices.first { voters[$0].node == node } }

  // MARK: Judging

  /// Ends the period if it is over. Returns the server that should lead in this one's place, and why.
  func judge(_ membership: Membership, at now: Instant, canLead: (NodeID) -> Bool)
    -> (successor: NodeID, reason: SlowServer)?
  {
    guard now >= periodEnd else { return nil }
    (periods, periodEnd) = (periods + 1, now + period)
    voters = membership.voters.map { node in place(of: node).map { voters[$0] } ?? Voter(node: node)
    }
    defer {
      for place in voters.indices {
        (voters[place].samples, voters[place].reach) = ([], nil)
        voters[place].reachWithoutLeader = 0
      }
      lateness = []
    }
    guard let own = place(of: id) else { return nil }
    voters[own].reach = roundTrips.reach(membership, at: now)
    compare(quorum: membership.quorum, at: now)
    if now.since(handOvers.last) / period > Self.handOverMemory { handOvers.count = 0 }
    guard let reason = voters[own].finding, !voters[own].samples.isEmpty,
      voters[own].streak >= Self.patience << min(handOvers.count, Self.maxDoublings),
      let successor = successor(for: reason, at: now, canLead),
      !Mutant.slowLeaderStays.isOn
    else { return nil }
    (handOvers, voters[own].streak) = ((handOvers.count + 1, now), 0)
    return (successor, reason)
  }

  private func compare(quorum: Int, at now: Instant) {
    for place in voters.indices where !voters[place].samples.isEmpty {
      voters[place].storeTime =
        voters[place].samples.sorted()[(voters[place].samples.count - 1) / 2]
    }
    let store: UInt64 = voters.map { time(of: $0, .disk, at: now) }.sorted()[quorum - 1]
    let reach: UInt64 = voters.map { time(of: $0, .link, at: now) }.sorted()[quorum - 1]
    for place in voters.indices {
      var voter: Voter = voters[place]
      if !voter.samples.isEmpty {
        voter.finding = finding(of: voter, store: store, reach: reach, at: now)
        voter.streak = voter.finding == nil ? 0 : voter.streak + 1
        if voter.streak > 1 { voter.lastSlow = periods }
      }
      if let last = voter.lastSlow, periods - last > Self.memory {
        (voter.lastSlow, voter.streak) = (nil, 0)
      }
      voters[place] = voter
    }
    slowServers = voters.compactMap { $0.streak >= Self.untilAlarm ? $0.finding : nil }
    if voters.contains(where: { !$0.samples.isEmpty && $0.storeTime > Self.margin }) {
      echoesEnd = periods + Self.patience
    }
  }

  /// A voter that has stopped answering is as slow as its silence.
  private func time(of voter: Voter, _ cause: SlowServer.Cause, at now: Instant) -> UInt64 {
    guard cause == .disk else { return voter.reach ?? .max }
    return max(voter.storeTime, voter.awaited.map { now.since($0.sent) } ?? 0)
  }

  private func finding(of voter: Voter, store: UInt64, reach: UInt64, at now: Instant)
    -> SlowServer?
  {
    let late: UInt64 =
      voter.node == id && !lateness.isEmpty ? lateness.sorted()[lateness.count * 3 / 4] : 0
    if let own = voter.reach, isSlow(own - min(own, Self.factor * late), against: reach) {
      return SlowServer(node: voter.node, cause: .link, time: own, usual: reach)
    }
    guard isSlow(voter.storeTime, against: store) else { return nil }
    let isFar: Bool = roundTrips.time(to: voter.node, at: now) ?? 0 > voter.storeTime / 2
    return SlowServer(
      node: voter.node, cause: isFar ? .link : .disk, time: voter.storeTime, usual: store)
  }

  private func isSlow(_ time: UInt64, against usual: UInt64) -> Bool {
    time > Self.margin
      && ((time - Self.margin) / Self.factor > usual || Mutant.handsOverAmongEquals.isOn)
  }

  /// The fastest voter, of those that have not been slow themselves of late, and whose commits would not wait for this one.
  private func successor(
    for reason: SlowServer, at now: Instant, _ canLead: (NodeID) -> Bool
  )
    -> NodeID?
  {
    voters.filter {
      $0.node != id && ($0.lastSlow == nil && $0.finding == nil || Mutant.handsOverAmongEquals.isOn)
        && isSlow(reason.time, against: time(of: $0, reason.cause, at: now)) && canLead($0.node)
        && (isSlow(reason.time, against: $0.reachWithoutLeader)
          || Mutant.handsOverAcrossCut.isOn)
    }.min { time(of: $0, .disk, at: now) < time(of: $1, .disk, at: now) }?.node
  }
}
