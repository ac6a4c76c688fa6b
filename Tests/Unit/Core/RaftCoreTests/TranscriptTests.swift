import TestSupport
import Testing

@Suite struct TranscriptTests {
  static let folder = TranscriptFolder("Tests/Unit/Core/RaftCoreTests/Transcripts")

  @Test(arguments: folder.names)
  func `the commands of a transcript give the recorded output`(_ name: String) throws {
    var transcript = Transcript()
    let (kept, now) = try Self.folder.run(name) { try transcript.perform($0) }
    #expect(now == kept, "\(name) differs: rewrite it with DISTLOG_REWRITE=1, and review the diff")
  }

  @Test func `transcripts exist, and their output shows what the servers do`() throws {
    #expect(Self.folder.names.count >= 6)
    var transcript = Transcript()
    let lines = try ["nodes 1", "timeout n1"].flatMap { try transcript.perform($0) }
    #expect(lines.contains("n1 leads term 1, no-op 1"))
  }
}
