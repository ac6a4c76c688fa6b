import Mutants

extension RaftCore {
  func received(_ message: Message, from node: NodeID) {
    guard !isFenced, node != id else { return }
    if let reason = rejection(of: message, from: node) {
      return actions.append(.refused(reason, from: node))
    }
    // Handle vote and pre-vote requests first, because they must not raise the term before they are checked (rule 16).
    switch message {
    case .preVote(let request): return receivedPreVote(request, from: node)
    case .vote(let request): return receivedVote(request, from: node)
    default: break
    }
    if message.term > hard.term {
      follow(nil, in: message.term)
    } else if message.term < hard.term {
      return receivedOutdated(message, from: node)
    }
    switch message {
    case .preVote, .vote, .echo: break
    case .preVoteResponse(let response): receivedPreVoteResponse(response, from: node)
    case .voteResponse(let response): receivedVoteResponse(response, from: node)
    case .append(let request): receivedAppend(request, from: node)
    case .appendResponse(let response): receivedAppendResponse(response, from: node)
    case .snapshot(let chunk): receivedSnapshot(chunk, from: node)
    case .snapshotResponse(let response): receivedSnapshotResponse(response, from: node)
    case .heartbeat(let heartbeat): receivedHeartbeat(heartbeat, from: node)
    case .heartbeatResponse(let response): receivedHeartbeatResponse(response, from: node)
    case .timeoutNow: receivedTimeoutNow(from: node)
    case .readIndex(let request): receivedReadIndex(request, from: node)
    case .readIndexResponse(let response): receivedReadIndexResponse(response)
    }
  }

  /// Handles a message from a lower term: answers requests with the current term, and ignores responses (rule 4).
  /// Pre-vote responses still count, because a voter with a lower term must be able to help elect a leader.
  private func receivedOutdated(_ message: Message, from node: NodeID) {
    switch message {
    case .append(let request) where Mutant.entriesFromThePast.isOn:
      receivedAppend(request, from: node)
    case .append, .snapshot, .heartbeat:
      send(.heartbeatResponse(HeartbeatResponse(term: hard.term, round: 0)), to: node)
    case .readIndex(let request):
      let response = ReadIndexResponse(term: hard.term, id: request.id, index: nil)
      send(.readIndexResponse(response), to: node)
    case .preVoteResponse(let response): receivedPreVoteResponse(response, from: node)
    case .voteResponse(let response) where Mutant.staleVotesCounted.isOn:
      receivedVoteResponse(response, from: node)
    case .appendResponse(let response) where Mutant.staleAnswersCounted.isOn:
      receivedAppendResponse(response, from: node)
    default: break
    }
  }
}
