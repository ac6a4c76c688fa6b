import LogState
package import Raft
import CommitLog

extension Replica {
  /// Handles a message from another replica. If the entries in it are damaged, not consecutive or do not match the
  /// message, the message is ignored as if the network had lost it, and the sender retries.
  package func receive(_ packet: Packet, from node: NodeID, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      if case .append(let request) = packet.message {
        return receiveEntries(packet.frames, request, from: node, at: now)
      }
      if case .echo(let echo) = packet.message { return receive(echo, from: node) }
      noteReports(in: packet, from: node)
      var actions: [Action] = core.handle(.received(packet.message, from: node), at: now)
      for action in actions {
        if case .storeSnapshotChunk(let chunk) = action {
          perform(snapshotReceiver.receive(chunk, packet.frames))
        } else {
          perform(action)
        }
      }
      core.reuse(&actions)
      if let pace, pace.awaitsEntries {
        pace.stored(through: core.match(of: node), on: node, at: self.now)
      }
      if packet.message.isHeartbeatResponse {
        let reported: Fitness = packet.fitness.with(.full, if: packet.space?.room.records == 0)
        perform(core.handle(.reported(reported, by: node), at: now))
      } else if case .heartbeat = packet.message {
        diskQueue.heardLeader()
        if core.leader == node { clock.follow(packet, at: now) }
      }
    }
  }

  private func receiveEntries(
    _ bytes: ArraySlice<UInt8>, _ request: AppendRequest, from node: NodeID, at now: Instant
  ) {
    guard let frames = try? StoredFrames(checking: bytes) else { return }
    // Entries of a deposed leader must not stop this replica.
    if request.term >= core.hard.term, let error = frames.unreadableEntry(at: settings.featureLevel)
    {
      return fence(error)
    }
    guard let described = frames.describe(request), let entries = frames.pendingEntries() else {
      return
    }
    var actions: [Action] = core.handle(.received(.append(described), from: node), at: now)
    for action in actions {
      guard case .write(let first, let last, let ticket) = action else {
        perform(action)
        continue
      }
      extend(
        first == request.previous.index + 1 ? entries : entries.filter { $0.header.index >= first })
      write(frames, from: first, ticket)
      core.waivesNotice = !needsNotice && noticeWaiver.waives(through: last, core.settings, at: now)
    }
    core.reuse(&actions)
  }

  /// Whether a request waits here, or an entry that is not applied has no records or ends a transaction. Few entries are pending
  /// unless writes overlap, and then the leader sends few notices anyway.
  private var needsNotice: Bool {
    if hasAppends || core.hasForwardedReads || reads.deadline < .never || states.pending.count > 16
    {
      return true
    }
    return states.pending.indices.contains { place in
      !states.pending[place].header.kind.hasRecords || states.pending[place].endedLogs != nil
    }
  }

  /// Passes on what another server reports about itself in its replies.
  private func noteReports(in packet: Packet, from node: NodeID) {
    guard packet.message.hasSpaceReport else { return }
    clock.note(packet.clock, of: node, voters: core.voters, at: now)
    if let report = packet.space { note(report, from: node) }
    guard packet.message.isHeartbeatResponse else { return }
    upgrade.heard(level: packet.featureLevel, from: node)
    if core.role == .leader { sharedRetention.heard(packet.space, from: node) }
  }

  /// Writes the received frames from entry `first` on, unchanged.
  private func write(_ incoming: StoredFrames, from first: UInt64, _ ticket: UInt64) {
    let batch = incoming.batch(from: first, into: diskQueue.spareBatch())
    diskQueue.add(
      .write(batch, ticket: ticket, mark: committedIndex))
  }

  var committedIndex: UInt64 { applied.tail.nextIndex - 1 }
}

extension Message {
  var isHeartbeatResponse: Bool {
    if case .heartbeatResponse = self { true } else { false }
  }
}
