import ClusterProtocol
import LogState
import Raft
import CommitLog
import Replication
import SimulatedDisk
import TestReplicas
import Testing

@Suite struct ClusterFolderTests {
  private static let members = (1...3).map { number in
    Member(
      NodeID(high: 7, low: UInt64(number)), name: "n\(number)", address: "h\(number):1",
      isLearner: false)
  }
  private static let initialCluster = InitialCluster(
    clusterID: "\(UniqueID(high: 1, low: 1))", logID: "\(UniqueID(high: 2, low: 2))", time: 5,
    members: members, featureLevel: 1)

  private var options: CommitLog.Options {
    var options = CommitLog.Options()
    options.segmentBytes = 4096
    options.indexBytes = 1200
    options.reserveStep = 4096
    return options
  }

  /// Continues the bootstrap from any state of the folder until the server is a member.
  private func found(_ disk: SimulatedDisk) throws -> BootstrapState {
    let folder = ClusterFolder("/data", disk: disk, options: options)
    var state = try folder.state { id in
      Member(id, name: "n1", address: "h1:1", isLearner: false)
    }
    if state.phase == .alone {
      state = BootstrapState(.accepted, UniqueID(Self.members[0].id), Self.initialCluster)
      try folder.file.write(state)
    }
    if state.phase == .accepted {
      state.phase = .forming
      try folder.file.write(state)
    }
    return state.phase == .member ? state : try folder.complete(state)
  }

  @Test(arguments: 0..<80)
  func `after a power cut at any step of the bootstrap, the server becomes the same member`(
    operation: Int
  ) throws {
    for fate in CrashFate.allCases {
      let disk = SimulatedDisk()
      disk.faults.powerOffAfter = operation
      _ = try? found(disk)
      var random = SeededRandom(seed: UInt64(operation))
      let after = disk.afterPowerCut(fate, &random)
      let state = try found(after)
      #expect(state.phase == .member)
      #expect(state.initialCluster == Self.initialCluster)
      let replica = try Replica(
        "/data", disk: after, settings: settings, initialMembers: [], isNew: false,
        random: SeededRandom(seed: 1), at: .zero)
      #expect(replica.id == Self.members[0].id)
      #expect(replica.latest.members == Self.members)
      #expect(replica.core.log.lastIndex == 2)
      #expect(replica.latest.featureLevel == 1)
      #expect(replica.engine.featureLevel == 1)
      #expect(!replica.core.isInDoubt)
    }
  }

  @Test
  func `an initial member that has written only one of the first entries writes the other one`()
    throws
  {
    let disk = SimulatedDisk()
    var state = try found(disk)
    let engine = try LogEngine("/data", disk: disk, options: options)
    try engine.truncateSuffix(fromIndex: 2)
    try engine.close()
    state.phase = .forming
    try ClusterFolder("/data", disk: disk, options: options).file.write(state)
    #expect(try found(disk).phase == .member)
    let replica = try Replica(
      "/data", disk: disk, settings: settings, initialMembers: [], isNew: false,
      random: SeededRandom(seed: 1), at: .zero)
    #expect(replica.core.log.lastIndex == 2)
    #expect(replica.latest.members == Self.members)
    #expect(replica.latest.featureLevel == 1)
    #expect(!replica.core.isInDoubt)
  }

  private var settings: Replica<SimulatedDisk>.Settings {
    var settings = Replica<SimulatedDisk>.Settings()
    settings.log = options
    return settings
  }

  /// The server is a member whose cluster has lost the two other servers.
  @Test(arguments: 0..<40)
  func `a recovery that is interrupted by a power cut is complete, or can be run again`(
    operation: Int
  ) throws {
    for fate in CrashFate.allCases {
      let disk = SimulatedDisk()
      _ = try found(disk)
      disk.faults.powerOffAfter = disk.calls + operation
      _ = try? ClusterRecovery("/data", disk: disk, options: options).run()
      var random = SeededRandom(seed: UInt64(operation))
      let after = disk.afterPowerCut(fate, &random)
      let recovery = try ClusterRecovery("/data", disk: after, options: options)
      // The only member has a new cluster id.
      if recovery.members.count == 1 {
        #expect(recovery.clusterID != Self.initialCluster.clusterID)
        try recovery.close()
      } else {
        let old = recovery.clusterID
        #expect(try recovery.run() != old)
        try recovery.close()
      }
      let state = try found(after)
      let replica = try Replica(
        "/data", disk: after, settings: settings, initialMembers: [], isNew: false,
        random: SeededRandom(seed: 1), at: .zero)
      #expect(replica.latest.members.map(\.id) == [Self.members[0].id])
      #expect("\(replica.engine.identity.clusterID)" == state.initialCluster?.clusterID)
      #expect(state.initialCluster?.clusterID != Self.initialCluster.clusterID)
      #expect("\(replica.engine.identity.logInstanceID)" == Self.initialCluster.logID)
    }
  }

