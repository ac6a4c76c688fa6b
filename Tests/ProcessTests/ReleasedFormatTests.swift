import TestSupport
import Testing

extension RealProcesses {
  /// Data that the programs of earlier releases have written.
  @Suite struct ReleasedFormatTests {
    @Test func `folders and backups of all released formats open whole`() async throws {
      let report = try await PythonScript("ProcessTests/released_formats.py").run()
      let faults = report.faults(expecting: (0...5).map { "level_\($0)_opens_whole" })
      #expect(faults == [])
    }
  }
}
