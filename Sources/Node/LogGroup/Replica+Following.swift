import ClusterProtocol
import LogState
package import Raft
import CommitLog
import Protobuf

extension Replica {
  /// Handles a message from another replica. If the entries in it are damaged, not consecutive or do not match the
  /// message, the message is ignored as if the network had lost it, and the sender retries.
  package func receive(_ packet: Packet, from node: NodeID, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      var message = packet.message
      var incoming = StoredFrames()
      var entries: [PendingEntry] = []
      if case .append(let request) = message {
        guard let frames = try? StoredFrames(checking: packet.frames) else { return }
        // Entries of a deposed leader must not stop this replica.
        if request.term >= core.hard.term,
          let error = frames.unreadableEntry(at: settings.featureLevel)
        {
          return fence(error)
        }
        guard let described = frames.describe(request), let parsed = frames.pendingEntries() else {
          return
        }
        (message, incoming, entries) = (.append(described), frames, parsed)
      }
      noteReports(in: packet, from: node)
      var actions: [Action] = core.handle(.received(message, from: node), at: now)
      for action in actions {
        switch action {
        case .write(let first, _, let ticket):
          entries.removeAll { $0.header.index < first }
          extend(entries)
          write(incoming, from: first, ticket)
        case .storeSnapshotChunk(let chunk): perform(snapshotReceiver.receive(chunk, packet.frames))
        default: perform(action)
        }
      }
      core.reuse(&actions)
      if case .heartbeat = message, core.leader == node { clock.follow(packet.clock, at: now) }
    }
  }

  /// Passes on what another server reports about itself in its replies.
  private func noteReports(in packet: Packet, from node: NodeID) {
    guard packet.message.hasSpaceReport else { return }
    clock.note(packet.clock, of: node, voters: core.membership.voters, at: now)
    note(packet.space, from: node)
    guard packet.message.isHeartbeatResponse else { return }
    upgrade.heard(level: packet.featureLevel, from: node)
    followers.heard(isIncomplete: packet.isIncomplete, from: node)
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
