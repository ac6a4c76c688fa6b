import ClusterProtocol
import Raft

/// Decides to which servers this one has links, and at which addresses.
struct PeerDirectory {
  /// How long the link to a removed member stays open, in nanoseconds. It has to learn of its removal, which may not be
  /// committed yet.
  static let removedLinkTime: UInt64 = 2_000_000_000
  /// How long to try a reported address, in nanoseconds.
  static let reportLifetime: UInt64 = 10_000_000_000
  static let maxReported = 16
  static let maxRefused = 64

  /// A server whose messages were dropped, and the reason.
  private struct Refused: Hashable {
    var node: NodeID
    var refusal: MessageRejection
  }

  /// Addresses that other servers have told, and when. The log has none of a leader that is just adding this server, and
  /// an old one of a member that has moved.
  private var reported: [NodeID: (address: PeerAddress, at: Instant)] = [:]
  /// Removed members whose link is still open, with the time of their removal.
  private var removed: [NodeID: Instant] = [:]
  private var refused: Set<Refused> = []

  var reportedAddresses: [PeerAddress] { reported.values.map(\.address) }

  mutating func report(_ address: PeerAddress, of node: NodeID, at now: Instant) {
    if reported.count >= Self.maxReported { reported.removeAll() }
    reported[node] = (address, now)
  }

  /// Returns the links that this server needs. The other servers in `linked` count as removed.
  mutating func plan(for others: [Member], linked: Set<NodeID>, at now: Instant) -> [NodeID:
    PeerAddress]
  {
    var wanted = reported.mapValues(\.address)
    for member in others where wanted[member.id] == nil {
      wanted[member.id] = PeerAddress(member.address)
    }
    let gone = linked.subtracting(others.map(\.id)).subtracting(reported.keys)
    removed = Dictionary(uniqueKeysWithValues: gone.map { ($0, removed[$0] ?? now) })
    return wanted
  }

  /// Returns the removed members whose links are due to be closed, each once.
  mutating func takeRemoved(at now: Instant) -> [NodeID] {
    let due = removed.filter { now.since($0.value) > Self.removedLinkTime }.map(\.key)
    for node in due { removed[node] = nil }
    return due
  }

  /// Forgets the reported addresses that do not work. Returns whether there were any.
  mutating func forgetReported(at now: Instant, isConnected: (NodeID) -> Bool) -> Bool {
    let before = reported.count
    reported = reported.filter {
      isConnected($0.key) || now.since($0.value.at) < Self.reportLifetime
    }
    return reported.count < before
  }

  /// Whether to report that a server's messages are dropped: once for each server and reason. A server that was just
  /// removed may not know it yet, so its messages are no reason for a report.
  mutating func shouldReport(_ refusal: MessageRejection, from node: NodeID) -> Bool {
    removed[node] == nil && refused.count < Self.maxRefused
      && refused.insert(Refused(node: node, refusal: refusal)).inserted
  }
}
