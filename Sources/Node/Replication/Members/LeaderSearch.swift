package import ClusterProtocol
import Raft

/// The result of asking other servers for the leader, after this server has known none for a long time.
package enum LeaderAbsence: Equatable, Sendable {
  /// No other server knows a leader either.
  case writesStopped
  /// The cluster has a leader, which has removed this server or cannot reach it. `members` starts with the leader.
  case cutOffFromLeader(members: [Member])
}

/// Decides when a server without a leader asks the others for one, and what their answer means.
struct LeaderSearch {
  /// Number of election timeouts without a leader after which this server asks the others who leads.
  private static let timeouts: UInt64 = 5

  private let id: NodeID
  private let patience: UInt64
  /// When this server lost its leader, or last asked other servers for one; nil while a leader is known.
  private var since: Instant?
  private(set) var absence: LeaderAbsence?

  init(of id: NodeID, electionTimeout: UInt64) {
    (self.id, patience) = (id, Self.timeouts * electionTimeout)
  }

  var isRunning: Bool { since != nil }
  /// Time at which to ask the other servers who the leader is.
  var due: Instant { since.map { $0 + patience } ?? .never }

  /// A server that is no member asks, too, because its clients may know no other server.
  mutating func search(among members: [Member], at now: Instant) -> ReplicaEffect? {
    if since == nil { since = now }
    guard now >= due else { return nil }
    // Wait as long again before asking the next time.
    since = now
    return .askForLeader(members.filter { $0.id != id })
  }

  mutating func end() -> ReplicaEffect? { since.take() == nil ? nil : find(nil) }

  /// - Parameter answer: the members with their leader first, or nil if no server knows a leader.
  mutating func heard(_ answer: [Member]?, members: [Member]) -> ReplicaEffect? {
    guard since != nil else { return nil }
    // An answer that names this server as the leader is outdated: it has lost leadership.
    if let answer, answer.first?.id != id { return find(.cutOffFromLeader(members: answer)) }
    return find(members.contains { $0.id == id } ? .writesStopped : nil)
  }

  private mutating func find(_ new: LeaderAbsence?) -> ReplicaEffect? {
    defer { absence = new }
    return new == absence ? nil : .leaderAbsence(new, before: absence)
  }
}
