import CommitLog
import Testing

@Suite struct LinuxFileTests {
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
