import ClusterProtocol
import LogState
import Maintenance
import Raft
import CommitLog
import Replication
import SimulatedDisk
import TestReplicas
import Testing

/// Entries that are damaged on one server, and that the cluster has removed since, so that no other
/// server has them.
@Suite struct RemovedEntriesTests {
  private static let folder = "/data/logs/\(UniqueID(high: 1, low: 3))"

  /// The leader, another server, and the server whose disk is damaged.
  private struct Roles {
    var leader: Int
    var other: Int
    var damaged: Int
  }

  private func roles(_ group: Group) throws -> Roles {
    let leader = try #require(group.leader)
    let others = (1...3).filter { $0 != leader }
    return Roles(leader: leader, other: others[0], damaged: others[1])
  }

  private func fill(_ group: Group, _ roles: Roles, count: Int) {
    for _ in 0..<count { group.propose(roles.leader, [UInt8](repeating: 7, count: 200)) }
    group.run(milliseconds: 200)
  }

  /// Flips a bit in the header of the first frame with a record, in the oldest store.
  private func damageFront(_ disk: SimulatedDisk) throws {
    let name = try #require(try disk.names(in: Self.folder).first { $0.hasSuffix(".store") })
    var bytes = disk.bytes(of: "\(Self.folder)/\(name)")
    let place = try #require(bytes.firstRange(of: [UInt8](repeating: 7, count: 200)))
    bytes[place.lowerBound - 60] ^= 1
    disk.setBytes(bytes, of: "\(Self.folder)/\(name)")
  }

  /// Without an index, a closed segment is read whole at the start, which finds the damage.
  private func removeIndexes(_ disk: SimulatedDisk) throws {
    for name in try disk.names(in: Self.folder) where name.hasSuffix(".index") {
      try disk.remove("\(Self.folder)/\(name)")
    }
  }

  /// Applies retention on the two other servers.
  private func removeFront(_ group: Group, _ roles: Roles) throws {
    try group.applyRetention(roles.leader)
    group.run(milliseconds: 200)
    try group.applyRetention(roles.other)
    let first = group[roles.leader].engine.firstIndex
    #expect(first > 3 && first == group[roles.other].engine.firstIndex)
  }

  /// Does what a server does with a folder that it cannot open. `peer` is the only other server.
  private func repair(_ disk: SimulatedDisk, from peer: Group.Node) throws(CommitLogError) {
    let log: LogEngine<SimulatedDisk>
    do throws(CommitLogError) {
      log = try LogEngine.ofReplica("/data", disk: disk, options: peer.settings.log)
    } catch {
      guard case .corrupt = error else { throw error }
      try repairEntries(disk, from: peer)
      log = try LogEngine.ofReplica("/data", disk: disk, options: peer.settings.log)
    }
    let applied = peer.applied.position.index
    if let state = try peer.disk.checkpointer.answer(log.stateRequest, applied: applied) {
      #expect(try log.install(state))
    }
    try log.close()
  }

  private func repairEntries(
    _ disk: SimulatedDisk, from peer: Group.Node
  ) throws(CommitLogError) {
    let repairer = try FolderRepairer("/data", disk: disk)
    let start = peer.applied.start.index
    while let fault = try repairer.faults().first {
      let frames = try peer.engine.frames(from: fault.index, through: fault.index, maxBytes: 0)
      #expect(frames.headers.isEmpty && fault.index <= start)
      if try repairer.removeSegments(through: start) { continue }
      let state = try peer.disk.checkpointer.answer(
        repairer.stateRequest(behind: fault), applied: peer.applied.position.index)
      let use = try state.map { (state) throws(CommitLogError) in try repairer.goOn(from: state) }
      #expect(use != nil && use != .refused)
      return
    }
  }

