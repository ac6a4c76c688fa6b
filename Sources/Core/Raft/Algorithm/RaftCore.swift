import Mutants

/// The Raft algorithm (Ongaro and Ousterhout, "In search of an understandable consensus algorithm", 2014, and Ongaro's
/// thesis) as a deterministic state machine: events in, actions out. It uses no clock, disk, network or random source
/// of its own, and never sees the records in the log.
///
/// Beyond the paper it has pre-vote and check-quorum (thesis sections 9.6 and 6.2), leadership transfer (3.10),
/// linearizable reads by read index (6.4), learners and single-server membership changes (4), parallel writes to the
/// leader's disk (10.2.1), pipelined AppendEntries, and special care for servers that may have lost acknowledged
/// entries (docs/internals/raft-rules.md, rules 31 and 32).
///
/// The caller must carry out the actions of each event in order, and must report completed writes in the order in which
/// they were requested. A class, because each call from another module would copy a struct.
package final class RaftCore {
  /// The persistent state that a server starts with.
  package struct Start: Sendable {
    package var hard: HardState
    package var log: LogTerms
    /// The memberships in the log, by ascending index. The first one was in force before the log's first entry. Empty
    /// if the server is in no cluster yet.
    package var memberships: [StoredMembership]
    /// The last index known to be committed.
    package var commit: UInt64
    /// The last entry known to be committed, even if this log has lost it. Candidates without it get no vote.
    package var floor: LogPosition
    /// Whether the log may have lost entries at its end that this server had acknowledged (rule 32).
    package var isInDoubt: Bool
    /// The last term in which this server may have acknowledged an entry that is now lost.
    package var doubtTerm: UInt64

    package init(
      hard: HardState, log: LogTerms, memberships: [StoredMembership], commit: UInt64,
      floor: LogPosition = .start, isInDoubt: Bool = false, doubtTerm: UInt64 = .max
    ) {
      self.hard = hard
      self.log = log
      self.memberships = memberships
      self.commit = commit
      self.floor = floor
      self.isInDoubt = isInDoubt
      self.doubtTerm = doubtTerm
    }
  }

  package let id: NodeID
  package let settings: RaftSettings

  package internal(set) var hard: HardState
  package internal(set) var role = Role.follower
  package internal(set) var leader: NodeID?
  package internal(set) var log: LogTerms
  /// Index of the last committed entry. The entry may not be on this server's disk yet.
  package internal(set) var commit: UInt64
  /// Index of the last entry that is on this server's disk.
  package internal(set) var durable: UInt64
  /// Number of the last log write that was requested.
  package internal(set) var lastTicket: UInt64 = 0
  /// Whether the log may have lost acknowledged entries. If so, the server needs proof before it campaigns or votes
  /// (rule 32).
  package internal(set) var isInDoubt: Bool
  package internal(set) var isFenced = false
  package internal(set) var isStalled = false
  var isStopping: Bool = false
  /// Whether a received snapshot is being installed in place of the log.
  package internal(set) var isInstalling = false

  let floor: LogPosition
  let doubtTerm: UInt64
  /// Random number that identifies this run of the process; never 0.
  package let incarnation: UInt64
  var memberships: MembershipHistory
  var random: SeededRandom
  var now: Instant
  var actions: [Action] = []

  /// Number of writes of term and vote in progress. While there are any, this server's messages wait in `heldMessages`.
  var savesPending = 0
  /// Time since which `savesPending` is above 0.
  var savingSince: Instant = .zero
  var heldMessages: [(message: Message, to: NodeID)] = []
  /// Log writes in progress, oldest first.
  var writes: [(ticket: UInt64, last: UInt64)] = []
  /// Index up to which entries were reported as committed with `Action.commit`.
  var reportedCommit: UInt64
  /// Time at which the next `Event.tick` is due. Stored instead of computed, because the caller reads it very often.
  package private(set) var deadline = Instant.zero

  // State of followers and candidates.
  var electionDeadline: Instant
  /// Time of the last contact with a leader; until the first one, the time at which this server started.
  package internal(set) var lastLeaderContact: Instant
  /// Until this time, a denied pre-vote is soon repeated (`isQuick`).
  var quickUntil = Instant.zero
  /// The last index at which this log is known to match the current leader's.
  var verified: UInt64 = 0
  /// Number of the leader's current replication session with this server.
  var session: UInt64 = 0
  /// The first commit index that a leader has sent since this server started or installed a snapshot.
  package internal(set) var firstLeaderCommit: UInt64?
  var election = Election()
  /// The term in which this server last asked for votes, and when the requests were sent.
  var lastCampaign: (term: UInt64, sent: Instant) = (0, .zero)
  /// How long a vote took, in nanoseconds, that arrived after that campaign had timed out; 0 = none.
  var lateVoteDelay: UInt64 = 0
  /// Number of the last pre-vote round. Starts at random, so that responses from before a restart do not match.
  var electionRound: UInt64
  /// The last term that this process led; 0 = none.
  var ledTerm: UInt64 = 0
  var forwardedReads = ForwardedReads()
  /// For the next acknowledgements, as in `AppendResponse`. A linearizable read clears it.
  package var waivesNotice: Bool = false
  /// Whether this server has no free space for records.
  package var isFull: Bool = false

  // State of the leader.
  var progress: [Progress] = []
  var nextHeartbeat = Instant.never
  /// Time of the next check for contact with a majority. Independent of `nextHeartbeat`, which each read postpones.
  var nextCheck = Instant.never
  /// Time at which the commit index last rose.
  var committedAt: Instant = .zero
  /// Time at which waived commit notices are sent, unless entries have been sent by then.
  var nextNotice: Instant = .never
  /// The terms of the entries that were sent last. The next message usually shares this array.
  var sentRuns: [TermRun] = []
  /// Number of the last heartbeat round; starts at 0 in each term.
  package internal(set) var round: UInt64 = 0
  var lastSession: UInt64 = 0
  /// Index of the first entry of this leader's term.
  var firstOfTerm: UInt64 = 0
  var reads: [PendingRead] = []
  var transfer: (to: NodeID, deadline: Instant, isTold: Bool)?
  /// Before this time, a stopping leader begins no further transfer.
  var nextHandOver: Instant = .zero

  package init(
    _ id: NodeID, settings: RaftSettings = RaftSettings(), start: Start, random: SeededRandom,
    at now: Instant
  ) {
    require(start.commit <= start.log.lastIndex, "the commit index is beyond the log's end")
    self.id = id
    self.settings = settings
    hard = start.hard
    log = start.log
    commit = max(start.commit, start.log.before.index)
    durable = start.log.lastIndex
    reportedCommit = commit
    isInDoubt = start.isInDoubt
    floor = start.floor
    doubtTerm = start.doubtTerm
    let base = start.memberships.first ?? StoredMembership(index: 0, membership: Membership())
    memberships = MembershipHistory(base)
    for entry in start.memberships.dropFirst() { memberships.append(entry) }
    memberships.committed(commit)
    self.random = random
    incarnation = self.random.next() | 1
    // Start below 2^60, because servers reject messages that contain a number of 2^62 or more.
    electionRound = incarnation >> 4
    self.now = now
    electionDeadline = now
    lastLeaderContact = now
    // A server that is the only voter starts its election at once.
    if membership.voters != [id] { resetElectionTimer() }
    deadline = nextDeadline
  }

  package var membership: Membership { memberships.current.membership }
  package var voters: [NodeID] { memberships.current.membership.voters }
  /// Index of the log entry that contains the membership in force.
  package var membershipIndex: UInt64 { memberships.current.index }
  package var isHandingOver: Bool { transfer != nil }
  /// Whether the caller may append entries and report `Event.proposed`. A leader that removes itself steps down with the
  /// commit of that entry, which would leave later ones in doubt.
  package var canPropose: Bool {
    role == .leader && transfer == nil && !isFenced
      && (membershipIndex <= commit || membership.isVoter(id))
  }
  /// Whether an entry of the current term is committed. All entries before it are then committed as well.
  package var hasCommittedInTerm: Bool { log.term(at: commit) == hard.term }
  /// Whether reads of this follower wait for a read index.
  package var hasForwardedReads: Bool {
    !forwardedReads.pending.isEmpty || !forwardedReads.waiting.isEmpty
  }
  /// If false, `Event.turnEnded` would do nothing.
  package var hasTurnWork: Bool {
    guard role == .leader else { return !forwardedReads.waiting.isEmpty }
    return !reads.isEmpty || progress.indices.contains { progress[$0].needsCommitIndex }
  }

  package func handle(_ event: Event, at now: Instant) -> [Action] {
    self.now = max(self.now, now)
    switch event {
    case .tick: tick()
    case .received(let message, let node): received(message, from: node)
    case .hardStateSaved: hardStateSaved()
    case .written(let ticket): written(ticket)
    case .proposed(let count, let memberships): proposed(count, memberships)
    case .sent(let plan, let index, let bytes): sent(plan, through: index, bytes: bytes)
    case .disconnected(let node): disconnected(node)
    case .processEnded(let node): processEnded(node)
    case .snapshotChunkStored(let session, let received): snapshotChunkStored(session, received)
    case .installing: isInstalling = true
    case .snapshotFailed: isInstalling = false
    case .snapshotInstalled(let position, let entry): snapshotInstalled(position, entry)
    case .compacted(let index): log.dropPrefix(through: index)
    case .read(let id): read(id)
    case .transfer(let node): beginTransfer(to: node)
    case .withdrawn(let index): withdraw(from: index)
    case .writesDropped: forgetUnwritten()
    case .diskFailed: diskFailed()
    case .diskStalled(let isStalled): diskStalled(isStalled)
    case .stopping: beginToStop()
    case .reported(let fitness, let node): reported(fitness, by: node)
    case .turnEnded: turnEnded()
    }
    deadline = nextDeadline
    return actions.isEmpty ? [] : exchange(&actions, with: [])
  }

  /// Takes back a result of `handle`, so that the next one needs no allocation.
  package func reuse(_ done: inout [Action]) {
    guard actions.isEmpty, done.capacity > actions.capacity else { return }
    // For a few elements, `removeAll` costs more.
    while !done.isEmpty { done.removeLast() }
    swap(&actions, &done)
  }

  private var nextDeadline: Instant {
    if role == .leader { return min(nextHeartbeat, min(nextCheck, nextNotice)) }
    return min(electionDeadline, readIndexRetry)
  }

  private func tick() {
    if role == .leader {
      leaderTick()
    } else {
      retryReadIndex()
      if now >= electionDeadline { electionTimedOut() }
    }
  }

  func send(_ message: Message, to node: NodeID) {
    guard savesPending > 0 else { return actions.append(.send(message, to: node)) }
    // Drop the oldest messages if the disk does not respond, to limit memory. Raft tolerates lost messages.
    if heldMessages.count >= 1024 { heldMessages.removeFirst(512) }
    heldMessages.append((message, node))
  }

  /// Saves term and vote. This server's messages wait until both are durable (rule 1).
  func save(_ state: HardState) {
    hard = state
    if Mutant.voteNotPersisted.isOn { return }
    if savesPending == 0 { savingSince = now }
    savesPending += 1
    let saved = Mutant.termSavedWithoutVote.isOn ? HardState(term: state.term) : state
    actions.append(.saveHardState(saved))
  }

  private func hardStateSaved() {
    require(savesPending > 0, "hardStateSaved without saveHardState")
    savesPending -= 1
    guard savesPending == 0 else { return }
    for (message, node) in heldMessages { actions.append(.send(message, to: node)) }
    heldMessages.removeAll()
    extendElectionTimer(afterSaveOf: now.since(savingSince))
    countOwnVote()
  }

  func nextTicket(last: UInt64) -> UInt64 {
    lastTicket += 1
    writes.append((lastTicket, last))
    return lastTicket
  }

  private func written(_ ticket: UInt64) {
    var done = 0
    while done < writes.count, writes[done].ticket <= ticket {
      durable = max(durable, writes[done].last)
      done += 1
    }
    guard done > 0 else { return }
    writes.removeFirst(done)
    if role == .leader { advanceCommit() } else { acknowledge() }
    reportCommit()
    finishTransfer()
  }

  /// Reports newly committed entries that are on this server's disk, so that they are applied.
  func reportCommit() {
    let ready = Mutant.uncommittedApplied.isOn ? durable : min(commit, durable)
    if ready > reportedCommit {
      reportedCommit = ready
      actions.append(.commit(ready))
    }
    guard isInDoubt else { return }
    // A leader that has committed an entry of its term has all committed entries. A follower cannot tell this from its
    // commit index, which never exceeds the entries received. It waits until a heartbeat confirms its log.
    let isComplete = role == .leader && durable >= firstOfTerm
    let isMutant = Mutant.confirmedByFirstAppend.isOn && durable >= commit
    if hasCommittedInTerm, isComplete || isMutant { confirmLog() }
  }

  /// Records that this log is complete: it has all entries that this server acknowledged before its start (rule 32).
  func confirmLog() {
    guard isInDoubt, log.lastIndex >= floor.index else { return }
    isInDoubt = false
    actions.append(.logConfirmed)
  }

  /// Becomes or stays a follower of `leader`; nil = unknown. A higher `term` is saved together with `vote`.
  func follow(_ leader: NodeID?, in term: UInt64, vote: NodeID? = nil) {
    let before = (role, self.leader, hard.term)
    if term > hard.term {
      save(HardState(term: term, vote: vote))
      verified = 0
      session = 0
    } else if Mutant.voteClearedInSameTerm.isOn, hard.vote != nil {
      save(HardState(term: hard.term))
    }
    if role == .leader { stepDown() }
    role = .follower
    if leader != self.leader { failForwardedReads() }
    self.leader = leader
    if before != (role, leader, hard.term) { actions.append(.roleChanged) }
  }

  private func stepDown() {
    for read in reads { fail(read) }
    reads.removeAll()
    progress.removeAll()
    transfer = nil
    nextHeartbeat = .never
    nextCheck = .never
    nextNotice = .never
    lastLeaderContact = now
    // It is not known yet up to which index this log matches that of the next leader.
    verified = 0
    resetElectionTimer()
  }

  func resetElectionTimer() {
    let (low, high) = (settings.electionTimeout.lowerBound, settings.electionTimeout.upperBound)
    electionDeadline = now + (low + random.below(high - low + 1))
  }

  private func diskFailed() {
    if Mutant.leadsWithFailedDisk.isOn { return }
    isFenced = true
    reportFitness()
    if role == .leader {
      transferImmediately()
      follow(nil, in: hard.term)
    }
  }

  private func diskStalled(_ isStalled: Bool) {
    self.isStalled = isStalled
    reportFitness()
    if isStalled, role == .leader {
      transferImmediately()
      follow(nil, in: hard.term)
    }
  }

  private func turnEnded() {
    guard role == .leader else { return requestReadIndex() }
    if !reads.isEmpty { beginReadRound() }
    notifyCommit()
  }
}
