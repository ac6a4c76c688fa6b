import CommitLog
import Raft
import SimulatedDisk
import TestSupport
import Testing

@testable import LogGroup

/// Deleting the log "gone" has to free a full disk, even if most of the files stay live.
@Suite struct FullDiskPackingTests {
  private let group: Group
  private var size: UInt64 { group[1].engine.sizeBytes }

  init() throws {
    group = try Group(1)
    group.run(milliseconds: 300)
    #expect(group.finishUpgrade(1) == .done)
    for name in ["kept", "gone", "busy"] {
      change(name, .create(LogSettings(), ifNotExists: false))
    }
  }

  private func change(_ name: String, _ action: LogRequest.Action) {
    _ = group.request(.changeLog(LogRequest(name, action)), of: 1)
  }

  private func append(_ count: Int, to names: String..., bytes: Int = 300) {
    for _ in 0..<count {
      for name in names { group.propose(1, Array(repeating: 7, count: bytes), to: name) }
    }
  }

  private func pack(at level: FreeSpace.Level) throws {
    group[1].freeSpace = level
    for _ in 0..<4 {
      try group.applyRetention(1)
      group.run(milliseconds: 500)
    }
    group[1].freeSpace = .enough
  }

  private func measureJustAboveFull() {
    group[1].measured(
      DiskSpace(free: 31_000, used: 969_000), by: FreeSpace(), after: group[1].appendedBytes)
  }

  /// Makes packs that are about a quarter dead.
  private func makeMixedPacks() throws {
    append(30, to: "kept", "kept", "kept", "gone")
    append(150, to: "busy", bytes: 1_000)
    change("busy", .truncate(before: 150))
    try pack(at: .low)
    change("gone", .delete)
  }

  @Test(arguments: [false, true])
  func `only a full disk is worth copying more than it frees`(_ isPacked: Bool) throws {
    if isPacked {
      try makeMixedPacks()
    } else {
      append(45, to: "kept", bytes: 1_000)
      append(25, to: "gone", bytes: 1_000)
      change("gone", .delete)
    }
    try pack(at: .low)
    let before = size
    try pack(at: .full)
    #expect(size + 8_000 < before)

    group[1].freeSpace = .full
    let next = group[1].disk.pack(group[1].packingRun(at: group.now))
    #expect(!next.goesOn && next.failure == nil, "the copying ends")
  }

  @Test func `a disk that is just above storage.full is packed like a full one`() throws {
    try makeMixedPacks()
    try pack(at: .low)
    let before = size
    measureJustAboveFull()
    try pack(at: .low)
    #expect(size + 8_000 < before)
  }

  @Test func `a pack that is larger than its segment does not take the last space for writes`()
    throws
  {
    let names = (0..<10).map { "small\($0)" }
    for name in names { change(name, .create(LogSettings(), ifNotExists: false)) }
    for _ in 0..<40 {
      let (batch, call) = (AppendBatch { _, _ in }, NotingCall())
      for name in names { batch.add([Record(value: [7])], log: name, for: call) }
      group.carryOut(1, group[1].append(batch, at: group.now))
      group.run(milliseconds: 10)
    }
    append(10, to: "gone", bytes: 1_000)
    change("gone", .delete)
    try pack(at: .low)
    let before = size
    measureJustAboveFull()
    for _ in 0..<8 {
      _ = group[1].disk.pack(group[1].packingRun(at: group.now))
      #expect(size <= before)
    }
  }

  @Test func `after another deletion, a full server examines all packs without a pause`() throws {
    append(45, to: "kept", bytes: 1_000)
    append(10, to: "gone", bytes: 1_000)
    append(150, to: "busy", bytes: 1_000)
    change("busy", .delete)
    try pack(at: .full)
    group[1].freeSpace = .full
    // As after a whole round that has found nothing.
    group[1].disk.packing.examined = 0
    group[1].disk.packing.keptInARow = group[1].engine.packs.count
    let before = size
    change("gone", .delete)
    while group[1].disk.pack(group[1].packingRun(at: group.now)).goesOn {}
    #expect(size + 4_000 < before)
  }

  @Test func `a full leader does not keep segments for a follower that stores nothing`() throws {
    let group = try Group()
    group.run(milliseconds: 1_000)
    let leader = try #require(group.leader)
    #expect(group.finishUpgrade(leader) == .done)
    let create = LogRequest("gone", .create(LogSettings(), ifNotExists: false))
    _ = group.request(.changeLog(create), of: leader)
    group.hold(leader % 3 + 1, true)
    group.propose(leader, [1])
    for _ in 0..<25 { group.propose(leader, Array(repeating: 7, count: 1_000), to: "gone") }
    _ = group.request(.changeLog(LogRequest("gone", .delete)), of: leader)

    for level in [FreeSpace.Level.low, .full] {
      group[leader].freeSpace = level
      try group.applyRetention(leader)
      group.run(milliseconds: 100)
      #expect((group[leader].engine.sizeBytes < 10_000) == (level == .full))
    }
  }

  @Test func `dead segments go even if no pack can be rewritten for lack of space`() throws {
    try makeMixedPacks()
    append(20, to: "busy", bytes: 1_000)
    change("busy", .delete)
    try group.applyRetention(1)
    group[1].freeSpace = .full
    group.disks[0].faults.capacity = group.disks[0].used + 1_000
    let result = group[1].disk.pack(group[1].packingRun(at: group.now))
    #expect(result.removed != nil && result.failure != nil)
  }
}
