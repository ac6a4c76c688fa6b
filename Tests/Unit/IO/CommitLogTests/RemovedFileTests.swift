import Foundation
import Testing

@testable import CommitLog

/// A large file that was removed is shortened step by step when it is closed.
@Suite struct RemovedFileTests {
  private let folder = TemporaryFolder()
  private let disk = LinuxDisk()
  private let size = 8 << 20

  private func largeFile() throws -> LinuxFile {
    try disk.makeFolder(folder.path)
    let file = try disk.create(folder.path + "/large")
    try file.write([UInt8](repeating: 7, count: size), at: 0)
    return file
  }

  /// Waits until this process has `count` descriptors of files in the folder. Polls, because the thread that closes them is detached.
  private func waitForDescriptors(_ count: Int) async throws {
    let files = FileManager.default
    for _ in 0..<3_000 {
      let open = try files.contentsOfDirectory(atPath: "/proc/self/fd").count {
        (try? files.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)"))?.hasPrefix(
          folder.path) == true
      }
      if open == count { return }
      try await Task.sleep(for: .milliseconds(10))
    }
    Issue.record("the file stays open")
  }

  @Test func `its space is given back`() async throws {
    var file: LinuxFile? = try largeFile()
    try disk.remove(try #require(file?.path))
    file = nil
    try await waitForDescriptors(0)
  }

  @Test(arguments: ["descriptor", "mapping", "name"])
  func `it is not truncated while another reference to it exists`(_ hold: String) async throws {
    var file: LinuxFile? = try largeFile()
    let (path, link) = (folder.path + "/large", folder.path + "/link")
    let other = hold == "descriptor" ? try disk.open(path) : nil
    let mapping = hold == "mapping" ? try file?.map(size) : nil
    if hold == "name" { try FileManager.default.linkItem(atPath: path, toPath: link) }
    try disk.remove(path)
    file = nil
    try await waitForDescriptors(other == nil ? 0 : 1)
    if let mapping {
      #expect(mapping.base.load(fromByteOffset: size - 1, as: UInt8.self) == 7)
    } else {
      #expect(try (other ?? disk.open(link)).size() == UInt64(size))
    }
  }
}
