import CommitLog
import SimulatedDisk
import Testing

/// The open segment has the last space of a disk, and another program takes all that becomes free.
@Suite struct LastSpaceTests {
  private let options = {
    var options = CommitLog.Options.small(TestClock(), segmentBytes: 8192)
    (options.keepsReserve, options.reserveStep) = (true, 8192)
    return options
  }()
  private let record = Record(value: Array(repeating: 7, count: 700))

  /// A log of four writes. Its reserve is too small for a fifth.
  private func besieged(_ disk: SimulatedDisk) throws -> SimulatedLog {
    disk.volume = .init(size: 1 << 20)
    let log = try SimulatedLog("/log", disk: disk, options: options)
    for _ in 0..<4 { _ = try log.append([record]) }
    try log.reserve.refill(to: ReserveSizes(entries: 256, others: [256]), checkpointBytes: 0)
    disk.volume?.appetite = .max
    try log.reserve.refill(to: ReserveSizes(entries: 8192, others: [256]), checkpointBytes: 0)
    try #require(log.reserve.held.entries == 256)
    return log
  }

  @Test(arguments: ["roll", "restart", "truncate"])
  func `it keeps that space`(step: String) throws {
    let disk = SimulatedDisk()
    var log = try besieged(disk)
    switch step {
    case "roll": try log.roll()
    case "truncate": try log.truncateSuffix(from: 1)
    default:
      try log.close()
      log = try SimulatedLog("/log", disk: disk, options: options)
    }
    _ = try log.append([record])
    #expect(try log.allRecords().count == (step == "truncate" ? 2 : 5))
  }

  @Test(arguments: [false, true])
  func `a small copy does not cost the reserve for packs`(isBesieged: Bool) throws {
    let (disk, wanted) = (SimulatedDisk(), ReserveSizes(others: [512 << 10]))
    disk.volume = .init(size: 1 << 20)
    let reserve = try SimulatedLog("/log", disk: disk, options: options).reserve
    try reserve.refill(to: wanted, checkpointBytes: 0)
    let old = try reserve.create("/log/old", bytes: 16 << 10)
    let unused: UInt64 = isBesieged ? 0 : 32 << 10
    _ = try reserve.create("/log/other", bytes: disk.space(of: "/log").free - unused)
    _ = try reserve.create("/log/new", bytes: 8 << 10, prefersReserve: true)
    #expect(reserve.timesUsed == (isBesieged ? 1 : 0))
    try reserve.remove("/log/old")
    try reserve.refill(to: wanted, checkpointBytes: 0)
    withExtendedLifetime(old) { #expect(reserve.largestFile >= 504 << 10) }
  }

  @Test(arguments: CrashFate.allCases)
  func `a power cut while entries are erased leaves the earlier ones`(fate: CrashFate) throws {
    for calls in 0..<100 {
      let disk = SimulatedDisk()
      let log = try besieged(disk)
      disk.faults.powerOffAfter = disk.calls + calls
      let isDone = (try? log.truncateSuffix(from: 1)) != nil
      var random = SeededRandom(seed: UInt64(calls))
      let after = try SimulatedLog(
        "/log", disk: disk.afterPowerCut(fate, &random), options: options)
      let values = try after.allRecords().map(\.value)
      #expect(Set(values) == [record.value] && values.count <= (isDone ? 1 : 4))
      _ = try after.append([record])
      if isDone { return }
    }
    Issue.record("the truncation never ended")
  }

  @Test func `a pack does not take the reserve's file for checkpoints`() throws {
    let disk = SimulatedDisk()
    disk.volume = .init(size: 1 << 20)
    let reserve = try SimulatedLog("/log", disk: disk, options: options).reserve
    try reserve.refill(to: ReserveSizes(checkpoint: 4096), checkpointBytes: 4096)
    disk.volume?.appetite = .max
    #expect(throws: CommitLogError.diskFull(file: "/log/pack")) {
      _ = try reserve.create("/log/pack", bytes: 1000)
    }
    _ = try reserve.create("/log/checkpoint", bytes: 4096, isCheckpoint: true)
  }

  @Test func `the reserve reuses a file that was claimed before and after a crash`() throws {
    let (disk, wanted) = (SimulatedDisk(), ReserveSizes(others: [4096]))
    disk.volume = .init(size: 1 << 20)
    let reserve = try SimulatedLog("/log", disk: disk, options: options).reserve
    _ = try reserve.create("/log/old", bytes: 4096)
    disk.volume?.appetite = .max
    try reserve.refill(to: wanted, checkpointBytes: 0)
    try #require(reserve.largestFile == 0)
    // A crash between the claim and the removal leaves this second name.
    reserve.claim("/log/old")
    try reserve.remove("/log/old")
    try reserve.refill(to: wanted, checkpointBytes: 0)
    #expect(reserve.largestFile == 4096)
  }
}
