/// A Raft message between two servers. The connection identifies the sender.
package enum Message: Equatable, Sendable {
  /// Asks whether the receiver would vote for the sender. Changes no state of the receiver (thesis section 9.6).
  case preVote(VoteRequest)
  case preVoteResponse(VoteResponse)
  case vote(VoteRequest)
  case voteResponse(VoteResponse)
  case append(AppendRequest)
  case appendResponse(AppendResponse)
  case heartbeat(Heartbeat)
  case heartbeatResponse(HeartbeatResponse)
  /// A chunk of a snapshot (InstallSnapshot, paper section 7).
  case snapshot(SnapshotChunk)
  case snapshotResponse(SnapshotResponse)
  /// Makes the receiver start an election at once (leadership transfer, thesis section 3.10).
  case timeoutNow(term: UInt64)
  /// Asks the leader for the read index of a linearizable read (thesis section 6.4).
  case readIndex(ReadIndexRequest)
  case readIndexResponse(ReadIndexResponse)
  /// Measures a round trip. It has no term, and no effect on the algorithm.
  case echo(Echo)

  /// The sender's current term. A pre-vote request carries the next term; the sender's own is one less.
  package var term: UInt64 {
    switch self {
    case .preVote(let request): request.term - 1
    case .vote(let request): request.term
    case .preVoteResponse(let response), .voteResponse(let response): response.term
    case .append(let request): request.term
    case .appendResponse(let response): response.term
    case .heartbeat(let heartbeat): heartbeat.term
    case .heartbeatResponse(let response): response.term
    case .snapshot(let chunk): chunk.term
    case .snapshotResponse(let response): response.term
    case .timeoutNow(let term): term
    case .readIndex(let request): request.term
    case .readIndexResponse(let response): response.term
    case .echo: 0
    }
  }
}

package struct Echo: Equatable, Sendable {
  package static let unreachable: UInt64 = 1 << 60

  /// When the request was sent, by its sender's clock.
  package var sent: Instant
  /// Nil in a request. In a reply: the round trip from its sender to a majority, in nanoseconds; 0 if unknown.
  package var reach: UInt64?
  /// In a reply: the same for a majority without the server that has asked, or `unreachable`.
  package var reachWithoutAsker: UInt64

  package init(sent: Instant, reach: UInt64? = nil, reachWithoutAsker: UInt64 = 0) {
    (self.sent, self.reach, self.reachWithoutAsker) = (sent, reach, reachWithoutAsker)
  }
}

package struct VoteRequest: Equatable, Sendable {
  /// The term of the election: for a pre-vote, the sender's term + 1.
  package var term: UInt64
  /// Last entry of the candidate's log.
  package var last: LogPosition
  /// Whether the election is part of a leadership transfer: then voters may vote although their leader is still active.
  package var isTransfer = false
  /// Whether all voters have reported where their logs end, and none is ahead of the candidate. If so, voters that may
  /// have lost entries can vote for it, too (docs/internals/raft-rules.md, rule 32).
  package var isSurveyed = false
  /// Random id of the receiver's process at the time when it reported its log end; 0 = no report. If the receiver has
  /// restarted since, its id is another one, and it ignores `isSurveyed`.
  package var incarnation: UInt64
  /// Number of the candidate's pre-vote round. The response repeats it, so that late responses can be ignored.
  package var round: UInt64
  /// The last term that the candidate led since its process started; 0 = none.
  package var ledTerm: UInt64

  package init(
    term: UInt64, last: LogPosition, isTransfer: Bool = false, isSurveyed: Bool = false,
    incarnation: UInt64 = 0, round: UInt64 = 0, ledTerm: UInt64 = 0
  ) {
    self.term = term
    self.last = last
    self.isTransfer = isTransfer
    self.isSurveyed = isSurveyed
    self.incarnation = incarnation
    self.round = round
    self.ledTerm = ledTerm
  }
}

package struct VoteResponse: Equatable, Sendable {
  /// The voter's term after it handled the request (rule 4).
  package var term: UInt64
  /// The term of the election that the request was for.
  package var electionTerm: UInt64
  package var isGranted: Bool
  /// Last entry of the voter's log. It tells the candidate whether that log is ahead of its own (rule 32). nil if the
  /// voter's log lacks entries known to be committed.
  package var last: LogPosition?
  /// Random id that the voter's process drew when it started.
  package var incarnation: UInt64
  /// The pre-vote round of the request.
  package var round: UInt64

  package init(
    term: UInt64, electionTerm: UInt64, isGranted: Bool, last: LogPosition?,
    incarnation: UInt64 = 0, round: UInt64 = 0
  ) {
    self.term = term
    self.electionTerm = electionTerm
    self.isGranted = isGranted
    self.last = last
    self.incarnation = incarnation
    self.round = round
  }
}

