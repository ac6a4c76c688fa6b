import ClusterProtocol
import Raft
import Testing

@Suite struct BootstrapTests {
  /// Seeds of the random schedules. A seed that has failed once is added.
  static let schedules = Array(0..<400 as Range<UInt64>)

  @Test func `a server that is called by members of a cluster founds no other one`() {
    let own = Member(NodeID(low: 1), name: "a", address: "a:1", isLearner: false)
    var bootstrap = ClusterBootstrap(
      own, expected: 1, seeds: 0, listensUntil: Instant(nanoseconds: 5))
    func next(at time: UInt64) -> ClusterBootstrap.Step? {
      bootstrap.next(at: Instant(nanoseconds: time)) { ("c", "l", 1) }
    }
    #expect(next(at: 4) == nil, "it listens first")
    bootstrap.isCalled = true
    #expect(next(at: 5) == nil)
    bootstrap.isCalled = false
    #expect(next(at: 5) != nil)
  }

  @Test(arguments: schedules)
  func `three servers form one cluster, despite crashes and lost messages`(seed: UInt64) throws {
    var world = BootstrapWorld(["a", "b", "c"], seeds: [0, 1, 2], expected: 3, seed: seed)
    world.run(turns: 300, faults: true)
    #expect(world.clusters.count <= 1, "seed \(seed)")
    world.run(turns: 3000, faults: false)
    #expect(world.clusters.count == 1, "seed \(seed)")
    let all = world.servers.allSatisfy { $0.formed?.clusterID == world.clusters.first }
    #expect(all, "seed \(seed)")
    #expect(world.servers.count(where: \.hasFounded) == 3, "seed \(seed)")
  }

  @Test(arguments: schedules)
  func `six servers that expect three initial members never form two clusters`(seed: UInt64) throws
  {
    var world = BootstrapWorld(
      ["f", "e", "d", "c", "b", "a"], seeds: [0, 2, 4], expected: 3, seed: seed)
    world.run(turns: 600, faults: true)
    #expect(world.clusters.count <= 1, "seed \(seed)")
    world.run(turns: 6000, faults: false)
    #expect(world.clusters.count == 1, "seed \(seed)")
    let all = world.servers.allSatisfy { $0.formed?.clusterID == world.clusters.first }
    #expect(all, "seed \(seed)")
    #expect(world.servers.count(where: \.hasFounded) == 3, "seed \(seed)")
  }

  @Test(arguments: schedules)
  func `three servers form a cluster while a fourth one only joins`(seed: UInt64) {
    // The server that only joins may have the lowest name, and may be at a seed address.
    var world = BootstrapWorld(
      ["b", "c", seed % 3 == 0 ? "a" : "bb", "d"],
      seeds: seed % 2 == 0 ? [0, 1, 3] : [0, 1, 2, 3], expected: 3,
      seed: seed)
    world.servers[2].onlyJoins = true
    world.run(turns: 300, faults: true, undecided: seed % 4 < 2 ? 2 : nil)
    #expect(world.clusters.count <= 1, "seed \(seed)")
    world.crash(2)
    world.servers[2].onlyJoins = true
    world.run(turns: 6000, faults: false)
    #expect(world.clusters.count == 1, "seed \(seed)")
    let all = world.servers.allSatisfy { $0.formed?.clusterID == world.clusters.first }
    #expect(all, "seed \(seed)")
    #expect(world.servers.count(where: \.hasFounded) == 3, "seed \(seed)")
  }

  @Test(arguments: schedules.prefix(50))
  func `no cluster is formed while two servers have the same name`(seed: UInt64) {
    var world = BootstrapWorld(["a", "b", "b"], seeds: [0, 1, 2], expected: 3, seed: seed)
    world.run(turns: 2000, faults: false)
    #expect(world.clusters.isEmpty, "seed \(seed)")
    #expect(world.servers.allSatisfy { $0.accepted == nil })
    let obstacle = world.servers[0].core?.obstacle(at: world.now) ?? ""
    #expect(obstacle.contains("two servers are called b"), "\(obstacle)")
  }

  @Test func `initial members without a majority of the seed addresses are not proposed`() {
    var world = BootstrapWorld(
      ["a", "b", "c", "x", "y", "z"], seeds: [0, 3, 4, 5, 2], expected: 3, seed: 1)
    // a, b and c are at two of the five seed addresses.
    world.run(turns: 3000, faults: false)
    #expect(world.clusters.isEmpty)
    let obstacle = world.servers[0].core?.obstacle(at: world.now) ?? ""
    #expect(obstacle.contains("majority of the 5 seed addresses"), "\(obstacle)")
  }