  /// Waits until the damaged server has caught up. It must have all records, and not be in doubt.
  private func expectAll(_ group: Group, _ roles: Roles) throws {
    let (leader, damaged) = (group[roles.leader], group[roles.damaged])
    group.run(milliseconds: 5_000) {
      damaged.committedEnd == leader.committedEnd && !damaged.core.isInDoubt
    }
    #expect(!damaged.core.isInDoubt)
    let logs = try [leader, damaged].map {
      try LogReader($0.engine, reach: .disk).read(
        from: leader.engine.offsets.lowerBound, maxRecords: 10_000, maxBytes: 1 << 24)
    }
    #expect(logs[0].count > 5 && logs[0] == logs[1])
  }

  @Test
  func `a damaged segment that the cluster has removed is deleted, and the server is not in doubt`()
    throws
  {
    let group = try Group(retention: Retention(bytes: 12_000))
    let roles = try roles(group)
    fill(group, roles, count: 80)
    group.cutPower(roles.damaged, .all)
    let disk = group.disks[roles.damaged - 1]
    try damageFront(disk)
    try removeIndexes(disk)
    try removeFront(group, roles)
    #expect(throws: CommitLogError.self) { try group.start(roles.damaged) }
    try repair(disk, from: group[roles.other])
    try group.start(roles.damaged)
    #expect(!group[roles.damaged].core.isInDoubt)
    #expect(group[roles.damaged].core.log.lastIndex > 80)
    try expectAll(group, roles)
  }

  /// Damage in a segment that ends later than those of the other servers, so that it also has
  /// entries that the cluster keeps.
  private func damagedAcrossStart(isRestLost: Bool) throws -> (Group, Roles) {
    let group = try Group(retention: Retention(bytes: 1_500))
    let roles = try roles(group)
    fill(group, roles, count: 3)
    for number in [roles.leader, roles.other] { try group[number].engine.rollIfOld(1, now: .max) }
    fill(group, roles, count: 6)
    // Makes the commit mark durable.
    try group.applyRetention(roles.damaged)
    group.cutPower(roles.damaged, .all)
    let disk = group.disks[roles.damaged - 1]
    try damageFront(disk)
    if isRestLost { try loseRest(disk) }
    fill(group, roles, count: 3)
    try removeFront(group, roles)
    return (group, roles)
  }

  /// Replaces everything from the first damaged frame on with zeros.
  private func loseRest(_ disk: SimulatedDisk) throws {
    let name = try #require(try disk.names(in: Self.folder).last { $0.hasSuffix(".store") })
    var bytes = disk.bytes(of: "\(Self.folder)/\(name)")
    let place = try #require(bytes.firstRange(of: [UInt8](repeating: 7, count: 200)))
    for byte in (place.lowerBound - 60)..<bytes.count { bytes[byte] = 0 }
    disk.setBytes(bytes, of: "\(Self.folder)/\(name)")
  }

