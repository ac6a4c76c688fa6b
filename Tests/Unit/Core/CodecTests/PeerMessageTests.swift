import ClusterProtocol
import Raft
import Protobuf
import Testing

@Suite struct PeerMessageTests {
  private static let position = LogPosition(term: 3, index: 17)
  private static let request = VoteRequest(
    term: 4, last: position, isTransfer: true, isSurveyed: true, incarnation: .max)

  /// One message of each kind and variant, with all fields set.
  static let messages: [Message] = [
    .preVote(request), .vote(request),
    .preVoteResponse(
      VoteResponse(term: 4, electionTerm: 5, isGranted: true, last: position, incarnation: 9)),
    .voteResponse(
      VoteResponse(term: 4, electionTerm: 5, isGranted: false, last: nil, incarnation: 9)),
    .append(AppendRequest(term: 4, session: 8, previous: position, commit: 16)),
    .appendResponse(AppendResponse(term: 4, session: 8, outcome: .matches(17))),
    .appendResponse(AppendResponse(term: 4, session: 8, outcome: .matches(1), waivesNotice: true)),
    .appendResponse(
      AppendResponse(term: 4, session: 8, outcome: .conflict(previous: 20, hint: position))),
    .heartbeat(Heartbeat(term: 4, commit: 16, round: 12)),
    .heartbeatResponse(HeartbeatResponse(term: 4, round: 12)), .timeoutNow(term: 4),
    .readIndex(ReadIndexRequest(term: 4, id: 5)),
    .echo(Echo(sent: Instant(nanoseconds: 7))),
    .echo(Echo(sent: Instant(nanoseconds: 7), reach: 0)),
    .echo(Echo(sent: Instant(nanoseconds: 7), reach: 3, reachWithoutAsker: 5)),
    .readIndexResponse(ReadIndexResponse(term: 4, id: 5, index: 0)),
    .readIndexResponse(ReadIndexResponse(term: 4, id: 5, index: nil)),
    .snapshot(SnapshotChunk(term: 4, session: 8, position: position, start: 1 << 20, isLast: true)),
    .snapshot(
      SnapshotChunk(term: 4, session: 8, position: position, start: 0, isLast: true)
    ),
    .snapshotResponse(SnapshotResponse(term: 4, session: 8, received: 1 << 20)),
  ]

  @Test(arguments: messages)
  func `every message between servers is preserved by encoding and decoding`(message: Message)
    throws
  {
    let sent = PeerMessage(message, frames: [1, 2, 3])
    let received = try PeerMessage(serialized: sent.serialized())
    #expect(try received.message() == message)
    var head = WireWriter()
    PeerMessage(message, frames: []).write(to: &head, beforeFrames: sent.frames.count)
    #expect(try PeerMessage(serialized: head.bytes() + sent.frames) == received)
    let bytes = sent.serialized()
    var split = PeerMessage()
    let place = try bytes.withUnsafeBytes { try split.mergeWithoutFrames(from: $0) }
    #expect(split == PeerMessage(message, frames: []))
    #expect(Array(bytes[place]) == sent.frames)
    switch message {
    case .append, .snapshot: #expect(received.frames == [1, 2, 3])
    default: #expect(received.frames.isEmpty)
    }
  }

  @Test func `the tested messages include every kind`() {
    let kinds = Set(Self.messages.map { PeerMessage($0, frames: []).kind })
    #expect(kinds == Set(1...14))
  }

  @Test func `messages with an unknown kind, term 0 or a number of 2^62 are rejected`() {
    var message = PeerMessage()
    #expect(throws: PeerMessage.Fault.self) { try message.message() }
    message.kind = 15
    #expect(throws: PeerMessage.Fault.self) { try message.message() }
    message.kind = PeerMessage.Kind.vote.rawValue
    #expect(throws: PeerMessage.Fault(text: "received a vote request for term 0")) {
      try message.message()
    }
    message.kind = PeerMessage.Kind.heartbeat.rawValue
    message.commit = 1 << 62
    #expect(throws: PeerMessage.Fault(text: "received a number of 2^62 or more")) {
      try message.message()
    }
  }
}