  @Test func `a server that only joins waits until a cluster exists`() {
    let own = Member(NodeID(low: 9), name: "n9", address: "h9:1", isLearner: false)
    var formation = ClusterBootstrap(own, expected: 0, seeds: 1)
    let now = Instant(nanoseconds: 5)
    let other = Member(NodeID(low: 1), name: "n1", address: "h1:1", isLearner: false)
    formation.heard(Introduction(other), atSeed: 0, at: now)
    #expect(step(formation, now) == nil)
    let cluster = InitialCluster(clusterID: "c", logID: "l")
    formation.heard(
      Introduction(other, initialCluster: cluster, isFormed: true), atSeed: 0, at: now)
    #expect(step(formation, now) == .join(cluster))
  }

  @Test func `a server that only joins takes a new id when it is proposed as an initial member`() {
    let members = (1...3 as ClosedRange<UInt64>).map { number in
      Member(
        NodeID(low: number), name: "n\(number)", address: "h\(number):1", isLearner: false)
    }
    let now = Instant(nanoseconds: 5)
    let proposal = InitialCluster(clusterID: "c", logID: "l", members: members)
    var joiner = ClusterBootstrap(members[2], expected: 0, seeds: 3)
    joiner.heard(Introduction(members[0], initialCluster: proposal), at: now)
    guard case .restartWithNewID = step(joiner, now) else {
      Issue.record("the server keeps its id")
      return
    }
    // Its next introduction says so, and the other members start over, too.
    var other = ClusterBootstrap(members[1], expected: 3, seeds: 3, accepted: proposal)
    #expect(step(other, now) == nil)
    let bound = InitialCluster(clusterID: "none", logID: "none", members: [members[2]])
    let fresh = Member(NodeID(low: 9), name: "n3", address: "h3:1", isLearner: false)
    other.heard(Introduction(fresh, former: [bound], onlyJoins: true), at: now)
    #expect(step(other, now) == .restartWithNewID(because: "n3 has already accepted cluster none"))
  }

  /// The feature levels of the two other members, and that of the new cluster.
  @Test(
    arguments: [([2, 2], 2), ([1, 2], 1), ([2, 0], 0), ([3, 4], 2)] as [([UInt32], UInt32)])
  func `a new cluster has the highest feature level that all initial members support`(
    _ others: [UInt32], _ common: UInt32
  ) {
    let now = Instant(nanoseconds: 5)
    let members = (1...3 as ClosedRange<UInt64>).map { number in
      Member(
        NodeID(low: number), name: "n\(number)", address: "h\(number):1", isLearner: false)
    }
    var formation = ClusterBootstrap(members[0], expected: 3, seeds: 3, featureLevel: 2)
    formation.heard(formation.introduction, atSeed: 0, at: now)
    for (place, level) in others.enumerated() {
      formation.heard(
        Introduction(members[place + 1], featureLevel: level), atSeed: place + 1, at: now)
    }
    guard case .accept(let initialCluster)? = step(formation, now) else {
      Issue.record("no cluster was proposed")
      return
    }
    #expect(initialCluster.featureLevel == common)
  }

  @Test func `a server does not join while its seeds belong to different clusters`() {
    let own = Member(NodeID(low: 9), name: "n9", address: "h9:1", isLearner: false)
    var formation = ClusterBootstrap(own, expected: 3, seeds: 2)
    let now = Instant(nanoseconds: 5)
    for number in 1...2 as ClosedRange<UInt64> {
      let other = Member(
        NodeID(low: number), name: "n\(number)", address: "h\(number):1", isLearner: false)
      let cluster = InitialCluster(clusterID: "c\(number)", logID: "l")
      formation.heard(
        Introduction(other, initialCluster: cluster, isFormed: true), atSeed: Int(number) - 1,
        at: now)
    }
    #expect(step(formation, now) == nil)
    #expect(formation.obstacle(at: now).contains("different clusters"))
  }

  private func step(
    _ formation: ClusterBootstrap, _ now: Instant
  ) -> ClusterBootstrap.Step? {
    formation.next(at: now) { ("new", "new", 0) }
  }
}