  @Test(arguments: CrashFate.allCases, [false, true])
  func `despite power cuts, a repair keeps all later entries, or the server is in doubt`(
    fate: CrashFate, isRestLost: Bool
  ) throws {
    let (group, roles) = try damagedAcrossStart(isRestLost: isRestLost)
    let damaged = group.disks[roles.damaged - 1]
    #expect(throws: CommitLogError.self) { try group.start(roles.damaged) }
    var random = SeededRandom(seed: 1)
    var isRepaired = false
    var calls = 0
    while !isRepaired {
      let disk = damaged.afterPowerCut(.all, &random)
      disk.faults.powerOffAfter = disk.calls + calls
      isRepaired = (try? repair(disk, from: group[roles.other])) != nil
      let left = disk.afterPowerCut(fate, &random)
      try repair(left, from: group[roles.other])
      group.disks[roles.damaged - 1] = left
      try group.start(roles.damaged)
      #expect(group[roles.damaged].core.isInDoubt == isRestLost, "\(calls) calls")
      if !isRestLost { #expect(group[roles.damaged].core.log.lastIndex >= 10, "\(calls) calls") }
      try expectAll(group, roles)
      calls += 1
    }
    #expect(calls > 20)
  }

  /// Two of three servers have acknowledged the records, and one of these two dies.
  @Test func `records survive a repair even if the damaged server has their last copy`() throws {
    let (group, roles) = try acknowledgedWithoutOther()
    group.cutPower(roles.leader)
    group.cutPower(roles.damaged)
    group.cutOff = []
    let disk = group.disks[roles.damaged - 1]
    try damageFront(disk)
    #expect(throws: CommitLogError.self) { try group.start(roles.damaged) }
    try repair(disk, from: group[roles.other])
    try group.start(roles.damaged)
    group.run(milliseconds: 30_000) { group.leader != nil }
    let leader = try #require(group.leader, "two of three servers are up")
    let kept = group[leader].engine.offsets
    let records = try LogReader(group[leader].engine, reach: .disk).read(
      from: kept.lowerBound, maxRecords: 10_000, maxBytes: 1 << 24)
    #expect(records.count { $0.value.first == 99 } == 2)
  }

  /// The damaged server's first segment also has entries that are kept, among them two records that
  /// `other` does not have.
  private func acknowledgedWithoutOther() throws -> (Group, Roles) {
    let group = try Group(retention: Retention(bytes: 1_500))
    let roles = try roles(group)
    fill(group, roles, count: 3)
    for number in [roles.leader, roles.other] { try group[number].engine.rollIfOld(1, now: .max) }
    fill(group, roles, count: 6)
    for number in [roles.leader, roles.other, roles.damaged, roles.other] {
      try group.applyRetention(number)
      group.run(milliseconds: 200)
    }
    #expect(group[roles.other].engine.firstIndex > 3 && group[roles.damaged].engine.firstIndex == 1)
    group.cutOff = [roles.other]
    let calls = (0..<2).map { _ in
      group.propose(roles.leader, [UInt8](repeating: 99, count: 200))
    }
    group.run(milliseconds: 200)
    for call in calls {
      guard case .appended? = call.outcomes.first else {
        Issue.record("not acknowledged")
        continue
      }
    }
    return (group, roles)
  }

  @Test func `a damaged log is replaced if the cluster has removed all of its entries`() throws {
    let group = try Group(retention: Retention(bytes: 6_000))
    let roles = try roles(group)
    fill(group, roles, count: 5)
    group.cutPower(roles.damaged, .all)
    let disk = group.disks[roles.damaged - 1]
    try damageFront(disk)
    fill(group, roles, count: 80)
    try removeFront(group, roles)
    try repair(disk, from: group[roles.other])
    try group.start(roles.damaged)
    #expect(!group[roles.damaged].core.isInDoubt)
    try expectAll(group, roles)
  }

  /// The checkpoint at the segment's end cannot be computed any more, because no server has the
  /// damaged entries.
  @Test func `a running server deletes a damaged segment after it got the state of another server`()
    throws
  {
    let group = try Group(retention: Retention(bytes: 12_000))
    let roles = try roles(group)
    fill(group, roles, count: 80)
    let damaged = group[roles.damaged]
    try damageFront(group.disks[roles.damaged - 1])
    try removeFront(group, roles)
    let error = #expect(throws: CommitLogError.self) { try group.applyRetention(roles.damaged) }
    guard case .corrupt(let file, _, _, _) = error else { return }
    let fault = try #require(try damaged.engine.faults(inFile: file).first)
    let request = try #require(damaged.disk.checkpointer.stateRequest(behind: fault.index))
    let other = group[roles.other]
    let state = try other.disk.checkpointer.answer(request, applied: other.applied.position.index)
    #expect(try damaged.disk.checkpointer.keep(#require(state)))
    try group.applyRetention(roles.damaged)
    #expect(damaged.engine.firstIndex == other.engine.firstIndex)
    #expect(try damaged.engine.faults(inFile: file) == [])
    fill(group, roles, count: 5)
    try expectAll(group, roles)
    group.cutPower(roles.damaged)
    try group.start(roles.damaged)
  }
}
