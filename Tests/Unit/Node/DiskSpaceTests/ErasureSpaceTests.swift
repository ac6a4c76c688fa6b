import ClusterProtocol
import CommitLog
import ErasureCoordinator
import LogState
import Maintenance
import Raft
import Replication
import SimulatedDisk
import TestReplicas
import Testing

/// Rule 64 on full disks. The first record of the log "gone" is a secret, and shares its segment with live records.
@Suite struct ErasureSpaceTests {
  private let secret: [UInt8] = Array("a secret value".utf8)
  private let group: Group
  private let marks: ErasureStep.Marks
  private var leader: Int { group.leader ?? 1 }

  init() throws {
    let (group, leader): (Group, Int) = try Group.withLogs(3)
    group.runsRetention = true
    group.propose(leader, secret, to: "gone")
    let log: NamedLog = try #require(group[leader].applied.logs["gone"])
    marks = .init(log: log.id, DeletionVector([DeletionVector.Run(0..<1, bytes: log.bytes)]))
    for _ in 0..<3 { group.append(to: ["kept"]) }
    group.limitAll(room: 1 << 20)
    self.group = group
  }

  /// The servers that have the secret in any file.
  private var holdersOnDisk: [Int] {
    (1...3).filter { (number: Int) -> Bool in
      let disk: SimulatedDisk = group.disks[number - 1]
      return disk.paths.contains { disk.bytes(of: $0).contains(secret) }
    }
  }

  /// What the servers report, as `ClusterAdministrator` collects it.
  private var survey: SweepSurvey {
    let servers = group[leader].latest.members.map { (member: Member) -> (Member, ServerReport?) in
      let node: Group.Node = group[Int(member.id.low)]
      var report: ServerReport = ServerReport()
      (report.sweptIndex, report.unswept) = node.disk.maintenance.sweeper.progress
      if node.ledger.level == .full { report.alarms = [ServerAlarm(.diskFull, "")] }
      return (member, report)
    }
    return SweepSurvey(servers, bucket: nil)
  }

  /// By the names of the servers: why the erasure waits for them.
  private var causes: [String: String] {
    let erasures: Erasures = group[leader].applied.erasures
    let holders: [SweepSurvey.Holder] = erasures.open.flatMap {
      survey.holders(of: $0, among: erasures)
    }
    return Dictionary(uniqueKeysWithValues: holders.map { ($0.server, $0.detail) })
  }

  /// Erases the secret and begins its sweep. Returns the servers that have not applied the erasure.
  private func erase() throws -> [Int] {
    try #require(holdersOnDisk == [1, 2, 3])
    var step: ErasureStep = ErasureStep(of: "gone", by: "", isUrgent: true)
    step.marks = [marks]
    let outcome: CommandOutcome? = group.awaitOutcome(of: .coordinated(ErasureRequest.erase(step)))
    guard case .erased(let erasure, _, _)? = outcome?.answer(as: ErasureOutcome.self) else {
      throw CommandRefusal.diskFull
    }
    #expect(erasure.records == 1)
    #expect(group.awaitOutcome(of: .coordinated(ErasureRequest.sweep)) == .done)
    group.run(milliseconds: 200)
    return (1...3).filter { group[$0].applied.erasures.open.isEmpty }
  }

  /// Gives the servers time to sweep. Returns whether the leader could then finish the erasure.
  private func finishes() -> Bool {
    group.run(milliseconds: 4_000)
    if let request = survey.request(for: group[leader].applied.erasures) {
      group.awaitOutcome(of: .coordinated(request))
    }
    return group[leader].applied.erasures.open.isEmpty
  }

  private func expectSweptWithSpace(on number: Int) throws {
    #expect(holdersOnDisk.contains(number))
    group.limit(number, room: 1 << 20)
    #expect(finishes() && holdersOnDisk.isEmpty)
    #expect(try group.readable("kept", on: number) == group.offsets("kept", on: leader).count)
  }

