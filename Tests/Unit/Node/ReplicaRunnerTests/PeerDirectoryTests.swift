import ClusterProtocol
import Raft
import Testing

@testable import ReplicaRunner

@Suite struct PeerDirectoryTests {
  private let node = NodeID(low: 2)
  private let logged = PeerAddress(host: "logged", port: 1)
  private let told = PeerAddress(host: "told", port: 2)
  private var members: [Member] {
    [Member(node, name: "b", address: "\(logged)", isLearner: false)]
  }

  @Test(arguments: [true, false])
  func `a reported address replaces that in the log for as long as it works`(works: Bool) {
    var directory = PeerDirectory()
    directory.report(told, of: node, at: .zero)
    let end = Instant.zero + PeerDirectory.reportLifetime
    let forgotten = [.zero + 1, end].map { directory.forgetReported(at: $0) { _ in works } }
    #expect(forgotten == [false, !works])
    #expect(directory.plan(for: members, linked: [node], at: end) == [node: works ? told : logged])
  }

  @Test func `the link to a removed member closes after a delay that later plans do not extend`() {
    var directory = PeerDirectory()
    let end = Instant.zero + PeerDirectory.removedLinkTime
    for now in [.zero, end] { #expect(directory.plan(for: [], linked: [node], at: now) == [:]) }
    let closed = [end, end + 1, end + 2].map { directory.takeRemoved(at: $0) }
    #expect(closed == [[], [node], []])
  }

  @Test func `a member whose removal is withdrawn keeps its link`() {
    var directory = PeerDirectory()
    _ = directory.plan(for: [], linked: [node], at: .zero)
    _ = directory.plan(for: members, linked: [node], at: .zero)
    #expect(directory.takeRemoved(at: .never) == [])
  }

  @Test func `dropped messages are reported once, and not just after a removal`() {
    var directory = PeerDirectory()
    _ = directory.plan(for: [], linked: [node], at: .zero)
    var reports = [directory.shouldReport(.nonMember, from: node)]
    _ = directory.takeRemoved(at: .never)
    for _ in 0..<2 { reports.append(directory.shouldReport(.nonMember, from: node)) }
    #expect(reports == [false, true, false])
  }

  @Test func `many unknown servers take limited memory`() {
    var directory = PeerDirectory()
    let nodes = (1...200).map { NodeID(low: $0) }
    for node in nodes { directory.report(told, of: node, at: .zero) }
    #expect(directory.reportedAddresses.count <= PeerDirectory.maxReported)
    let reports = nodes.count { directory.shouldReport(.nonMember, from: $0) }
    #expect(reports == PeerDirectory.maxRefused)
  }
}