/// An AppendEntries request for the entries after `previous`, with their terms only. Their bytes are passed separately.
package struct AppendRequest: Equatable, Sendable {
  package var term: UInt64
  /// Number of the replication session. The leader starts a new session when messages to the follower may be lost, and
  /// ignores responses to earlier sessions (rule 14).
  package var session: UInt64
  package var previous: LogPosition
  package var runs: [TermRun] = []
  /// Those of the sent entries that change the membership.
  package var memberships: [StoredMembership] = []
  /// The leader's commit index.
  package var commit: UInt64

  package init(
    term: UInt64, session: UInt64, previous: LogPosition, runs: [TermRun] = [],
    memberships: [StoredMembership] = [], commit: UInt64
  ) {
    self.term = term
    self.session = session
    self.previous = previous
    self.runs = runs
    self.memberships = memberships
    self.commit = commit
  }

  package var count: UInt64 { runs.reduce(0) { $0 + $1.count } }
  package var lastIndex: UInt64 { previous.index + count }
}

package struct AppendResponse: Equatable, Sendable {
  package var term: UInt64
  package var session: UInt64
  package var outcome: Outcome
  /// Random id of the follower's process. After a restart, entries that the earlier process acknowledged may be lost.
  package var incarnation: UInt64
  /// Whether the follower may learn `RaftSettings.noticeDelay` late that these entries are committed.
  package var waivesNotice: Bool

  package enum Outcome: Equatable, Sendable {
    /// The follower's log matches the leader's up to this index, and these entries are on its disk.
    case matches(UInt64)
    /// The follower does not have the leader's entry at index `previous`, which precedes the sent ones. `hint` is the
    /// last entry at which both logs may still match.
    case conflict(previous: UInt64, hint: LogPosition)
  }

  package init(
    term: UInt64, session: UInt64, outcome: Outcome, incarnation: UInt64 = 0,
    waivesNotice: Bool = false
  ) {
    self.term = term
    self.session = session
    self.outcome = outcome
    self.incarnation = incarnation
    self.waivesNotice = waivesNotice
  }
}

/// A chunk of a snapshot (InstallSnapshot, paper section 7). Its bytes are passed separately.
package struct SnapshotChunk: Equatable, Sendable {
  package var term: UInt64
  /// Number of the replication session, as in `AppendRequest`.
  package var session: UInt64
  /// The last entry that the snapshot includes. It is committed.
  package var position: LogPosition
  /// Byte position of this chunk in the snapshot.
  package var start: UInt64
  package var isLast: Bool

  package init(
    term: UInt64, session: UInt64, position: LogPosition, start: UInt64, isLast: Bool
  ) {
    self.term = term
    self.session = session
    self.position = position
    self.start = start
    self.isLast = isLast
  }
}

/// A follower's response to a snapshot chunk: the number of bytes stored so far.
package struct SnapshotResponse: Equatable, Sendable {
  package var term: UInt64
  package var session: UInt64
  package var received: UInt64

  package init(term: UInt64, session: UInt64, received: UInt64) {
    self.term = term
    self.session = session
    self.received = received
  }
}

package struct Heartbeat: Equatable, Sendable {
  package var term: UInt64
  /// The leader's commit index, or the last index at which the follower's log is known to match, whichever is lower.
  package var commit: UInt64
  /// Number of the leader's heartbeat round. The response repeats it. 0: the leader only reports a commit, and needs no
  /// response.
  package var round: UInt64
  /// Random id of the follower's process if that process has acknowledged all committed entries, else 0. If a follower
  /// may have lost entries, it trusts its log again when it finds its own id here (rule 32).
  package var complete: UInt64

  package init(term: UInt64, commit: UInt64, round: UInt64, complete: UInt64 = 0) {
    self.term = term
    self.commit = commit
    self.round = round
    self.complete = complete
  }
}

package struct HeartbeatResponse: Equatable, Sendable {
  package var term: UInt64
  package var round: UInt64

  package init(term: UInt64, round: UInt64) {
    self.term = term
    self.round = round
  }
}

package struct ReadIndexRequest: Equatable, Sendable {
  package var term: UInt64
  /// Number that the requesting server gave to the request.
  package var id: UInt64

  package init(term: UInt64, id: UInt64) {
    self.term = term
    self.id = id
  }
}

package struct ReadIndexResponse: Equatable, Sendable {
  package var term: UInt64
  package var id: UInt64
  /// The read index; nil if the responding server cannot confirm that it is the leader, or has too many waiting reads.
  package var index: UInt64?

  package init(term: UInt64, id: UInt64, index: UInt64?) {
    self.term = term
    self.id = id
    self.index = index
  }
}