  @Test func `disks that get full under running servers take an erasure, and are swept`() throws {
    group.limitAll(room: 30_000)
    try group.fill("kept")
    let count: Int = group.offsets("kept", on: leader).count
    #expect(try erase().isEmpty)
    #expect(finishes() && holdersOnDisk.isEmpty)
    for number in 1...3 { #expect(try group.readable("kept", on: number) == count) }
  }

  @Test func `after another program has taken the last byte, the reserve sweeps the closed files`()
    throws
  {
    group.limitAll(room: 100_000)
    try group.fill(nil)
    for number in 1...3 { group.takeSpace(number) }
    let count: Int = group.offsets(nil, on: leader).count
    #expect(try erase().isEmpty)
    group.run(milliseconds: 4_000)
    #expect(holdersOnDisk.isEmpty, "\(causes)")
    #expect((1...3).allSatisfy { group[$0].engine.reserve.timesUsed > 0 })
    group.limitAll(room: 1 << 20)
    #expect(finishes())
    for number in 1...3 { #expect(try group.readable(nil, on: number) == count) }
  }

  @Test func `an open segment that lives on the reserve is swept only once there is space`() throws
  {
    group.limitAll(room: 30_000)
    for number in 1...3 { group.takeSpace(number) }
    try group.fill("kept")
    #expect(try erase().isEmpty)
    try #require((1...3).allSatisfy { group[$0].engine.reserve.counts.forEntries > 0 })
    #expect(!finishes())
    let cause: String = "1 file is left, and the sweep lacks disk space for a new segment"
    #expect(causes == ["n1": cause, "n2": cause, "n3": cause])
    group.limitAll(room: 1 << 20)
    #expect(finishes() && holdersOnDisk.isEmpty)
  }

  @Test(arguments: [false, true])
  func `a server that gets full first stays behind, and the erasure names it and waits for it`(
    isLeader: Bool
  ) throws {
    let first: Int = isLeader ? leader : leader % 3 + 1
    group.besiege(first)
    group.run(milliseconds: 2_000)
    for number in 1...3 where number != first { group.limit(number, room: 30_000) }
    try group.fill("kept")
    #expect(try erase() == [first])
    group.run(milliseconds: 2_000)
    #expect(group[first].stateWithoutErased?.logs["gone"]?.removed.count == 1)
    #expect(!finishes() && causes == ["n\(first)": "has yet to begin, and lacks disk space"])
    group.limit(first, room: 1 << 20)
    #expect(finishes() && holdersOnDisk.isEmpty)
    #expect(group[first].stateWithoutErased == nil)
  }

  @Test func `the others say that they keep a file for a follower without space`() throws {
    let small: Int = leader % 3 + 1
    try restartWithoutReserve(small)
    #expect(try erase() == [small])
    let expected: [String: String] = [
      "n\(leader)": "1 file is left, and a follower has yet to get its entries",
      "n\(small)": "has yet to begin, and lacks disk space",
    ]
    #expect(!finishes() && causes == expected)
    try expectSweptWithSpace(on: small)
  }

  @Test func `a sweep says how much space it lacks`() throws {
    let small: Int = leader % 3 + 1
    group[small].maintenance.isPaused = true
    #expect(try erase().isEmpty)
    #expect(!finishes() && causes == ["n\(small)": "has yet to begin"])
    try restartWithoutReserve(small)
    #expect(!finishes())
    #expect(causes["n\(small)"]?.hasSuffix("the sweep lacks disk space: free 1 MiB") == true)
    try expectSweptWithSpace(on: small)
  }

  /// The server loses its reserve, and has too little space for a copy of its segment.
  private func restartWithoutReserve(_ number: Int) throws {
    group.cutPower(number, .all)
    let disk: SimulatedDisk = group.disks[number - 1]
    for path in disk.paths where path.contains("/reserve") { try disk.remove(path) }
    group.takeSpace(number, leaving: 2_000)
    try group.start(number)
    group[number].prepareSpace()
    group.run(milliseconds: 500)
  }
}
