import ClusterProtocol
import Raft
import TLS

/// The links to other servers. A class, because a link that ends makes the replica send on the others. Confined to one event loop.
final class PeerLinks {
  private var links: [NodeID: PeerLink] = [:] {
    didSet { (hasReachedAll, list) = (false, Array(links)) }
  }
  /// `links` again: there are so few that a search is faster than hashing.
  private var list: [(key: NodeID, value: PeerLink)] = []
  private var directory = PeerDirectory()
  private var reached: Set<NodeID> = [] { didSet { hasReachedAll = false } }
  private(set) var hasReachedAll = false

  subscript(node: NodeID) -> PeerLink? { list.first { $0.key == node }?.value }

  var reportedAddresses: [PeerAddress] { directory.reportedAddresses }

  func isConnected(_ node: NodeID) -> Bool { links[node]?.isConnected == true }

  /// Servers to which this one has a connection, or had one since `keepOpen`. Without that, a bad connection could change
  /// the list of servers, which clients are sent, many times a second.
  func reachable() -> Set<NodeID> {
    guard !hasReachedAll else { return reached }
    for (node, link) in links where link.isConnected { reached.insert(node) }
    hasReachedAll = links.keys.allSatisfy(reached.contains)
    return reached
  }

  /// Opens the links that are missing, and replaces those whose address has changed.
  func connect(to others: [Member], at now: Instant, open: (NodeID, PeerAddress) -> PeerLink) {
    let wanted = directory.plan(for: others, linked: Set(links.keys), at: now)
    for (node, address) in wanted where links[node]?.address != address {
      links[node]?.close()
      links[node] = open(node, address)
    }
  }

  /// Takes the address that a server has told, unless its link works. Returns whether `connect` is due.
  func report(_ address: PeerAddress, of node: NodeID, at now: Instant) -> Bool {
    guard links[node]?.address != address, !isConnected(node) else { return false }
    directory.report(address, of: node, at: now)
    return true
  }

  /// Closes the links to removed members, and gives up reported addresses that do not work. Returns whether `connect` is due.
  func expire(at now: Instant) -> Bool {
    for node in directory.takeRemoved(at: now) { links.removeValue(forKey: node)?.close() }
    return directory.forgetReported(at: now, isConnected: isConnected)
  }

  func flushEntriesToHalf() {
    for (_, link) in list.prefix((list.count + 1) / 2) { link.flushEntries() }
  }

  func flushEntries() {
    for (_, link) in list { link.flushEntries() }
  }

  /// Reopens broken links.
  func keepOpen() {
    for link in links.values { link.keepOpen() }
    reached = []
  }

  func shouldReport(_ refusal: MessageRejection, from node: NodeID) -> Bool {
    directory.shouldReport(refusal, from: node)
  }

  func replaceTLS(_ context: TLSContext) {
    for link in links.values { link.replaceTLS(context) }
  }

  func closeAll() {
    for link in links.values { link.close() }
    links.removeAll()
  }
}
