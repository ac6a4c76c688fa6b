import TestSupport
import Testing

@Suite struct QueueTranscriptTests {
  static let folder = TranscriptFolder("Tests/Unit/Features/QueueTests/QueueTranscripts")

  @Test(arguments: folder.names)
  func `the commands of a queue's transcript give the recorded entries and answers`(_ name: String)
    throws
  {
    let transcript = try QueueTranscript()
    let (kept, now) = try Self.folder.run(name, transcript.perform)
    #expect(now == kept, "\(name) differs: rewrite it with DISTLOG_REWRITE=1, and review the diff")
  }

  @Test func `the queues have transcripts`() { #expect(Self.folder.names.count >= 10) }
}
