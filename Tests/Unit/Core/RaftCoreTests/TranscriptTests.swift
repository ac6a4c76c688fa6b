import Foundation
import Raft
import TestSupport
import Testing

/// Scenarios as text files that can be read and reviewed: commands, and everything that the servers
/// do.
///
/// With DISTLOG_REWRITE=1 the files are rewritten, so that a change shows as a diff.
@Suite struct TranscriptTests {
  static let folder = Programs.repository + "/Tests/Unit/Core/RaftCoreTests/Transcripts"

  static var names: [String] {
    let found = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
    return found.filter { $0.hasSuffix(".txt") }.sorted()
  }

  @Test(arguments: names)
  func `the commands of a transcript give the recorded output`(_ name: String) throws {
    let path = Self.folder + "/" + name
    let kept = try String(contentsOfFile: path, encoding: .utf8)
    let now = try Transcript.run(kept)
    if Programs.environment("DISTLOG_REWRITE") != nil {
      try now.write(toFile: path, atomically: true, encoding: .utf8)
    }
    #expect(now == kept, "\(name) differs: rewrite it with DISTLOG_REWRITE=1, and review the diff")
  }

  @Test func `transcripts exist, and their output shows what the servers do`() throws {
    #expect(Self.names.count >= 6)
    let text = try Transcript.run("nodes 1\ntimeout n1\n")
    #expect(text.contains("n1 leads term 1, no-op 1"))
  }
}