  @Test(arguments: 0..<4)
  func `a server that is prepared for other members stays so after a power cut`(operation: Int)
    throws
  {
    for fate in CrashFate.allCases {
      let disk = SimulatedDisk()
      try LogEngine("/data", disk: disk, options: options).close()
      _ = try found(disk)
      let folder = ClusterFolder("/data", disk: disk, options: options)
      #expect(folder.wasAlwaysOnlyMember)
      disk.faults.powerOffAfter = disk.calls + operation
      let hasReturned = (try? folder.prepareForOtherMembers()) != nil
      #expect(hasReturned || operation < 3)
      var random = SeededRandom(seed: UInt64(operation))
      let after = ClusterFolder("/data", disk: disk.afterPowerCut(fate, &random), options: options)
      if hasReturned { #expect(!after.wasAlwaysOnlyMember) }
    }
  }

  @Test func `a standalone log becomes a cluster with one member, and keeps its records`() throws {
    let disk = SimulatedDisk()
    let engine = try LogEngine("/data", disk: disk, options: options)
    for number in 0..<30 { _ = try engine.append([Record(value: [UInt8(number)])]) }
    let identity = engine.identity
    try engine.close()
    var random = SeededRandom(seed: 1)
    let again = disk.afterPowerCut(.all, &random)
    let state = try found(again)
    #expect(state.storageID == identity.storageID)
    let replica = try Replica(
      "/data", disk: again, settings: settings, initialMembers: [], isNew: false,
      random: SeededRandom(seed: 1), at: .zero)
    #expect(replica.latest.members.map(\.name) == ["n1"])
    #expect(replica.latest.tail.nextOffset == 30)
  }

  @Test func `a standalone log whose first records were removed becomes a cluster, too`() throws {
    let disk = SimulatedDisk()
    let engine = try LogEngine("/data", disk: disk, options: options)
    for number in 0..<100 { _ = try engine.append([Record(value: [UInt8(number)])]) }
    try engine.truncatePrefix(before: 70)
    #expect(engine.firstIndex > 1)
    try engine.close()
    #expect(try found(disk).phase == .member)
    for _ in 0..<2 {
      let replica = try Replica(
        "/data", disk: disk, settings: settings, initialMembers: [], isNew: false,
        random: SeededRandom(seed: 1), at: .zero)
      #expect(replica.latest.members.map(\.name) == ["n1"])
      #expect(replica.engine.offsets == 70..<100)
      try replica.engine.close()
    }
  }

  @Test func `a member's folder without its formation file is not taken for a standalone log`()
    throws
  {
    let disk = SimulatedDisk()
    _ = try found(disk)
    try disk.remove("/data/formation")
    #expect(throws: CommitLogError.self) { try found(disk) }
  }

  @Test func `a damaged formation file is rejected`() throws {
    let disk = SimulatedDisk()
    _ = try found(disk)
    let bytes = disk.bytes(of: "/data/formation")
    for place in bytes.indices {
      var damaged = bytes
      damaged[place] ^= 1
      disk.setBytes(damaged, of: "/data/formation")
      #expect(throws: CommitLogError.self, "byte \(place)") { try found(disk) }
    }
  }

  @Test func `the bootstrap state that a restarted server reads survives a power cut`() throws {
    let members = (1...3).map {
      Member(
        NodeID(high: 7, low: UInt64($0)), name: "n\($0)", address: "h\($0):1", isLearner: false)
    }
    let initialCluster = InitialCluster(
      clusterID: "\(UniqueID(high: 1, low: 1))", logID: "\(UniqueID(high: 2, low: 2))", time: 5,
      members: members)
    func folder(_ disk: SimulatedDisk) -> ClusterFolder<SimulatedDisk> {
      ClusterFolder("/data", disk: disk, options: CommitLog.Options())
    }
    let own = { (id: NodeID) in Member(id, name: "n1", address: "h1:1", isLearner: false) }
    var phases: Set<BootstrapState.Phase> = []
    // The write fails at each of its calls in turn. The last one is the sync of the folder.
    for call in 1... {
      let disk = SimulatedDisk()
      let alone = try folder(disk).state(of: own)
      disk.faults.failingCall = disk.calls + call
      let written =
        (try? folder(disk).file.write(.init(.accepted, alone.storageID, initialCluster))) != nil
      disk.faults.failingCall = nil
      let told = try folder(disk).state(of: own)
      phases.insert(told.phase)
      var random = SeededRandom(seed: 1)
      #expect(try folder(disk.afterPowerCut(.none, &random)).state(of: own) == told, "call \(call)")
      if written { break }
    }
    #expect(phases == [.alone, .accepted])
  }
}
