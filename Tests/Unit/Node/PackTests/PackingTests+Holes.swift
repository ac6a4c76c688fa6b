import ClusterProtocol
import LogState
import CommitLog
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// Packs that lack records of the default log after its start.
extension PackingTests {
  /// Installs a pack as another server sends it after the records before offset 5 were deleted.
  private func makeHole(in engine: LogEngine<SimulatedDisk>, asOfIndex: UInt64) throws {
    try #require(engine.lastPacked > 0)
    let writer = try PackWriter(engine, from: 1, name: "fetched")
    try writer.add(through: engine.lastPacked) { (next) throws(CommitLogError) in
      var pieces = try PieceReader(engine, reach: .disk).read(next) {
        $0.log > 1 || !(3..<5).contains($0.baseOffset)
      }
      pieces.asOfIndex = max(pieces.asOfIndex, asOfIndex)
      return pieces
    }
    try writer.finish()
    try #require(try engine.install(writer))
  }

  @Test func `a recovery closes the holes in packs, also after a power cut at any call`() throws {
    let (group, _, kept) = try filled(3)
    try pack(group, 1, 2, 3)
    let engine = group[kept].engine
    try makeHole(in: engine, asOfIndex: 1 << 20)
    let (identity, settings) = (engine.identity, group[kept].settings)
    group.cutPower(kept, .all)
    let cluster = InitialCluster(
      clusterID: "\(identity.clusterID)", logID: "\(identity.logInstanceID)",
      members: (1...3).map {
        Member(NodeID(low: $0), name: "n\($0)", address: "h:1", isLearner: false)
      })
    let before = group.disks[kept - 1]
    try BootstrapFile(in: "/data", disk: before).write(.init(.member, identity.storageID, cluster))
    _ = try before.create("/data/unfinished-repair")
    var random = SeededRandom(seed: 1)
    for calls in 0... {
      let disk = before.afterPowerCut(.all, &random)
      let first = try ClusterRecovery("/data", disk: disk, options: settings.log)
      disk.faults.powerOffAfter = disk.calls + calls
      let isDone = (try? first.run()) != nil
      let after = disk.afterPowerCut(.coin, &random)
      let again = try ClusterRecovery("/data", disk: after, options: settings.log)
      if again.isNeeded { _ = try again.run() }
      try again.close()
      // Otherwise `verify --repair` removes the file.
      if isDone { #expect(!after.exists("/data/unfinished-repair")) }
      let state = try Replica(
        "/data", disk: after, settings: settings, initialMembers: [], isNew: false, random: random,
        at: .zero
      ).latest
      #expect([state.start.offset, state.logs["quiet"]?.start.offset] == [5, 5], "\(calls) calls")
      if isDone { return #expect(calls > 5) }
    }
  }

  @Test(arguments: [6, FeatureLevel.current])
  func `a restored log starts after records that its packs lack`(_ level: UInt32) throws {
    let (group, _, _) = try filled(level: level)
    if level > 6 {
      try pack(group, 1)
      try makeHole(in: group[1].engine, asOfIndex: 0)
    } else {
      try group.applyRetention(1)
      // The first pack is too large to be merged with the next.
      let floor = group[1].engine.segmentEnds[3]
      while group[1].engine.firstIndex <= floor {
        try #require(group[1].disk.maintenance.pack(group[1].packingRun(at: group.now)).goesOn)
      }
      _ = group[1].disk.maintenance.pack(group[1].packingRun(at: group.now))
      var start = LogStart()
      start.offset = 11
      _ = group.request(.moveStart(start), of: 1)
      // No retention run has moved the start on disk yet.
      _ = group[1].disk.maintenance.pack(group[1].packingRun(at: group.now))
    }
    var backup: ArraySlice<UInt8> = []
    _ = try group[1].engine.backup(committedEnd: group[1].committedEnd) { backup += $0 }
    let (disk, options) = (SimulatedDisk(), group[1].settings.log)
    _ = try LogEngine.restore(
      "backup", into: "/copy", disk: disk, options: options, keepsClusterID: true
    ) {
      let next = backup.prefix($0.count)
      $0.copyBytes(from: next)
      backup = backup.dropFirst(next.count)
      return next.count
    }
    let copy = try LogEngine("/copy", disk: disk, options: options)
    try #require(group[1].engine.offsets.lowerBound == 0 && copy.offsets.count > 1)
    #expect(copy.offsets.lowerBound > 0, "the backup has a hole")
    for offset in copy.offsets {
      #expect(
        try LogReader(copy, reach: .disk).read(from: offset, maxRecords: 1, maxBytes: .max).count
          == 1)
    }
  }
}
