import ClusterProtocol
import LogState
package import Raft
package import CommitLog

/// A snapshot (a serialized checkpoint) that is being sent to a follower, or the part of one received so far.
package struct StateSnapshot: CustomStringConvertible {
  var session: UInt64
  /// The last entry that the snapshot includes.
  var position: LogPosition
  var bytes: [UInt8] = []

  package var description: String { "snapshot up to \(position), \(bytes.count) bytes" }
}

/// Sends a snapshot to followers that need entries which were removed from the log (rule 21).
extension Replica {
  // MARK: The leader

  /// Sends the snapshot chunk that starts at byte `start`. Reads the snapshot from disk first if necessary.
  func sendSnapshot(to node: NodeID, _ session: UInt64, from start: UInt64) {
    outgoingSnapshots = outgoingSnapshots.filter {
      core.isSendingSnapshot(to: $0.key, session: $0.value.session)
    }
    guard let snapshot = outgoingSnapshots[node], snapshot.session == session else {
      // A snapshot that is already being read for this follower also serves its new replication session (rule 14).
      guard awaitedSnapshots.insert(node).inserted else { return }
      effects.append(.snapshotNeeded(node))
      return effects.append(.readSnapshot(for: node, session: session))
    }
    guard start < UInt64(snapshot.bytes.count) else { return }
    let first = Int(start)
    let end = min(snapshot.bytes.count, first + settings.appendBytes)
    let chunk = SnapshotChunk(
      term: core.hard.term, session: session, position: snapshot.position, start: start,
      isLast: end == snapshot.bytes.count)
    effects.append(
      .send(Packet(.snapshot(chunk), frames: Array(snapshot.bytes[first..<end])), to: node))
  }

  /// Handles the result of the effect `readSnapshot`.
  package func read(
    _ result: Result<StateSnapshot, CommitLogError>, for node: NodeID, at now: Instant
  ) -> [ReplicaEffect] {
    within(now) {
      switch result {
      case .success(let snapshot): send(snapshot, to: node)
      case .failure(let error):
        awaitedSnapshots.removeAll()
        effects.append(.damaged(error))
      }
    }
  }

  private func send(_ snapshot: StateSnapshot, to node: NodeID) {
    awaitedSnapshots.remove(node)
    guard let session = core.snapshotSession(of: node) else { return }
    var snapshot = snapshot
    snapshot.session = session
    outgoingSnapshots[node] = snapshot
    sendSnapshot(to: node, session, from: 0)
  }

  // MARK: The follower

  func take(_ chunk: SnapshotChunk) {
    if chunk.start == 0 {
      incomingSnapshot = StateSnapshot(session: chunk.session, position: chunk.position)
    }
    guard incomingSnapshot?.session == chunk.session, incomingSnapshot?.position == chunk.position,
      incomingSnapshot?.bytes.count == Int(chunk.start),
      receivedChunk.count <= Checkpoint.maxBytes - Int(chunk.start)
    else { return }
    incomingSnapshot?.bytes += receivedChunk
    guard chunk.isLast else {
      let received = chunk.start + UInt64(receivedChunk.count)
      return perform(
        core.handle(.snapshotChunkStored(session: chunk.session, received: received), at: now))
    }
    guard let snapshot = incomingSnapshot.take() else { return }
    install(snapshot)
  }

  func install(_ snapshot: StateSnapshot) {
    perform(core.handle(.installing, at: now))
    diskQueue.jobs.append(.install(snapshot))
  }

  func installed(_ state: ReplicatedState) {
    pending.removeAll()
    packing.snapshot = nil
    packSoon()
    applied = state
    latest = state
    let position = state.position
    let membership = MembersEntry(state.members).membership
    let entry = StoredMembership(index: position.index, membership: membership)
    perform(core.handle(.snapshotInstalled(position, entry), at: now))
    ahead.applied(through: position.index)
    checkMissingRecords()
    effects.append(.committed(index: position.index, end: state.tail.nextOffset))
    effects.append(.logsChanged(nil))
    answerReads()
    effects.append(.snapshotInstalled(index: position.index, start: engine.offsets.lowerBound))
  }
}
