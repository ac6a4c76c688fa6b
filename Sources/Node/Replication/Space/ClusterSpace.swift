package import ClusterProtocol
import Raft

/// What a server reports about its disk in its replies to heartbeats and to requests for votes.
package struct SpaceReport: Sendable, Equatable {
  package var room: Room
  /// As in `SpacePlan`.
  var window: UInt64
  /// Whether the disk is full or nearly so, and cleaning finds nothing more to free.
  var isExhausted: Bool
  /// Whether not even a deletion fits, or the snapshot that has to come before it.
  var isBlocked = false
  /// The sender's, unless they are the standard ones. The array is a box, which keeps packets small.
  var retention: [RetentionDefaults] = []
}

extension SpaceReport {
  /// Nil if the message has none.
  package init?(_ message: PeerMessage) {
    guard message.spaceWindow > 0 else { return nil }
    self.init(
      room: Room(records: message.recordRoom, commands: message.commandRoom),
      window: message.spaceWindow, isExhausted: message.isExhausted,
      isBlocked: message.isBlocked, retention: message.retention.map { [$0] } ?? [])
  }

  package func write(to message: inout PeerMessage) {
    (message.recordRoom, message.commandRoom) = (room.records, room.commands)
    (message.isBlocked, message.retention) = (isBlocked, retention.first)
    (message.spaceWindow, message.isExhausted) = (window, isExhausted)
  }
}

/// What a leader knows about the disks of the other members. A silent one neither has room nor counts as full.
struct ClusterSpace {
  private struct Peer {
    let node: NodeID
    let report: SpaceReport
    let heard: Instant
    /// The leader's `SpaceLedger.appended` that the report is taken to include.
    let appended: UInt64
    /// Bytes of entries sent since.
    var sent: UInt64 = 0
    var isVoter = false
  }

  private var peers: [Peer] = []
  private var quorum = 1
  private var voters: Int = 1
  /// When this server's role changed, while the first reports may still be on their way.
  private var newSince: Instant?
  /// The smallest of all members.
  private(set) var window = Room.unlimited.records
  /// Whether a majority of the voters is exhausted.
  private(set) var isExhausted: Bool = false
  /// Whether commits depend on a follower without room for records.
  private(set) var needsFullVoter: Bool = false
  /// The servers whose connections have closed since their last report.
  private var disconnected: [NodeID] = []

  mutating func lostConnection(to node: NodeID) {
    if !disconnected.contains(node) { disconnected.append(node) }
  }

  mutating func heard(_ report: SpaceReport, from node: NodeID, appended: UInt64, at now: Instant) {
    peers.removeAll { $0.node == node }
    disconnected.removeAll { $0 == node }
    peers.append(Peer(node: node, report: report, heard: now, appended: appended))
  }

  /// Forgets servers that are no members, or have been silent for `timeout` nanoseconds.
  /// - Parameter isExhausted: as in `SpaceReport`, for this server.
  mutating func update(
    _ membership: Membership, isExhausted: Bool, timeout: UInt64, at now: Instant
  ) {
    peers.removeAll { now.since($0.heard) > timeout || !membership.contains($0.node) }
    for place in peers.indices { peers[place].isVoter = membership.isVoter(peers[place].node) }
    quorum = membership.quorum
    voters = membership.voters.count
    if let newSince, now.since(newSince) > timeout { self.newSince = nil }
    window = peers.reduce(Room.unlimited.records) { $1.isVoter ? min($0, $1.report.window) : $0 }
    let exhausted = peers.count { $0.isVoter && $0.report.isExhausted } + (isExhausted ? 1 : 0)
    self.isExhausted = exhausted >= quorum
    disconnected.removeAll { !membership.contains($0) }
    let full: Int = peers.count {
      $0.isVoter && ($0.report.room.records == 0 || $0.report.isBlocked)
    }
    needsFullVoter =
      full > 0 && peers.count { $0.isVoter && !disconnected.contains($0.node) } + 1 - full < quorum
  }

  mutating func roleChanged(at now: Instant) { newSince = now }

  func report(of node: NodeID) -> SpaceReport? { peers.first { $0.node == node }?.report }

  func isSilent(_ node: NodeID) -> Bool {
    disconnected.contains(node) || newSince == nil && report(of: node) == nil
  }

  private func room(_ peer: Peer, _ appended: UInt64) -> Room {
    peer.report.room.less(appended - min(appended, peer.appended))
  }

  /// Whether `fits` is true for enough voters to commit with the leader. Also if too few respond: then space is not what lacks.
  func hasMajority(appended: UInt64, where fits: (Room) -> Bool) -> Bool {
    var (responding, fitting) = (1, 1)
    for peer in peers where peer.isVoter {
      responding += 1
      if fits(room(peer, appended)) { fitting += 1 }
    }
    // A full voter may be the first to answer a new leader. Writes then wait for the others, by `needsLaggingVoter`.
    let awaited: Int = newSince == nil ? 0 : max(0, voters - responding)
    return fitting + awaited >= quorum || responding < quorum
  }

  /// Whether a commit would have to wait for a voter that lags, or use one for which `fits` is false. The room of the first
  /// says little: it has older entries to store.
  func needsLaggingVoter(appended: UInt64, isCurrent: (NodeID) -> Bool, where fits: (Room) -> Bool)
    -> Bool
  {
    peers.contains { $0.isVoter && !fits(room($0, appended)) }
      && peers.count { $0.isVoter && fits(room($0, appended)) && isCurrent($0.node) } + 1 < quorum
  }

  /// For commands, as reported.
  func room(of node: NodeID) -> UInt64 {
    peers.first { $0.node == node }?.report.room.commands ?? .max
  }

  var leastRoom: UInt64 { peers.reduce(UInt64.max) { min($0, $1.report.room.records) } }

  func leastCommands(appended: UInt64) -> UInt64 {
    peers.reduce(UInt64.max) { min($0, room($1, appended).commands) }
  }

  /// Whether a majority without the leader can store a deletion.
  var othersCanDelete: Bool { peers.count { $0.isVoter && !$0.report.isBlocked } >= quorum }

  /// The voters with room for `bytes` of records, the roomiest first, if they are a majority without the leader.
  func successors(withRoomFor bytes: UInt64, appended: UInt64) -> [NodeID] {
    let able = peers.filter { $0.isVoter && room($0, appended).records > bytes }
    return able.count < quorum
      ? [] : able.sorted { $0.report.room.records > $1.report.room.records }.map(\.node)
  }

  mutating func sent(_ bytes: Int, to node: NodeID) {
    for place in peers.indices where peers[place].node == node {
      peers[place].sent += UInt64(bytes)
    }
  }

  /// Whether a follower has been sent less than it has room for.
  func hasRoomLeft(_ node: NodeID) -> Bool {
    peers.allSatisfy { $0.node != node || $0.sent < $0.report.room.commands }
  }

  /// Whether the voters that have room left are no majority with the leader.
  var lacksRoomToCommit: Bool {
    peers.count { $0.isVoter && $0.sent < $0.report.room.commands } + 1 < quorum
  }
}
