import CommitLog
import Glibc
import Testing

@Suite struct LinuxFileTests {
  @Test func `a kept folder remembers a failed sync`() throws {
    // Its file system has no fsync.
    let (disk, folder) = (LinuxDisk(), "/proc/self")
    let failure = CommitLogError.io(file: folder, call: "fsync", code: EINVAL)
    try disk.keepFolderOpen(folder)
    try disk.checkFolder(folder)
    #expect(throws: failure) { try disk.syncFolder(folder) }
    #expect(throws: failure) { try disk.checkFolder(folder) }
  }

  @Test func `a write may have empty pieces, and more than one system call takes`() throws {
    let (folder, disk) = (TemporaryFolder(), LinuxDisk())
    try disk.makeFolder(folder.path)
    let file = try disk.create(folder.path + "/file")
    let bytes: [UInt8] = (0..<1_500).map { (place: Int) in UInt8(place % 251) }
    try bytes.withUnsafeBytes { all in
      var pieces: [UnsafeRawBufferPointer] = []
      for place in all.indices {
        pieces.append(UnsafeRawBufferPointer(start: nil, count: 0))
        pieces.append(UnsafeRawBufferPointer(rebasing: all[place...place]))
      }
      try file.write(pieces, at: 7)
    }
    #expect(try file.readBytes(bytes.count, at: 7) == bytes)
    withExtendedLifetime(folder) {}
  }
}
