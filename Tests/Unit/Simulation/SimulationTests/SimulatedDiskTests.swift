import Raft
import CommitLog
import SimulatedDisk
import Testing

/// The simulated disk must lose what a real disk can lose, and nothing else.
@Suite struct SimulatedDiskTests {
  private let disk = SimulatedDisk()

  private func write(_ text: String, sync: Bool) throws {
    let file = disk.exists("/f") ? try disk.open("/f") : try disk.create("/f")
    try file.write(Array(text.utf8), at: 0)
    if sync { try file.sync() }
  }

  private func read(_ disk: SimulatedDisk) throws -> String {
    let file = try disk.open("/f")
    return String(decoding: try file.readBytes(Int(try file.size()), at: 0), as: UTF8.self)
  }

  @Test func `unsynced bytes survive the end of the process, and are lost in a power cut`() throws {
    try write("old", sync: true)
    try disk.syncFolder("")
    try write("new", sync: false)
    disk.processEnded()
    #expect(try read(disk) == "new")
    var random = SeededRandom(seed: 1)
    #expect(try read(disk.afterPowerCut(.none, &random)) == "old")
  }

  @Test func `after a failed sync the bytes are in the page cache only`() throws {
    try write("old", sync: true)
    try disk.syncFolder("")
    disk.faults.failingCall = disk.calls + 2
    #expect(throws: CommitLogError.self) { try write("new", sync: true) }
    disk.processEnded()
    #expect(try read(disk) == "new")
    try disk.open("/f").sync()
    var random = SeededRandom(seed: 1)
    #expect(try read(disk.afterPowerCut(.all, &random)) == "old")
    try disk.open("/f").dropCache()
    #expect(try read(disk) == "old")
  }
}
