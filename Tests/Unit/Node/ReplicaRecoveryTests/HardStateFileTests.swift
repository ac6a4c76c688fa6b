import Raft
import CommitLog
@testable import Replication
import SimulatedDisk
import Testing

@Suite struct HardStateFileTests {
  private typealias File = HardStateFile<SimulatedFile>
  private let node = NodeID(high: 1, low: 2)
  private let path = "/data/hardstate"

  private func made(_ disk: SimulatedDisk) throws(CommitLogError) -> File {
    try disk.makeFolder("/data")
    return try File(in: "/data", of: node, disk: disk, isNew: true)
  }

  private func opened(_ disk: SimulatedDisk) throws(CommitLogError) -> HardState {
    try File(in: "/data", of: node, disk: disk, isNew: false).current
  }

  @Test func `a saved state is read back`() throws {
    let disk = SimulatedDisk()
    var file = try made(disk)
    #expect(try opened(disk) == HardState())
    for term in 1...5 as ClosedRange<UInt64> {
      let state = HardState(term: term, vote: term % 2 == 0 ? nil : NodeID(low: term))
      try file.save(state)
      #expect(try opened(disk) == state)
    }
  }

  @Test(arguments: 1...40)
  func `rule 1: a power cut at any call of a save leaves the old state or the new one`(_ seed: Int)
    throws
  {
    var random = SeededRandom(seed: UInt64(seed))
    for calls in 0...6 {
      let disk = SimulatedDisk()
      var file = try made(disk)
      let (old, new) = (HardState(term: 3, vote: NodeID(low: 7)), HardState(term: 4))
      try file.save(old)
      disk.faults.powerOffAfter = disk.calls + calls
      let isDone = (try? file.save(new)) != nil
      let fate = CrashFate.allCases[random.below(4)]
      let found = try opened(disk.afterPowerCut(fate, &random))
      #expect(found == new || found == old && !isDone, "seed \(seed), call \(calls), \(fate)")
    }
  }

  @Test func `rule 2: one damaged copy does no harm, two are rejected`() throws {
    let disk = SimulatedDisk()
    var file = try made(disk)
    let state = HardState(term: 9, vote: NodeID(high: 5, low: 6))
    try file.save(state)
    let bytes = disk.bytes(of: path)
    for slot in [0, 4096] {
      for bit in 0..<64 * 8 {
        var damaged = bytes
        damaged[slot + bit / 8] ^= 1 << UInt8(bit % 8)
        disk.setBytes(damaged, of: path)
        // One flipped bit always breaks the checksum, even if it changes the format number.
        #expect(try opened(disk) == state, "bit \(bit) of slot \(slot)")
      }
    }
    var both = bytes
    both[20] ^= 1
    both[4096 + 20] ^= 1
    disk.setBytes(both, of: path)
    #expect(throws: CommitLogError.self) { try opened(disk) }
  }

  @Test func `rule 33: a vote that a failed fsync left in the page cache is written again`() throws
  {
    let disk = SimulatedDisk()
    var file = try made(disk)
    try file.save(HardState(term: 4, vote: NodeID(low: 2)))
    disk.faults.failingCall = disk.calls + 2
    #expect(throws: CommitLogError.self) {
      try file.save(HardState(term: 5, vote: NodeID(low: 3)))
    }
    disk.faults.failingCall = nil
    // The process restarts, but not the machine. Then the power fails.
    let taken = try opened(disk)
    var random = SeededRandom(seed: 1)
    #expect(try opened(disk.afterPowerCut(.none, &random)) == taken)
  }

  @Test func `rule 32: a possible loss is kept as first noted, until there is a new one or none`()
    throws
  {
    let disk = SimulatedDisk()
    var file = try made(disk)
    let first = TailLoss(term: 4, offset: 10, cuts: 1)
    try file.note(first)
    try file.note(TailLoss(term: 7, offset: 12, cuts: 1))
    try file.save(HardState(term: 8))
    var again = try File(in: "/data", of: node, disk: disk, isNew: false)
    #expect(again.loss == first && again.current.term == 8)
    let second = TailLoss(term: 9, offset: 5, cuts: 2)
    try again.note(second)
    #expect(try File(in: "/data", of: node, disk: disk, isNew: false).loss == second)
    try again.note(nil)
    #expect(try File(in: "/data", of: node, disk: disk, isNew: false).loss == nil)
  }

  /// One slot of the file as docs/internals/storage.md describes it, built without the code that writes it.
  private func slot(format: UInt16, sequence: UInt64) -> [UInt8] {
    var covered = LittleEndianWriter()
    covered.add(format)
    covered.add(UInt16(format == 1 ? 1 : 3))
    covered.add(UInt32(0))
    for number in [sequence, node.high, node.low, 9, 5, 6] { covered.add(number) }
    if format == 2 { for number in [8, 70, 3] as [UInt64] { covered.add(number) } }
    return Array("DLHS".utf8) + Array(checksum: covered.bytes) + covered.bytes
  }

  @Test func `the vote file has the documented bytes, and its first format is still read`() throws {
    let disk = SimulatedDisk()
    var file = try made(disk)
    let (state, loss) = (
      HardState(term: 9, vote: NodeID(high: 5, low: 6)), TailLoss(term: 8, offset: 70, cuts: 3)
    )
    try file.note(loss)
    try file.save(state)
    let (even, odd) = (slot(format: 2, sequence: 6), slot(format: 2, sequence: 5))
    let gap = [UInt8](repeating: 0, count: 4096 - even.count)
    #expect(disk.bytes(of: path) == even + gap + odd)

    let first = slot(format: 1, sequence: 6)
    let older = slot(format: 1, sequence: 5)
    disk.setBytes(first + [UInt8](repeating: 0, count: 4096 - first.count) + older, of: path)
    let read = try File(in: "/data", of: node, disk: disk, isNew: false)
    #expect(read.current == state && read.loss == nil)
  }

  @Test func `rule 2: a missing vote file is an error, unless the server is new`() throws {
    let disk = SimulatedDisk()
    try disk.makeFolder("/data")
    #expect(throws: CommitLogError.self) { try opened(disk) }
  }

  @Test func `a vote file of another server is rejected`() throws {
    let disk = SimulatedDisk()
    _ = try made(disk)
    #expect(throws: CommitLogError.self) {
      try File(in: "/data", of: NodeID(low: 99), disk: disk, isNew: false)
    }
  }
}

extension [UInt8] {
  fileprivate init(checksum bytes: [UInt8]) {
    var writer = LittleEndianWriter()
    writer.add(CRC32C.checksum(bytes))
    self = writer.bytes
  }
}
