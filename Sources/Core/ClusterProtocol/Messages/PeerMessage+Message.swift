package import Protobuf
package import Raft

extension PeerMessage {
  /// Why a message from another server is invalid. The message is dropped and its stream closed.
  package struct Fault: Error, Equatable, Sendable {
    package let text: String

    package init(text: String) { self.text = text }
  }

  /// Converts a message. `frames` are the entries of an AppendEntries or the bytes of a snapshot chunk, else unused.
  package init(_ message: Message, frames: [UInt8], clock: UInt64 = 0) {
    self.init()
    self.clock = clock
    set(message)
    if carriesFrames { self.frames = frames }
  }

  /// Whether messages of this kind have `frames`.
  package var carriesFrames: Bool { kind == Kind.append.rawValue || kind == Kind.snapshot.rawValue }

  /// Fills an empty message. In place, because an initializer copies it.
  package mutating func set(_ message: Message) {
    term = message.term
    switch message {
    case .preVote(let request): set(.preVote, request)
    case .preVoteResponse(let response): set(.preVoteResponse, response)
    case .vote(let request): set(.vote, request)
    case .voteResponse(let response): set(.voteResponse, response)
    case .append(let request):
      kind = Kind.append.rawValue
      session = request.session
      set(request.previous)
      commit = request.commit
    case .appendResponse(let response):
      kind = Kind.appendResponse.rawValue
      session = response.session
      incarnation = response.incarnation
      waivesNotice = response.waivesNotice
      switch response.outcome {
      case .matches(let match):
        isPositive = true
        index = match
      case .conflict(let previous, let hint):
        asked = previous
        set(hint)
      }
    case .heartbeat(let heartbeat):
      kind = Kind.heartbeat.rawValue
      commit = heartbeat.commit
      number = heartbeat.round
      incarnation = heartbeat.complete
    case .heartbeatResponse(let response):
      kind = Kind.heartbeatResponse.rawValue
      number = response.round
    case .snapshot(let chunk):
      kind = Kind.snapshot.rawValue
      session = chunk.session
      set(chunk.position)
      number = chunk.start
      isPositive = chunk.isLast
    case .snapshotResponse(let response):
      kind = Kind.snapshotResponse.rawValue
      session = response.session
      number = response.received
    case .timeoutNow: kind = Kind.timeoutNow.rawValue
    case .readIndex(let request):
      kind = Kind.readIndex.rawValue
      number = request.id
    case .readIndexResponse(let response):
      kind = Kind.readIndexResponse.rawValue
      number = response.id
      isPositive = response.index != nil
      index = response.index ?? 0
    case .echo(let echo):
      kind = Kind.echo.rawValue
      (number, isPositive, index) = (echo.sent.nanoseconds, echo.reach != nil, echo.reach ?? 0)
      asked = echo.reachWithoutAsker
    }
  }

  private mutating func set(_ kind: Kind, _ request: VoteRequest) {
    self.kind = kind.rawValue
    term = request.term
    set(request.last)
    isTransfer = request.isTransfer
    isSurveyed = request.isSurveyed
    incarnation = request.incarnation
    number = request.round
    ledTerm = request.ledTerm
  }

  private mutating func set(_ kind: Kind, _ response: VoteResponse) {
    self.kind = kind.rawValue
    asked = response.electionTerm
    isPositive = response.isGranted
    hasEnd = response.last != nil
    set(response.last ?? .start)
    incarnation = response.incarnation
    number = response.round
  }

  private mutating func set(_ position: LogPosition) {
    index = position.index
    indexTerm = position.term
  }

  private var position: LogPosition { LogPosition(term: indexTerm, index: index) }

  private var voteRequest: VoteRequest {
    VoteRequest(
      term: term, last: position, isTransfer: isTransfer, isSurveyed: isSurveyed,
      incarnation: incarnation, round: number, ledTerm: ledTerm)
  }

  private var voteResponse: VoteResponse {
    VoteResponse(
      term: term, electionTerm: asked, isGranted: isPositive, last: hasEnd ? position : nil,
      incarnation: incarnation, round: number)
  }

  private var appendResponse: AppendResponse {
    let outcome: AppendResponse.Outcome =
      isPositive ? .matches(index) : .conflict(previous: asked, hint: position)
    return AppendResponse(
      term: term, session: session, outcome: outcome, incarnation: incarnation,
      waivesNotice: waivesNotice)
  }

  /// Messages that contain a number this high are rejected. No server counts that far, and two lower numbers can be
  /// added without overflow.
  private static let numberLimit: UInt64 = 1 << 62

  /// Validates the message and converts it for `RaftCore`, without the entries or snapshot bytes in `frames`.
  package func message() throws(Fault) -> Message {
    let bits: UInt64 = term | index | indexTerm | commit | session | number | asked | ledTerm
    guard bits < Self.numberLimit else {
      throw Fault(text: "received a number of 2^62 or more")
    }
    guard let kind = Kind(rawValue: kind), kind != .unspecified else {
      throw Fault(text: "received a message of unknown kind \(kind)")
    }
    if kind == .preVote || kind == .vote, term == 0 {
      throw Fault(text: "received a vote request for term 0")
    }
    switch kind {
    case .unspecified: throw Fault(text: "received a message without a kind")
    case .preVote: return .preVote(voteRequest)
    case .preVoteResponse: return .preVoteResponse(voteResponse)
    case .vote: return .vote(voteRequest)
    case .voteResponse: return .voteResponse(voteResponse)
    case .append:
      return .append(
        AppendRequest(term: term, session: session, previous: position, commit: commit))
    case .appendResponse: return .appendResponse(appendResponse)
    case .heartbeat:
      return .heartbeat(
        Heartbeat(term: term, commit: commit, round: number, complete: incarnation))
    case .heartbeatResponse:
      return .heartbeatResponse(HeartbeatResponse(term: term, round: number))
    case .snapshot:
      return .snapshot(
        SnapshotChunk(
          term: term, session: session, position: position, start: number, isLast: isPositive))
    case .snapshotResponse:
      return .snapshotResponse(SnapshotResponse(term: term, session: session, received: number))
    case .echo:
      return .echo(
        Echo(
          sent: Instant(nanoseconds: number), reach: isPositive ? index : nil,
          reachWithoutAsker: asked))
    case .timeoutNow: return .timeoutNow(term: term)
    case .readIndex: return .readIndex(ReadIndexRequest(term: term, id: number))
    case .readIndexResponse:
      return .readIndexResponse(
        ReadIndexResponse(term: term, id: number, index: isPositive ? index : nil))
    }
  }
}

extension PeerMessage {
  /// Decodes a message, but leaves its `frames` empty. Returns where they are in `bytes`.
  package mutating func mergeWithoutFrames(from bytes: UnsafeRawBufferPointer) throws(ProtobufError)
    -> Range<Int>
  {
    var place: Range<Int> = 0..<0
    var reader = WireReader(bytes)
    try merge(from: &reader) { _, found in
      guard let base = bytes.baseAddress, let start = found.baseAddress else {
        return place = 0..<0
      }
      place = start - base..<start - base + found.count
    }
    return place
  }

  /// Writes a message without `frames`, so that `count` bytes of them can follow.
  package func write(to writer: inout WireWriter, beforeFrames count: Int) {
    write(to: &writer)
    guard count > 0 else { return }
    writer.rawVarint(9 << 3 | 2)
    writer.rawVarint(UInt64(count))
  }
}
