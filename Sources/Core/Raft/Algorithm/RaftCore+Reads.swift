import Mutants

/// A linearizable read that waits until a majority has confirmed that this leader still leads (thesis section 6.4).
struct PendingRead: Sendable {
  /// The follower that requested the read index; nil for a read of this server's own clients.
  var requester: NodeID?
  var id: UInt64
  /// The read index: the commit index when the heartbeat round of this read started.
  var index: UInt64?
  /// Number of the heartbeat round that a majority must answer. The round started after the read arrived.
  var round: UInt64?
}

/// Reads of this follower's clients that need the leader's read index. Only one ReadIndexRequest is pending at a time.
struct ForwardedReads: Sendable {
  /// Ids of the reads that wait for the response to the pending request. The first one is also the id of the request.
  var pending: [UInt64] = []
  /// Ids of the reads that arrived after the pending request was sent. They need another request (rule 18).
  var waiting: [UInt64] = []
  /// Time at which the pending request was first sent.
  var firstSent = Instant.zero
  /// Time at which the pending request was last sent.
  var lastSent = Instant.zero
}

extension RaftCore {
  func read(_ id: UInt64) {
    waivesNotice = false
    if role == .leader {
      add(PendingRead(requester: nil, id: id))
    } else if leader != nil,
      forwardedReads.pending.count + forwardedReads.waiting.count < settings.pendingReads
    {
      if Mutant.readsJoinSentRequest.isOn, !forwardedReads.pending.isEmpty {
        forwardedReads.pending.append(id)
      } else {
        forwardedReads.waiting.append(id)
      }
    } else {
      actions.append(.readFailed(id: id))
    }
  }

  func receivedReadIndex(_ request: ReadIndexRequest, from node: NodeID) {
    let read = PendingRead(requester: node, id: request.id)
    if role == .leader { add(read) } else { fail(read) }
  }

  func receivedReadIndexResponse(_ response: ReadIndexResponse) {
    guard response.id == forwardedReads.pending.first else { return }
    finishForwardedReads(response.index)
  }

  /// Completes the reads of the pending request. They fail if `index` is nil: the leader confirmed no read index.
  private func finishForwardedReads(_ index: UInt64?) {
    for id in forwardedReads.pending {
      actions.append(index.map { .readReady(id: id, index: $0) } ?? .readFailed(id: id))
    }
    forwardedReads.pending.removeAll()
  }

  func failForwardedReads() {
    forwardedReads.pending += forwardedReads.waiting
    forwardedReads.waiting.removeAll()
    finishForwardedReads(nil)
  }

  /// Sends one request for all waiting reads, unless an earlier request is still pending.
  func requestReadIndex() {
    guard forwardedReads.pending.isEmpty, !forwardedReads.waiting.isEmpty else { return }
    forwardedReads.pending = exchange(&forwardedReads.waiting, with: [])
    forwardedReads.firstSent = now
    sendReadIndexRequest()
  }

  private func sendReadIndexRequest() {
    guard let leader, let id = forwardedReads.pending.first else { return }
    forwardedReads.lastSent = now
    send(.readIndex(ReadIndexRequest(term: hard.term, id: id)), to: leader)
  }

  /// Repeats a read index request that got no response. Gives up after two maximum election timeouts.
  func retryReadIndex() {
    guard now >= readIndexRetry else { return }
    if now.since(forwardedReads.firstSent) < 2 * settings.electionTimeout.upperBound {
      sendReadIndexRequest()
    } else {
      finishForwardedReads(nil)
    }
  }

  var readIndexRetry: Instant {
    forwardedReads.pending.isEmpty
      ? .never : forwardedReads.lastSent + settings.electionTimeout.lowerBound
  }

  private func add(_ read: PendingRead) {
    guard reads.count < settings.pendingReads else { return fail(read) }
    reads.append(read)
    if Mutant.readsWithoutQuorum.isOn { confirmReads() }
  }

  /// Starts one heartbeat round for all reads that arrived since the previous round started (rule 18).
  func beginReadRound() {
    guard hasCommittedInTerm || Mutant.readsBeforeNoOperation.isOn else { return }
    // The reads that have no round yet are at the end of the array.
    var place = reads.count
    while place > 0, reads[place - 1].round == nil {
      place -= 1
      reads[place].index = commit
      reads[place].round = round + 1
    }
    if place < reads.count { sendHeartbeats() }
  }

  /// Completes the reads whose heartbeat round a majority has confirmed.
  func confirmReads() {
    guard !reads.isEmpty else { return }
    let rounds = membership.voters.map { voter in
      voter == id ? round : progress.first { $0.node == voter }?.round ?? 0
    }.sorted()
    let confirmed = rounds.isEmpty ? 0 : rounds[rounds.count - membership.quorum]
    var count = 0
    // Reads are sorted by round, so stop at the first unconfirmed one.
    while count < reads.count {
      if Mutant.readsWithoutQuorum.isOn {
        complete(reads[count], index: commit)
      } else if let needed = reads[count].round, let index = reads[count].index, needed <= confirmed
      {
        complete(reads[count], index: index)
      } else {
        break
      }
      count += 1
    }
    reads.removeFirst(count)
  }

  private func complete(_ read: PendingRead, index: UInt64) {
    if let requester = read.requester {
      let response = ReadIndexResponse(term: hard.term, id: read.id, index: index)
      send(.readIndexResponse(response), to: requester)
    } else {
      actions.append(.readReady(id: read.id, index: index))
    }
  }

  func fail(_ read: PendingRead) {
    if let requester = read.requester {
      let response = ReadIndexResponse(term: hard.term, id: read.id, index: nil)
      send(.readIndexResponse(response), to: requester)
    } else {
      actions.append(.readFailed(id: read.id))
    }
  }
}
