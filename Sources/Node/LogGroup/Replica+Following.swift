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
      if case .append(let request) = message {
        guard let (described, frames) = describe(request, packet.frames) else { return }
        message = .append(described)
        incoming = frames
      }
      if case .snapshot = message { receivedChunk = packet.frames }
      noteClock(packet, from: node)
      if message.hasSpaceReport { note(packet.space, from: node) }
      if message.isHeartbeatResponse {
        upgrade.levels[node] = packet.featureLevel
        if packet.isIncomplete {
          packing.incomplete.insert(node)
        } else {
          packing.incomplete.remove(node)
        }
      }
      perform(core.handle(.received(message, from: node), at: now))
      if case .heartbeat = message, core.leader == node, packet.clock > 0 {
        clusterTime.follow(packet.clock, at: now)
      }
      incoming = StoredFrames()
      receivedChunk = []
    }
  }

  /// Adds the terms and memberships in the received frames to their AppendEntries request. Returns nil if the frames
  /// are invalid, do not fit the request, or need a later version.
  private func describe(
    _ request: AppendRequest, _ bytes: [UInt8]
  ) -> (AppendRequest, StoredFrames)? {
    guard let frames = try? StoredFrames(checking: bytes) else { return nil }
    var described = request
    described.runs = []
    described.memberships = []
    guard let first = frames.headers.first else { return (described, frames) }
    // Entries of a deposed leader must not stop this replica.
    if request.term >= core.hard.term, let error = laterVersion(in: frames) {
      fence(error)
      return nil
    }
    guard first.index == request.previous.index + 1, first.term >= request.previous.term,
      let last = frames.headers.last, last.term <= request.term
    else { return nil }
    for (place, header) in frames.headers.enumerated() {
      if described.runs.last?.term == header.term {
        described.runs[described.runs.count - 1].count += 1
      } else {
        described.runs.append(TermRun(term: header.term, count: 1))
      }
      if header.kind == .parts, frames.parts(place) == nil { return nil }
      if header.kind == .configuration {
        guard let entry = try? MembersEntry(serialized: frames.body(place)) else { return nil }
        described.memberships.append(
          StoredMembership(index: header.index, membership: entry.membership))
      }
    }
    return (described, frames)
  }

  /// The error for entries that only a later version supports; nil if there are none.
  private func laterVersion(in frames: StoredFrames) -> CommitLogError? {
    for (place, header) in frames.headers.enumerated() where header.kind != .data {
      if let error = header.unknownKind { return error }
      if header.kind == .level, let entry = try? LevelEntry(serialized: frames.body(place)),
        entry.level > settings.featureLevel
      {
        return .laterVersion(what: "entry \(header.index)", level: entry.level)
      }
    }
    return nil
  }

  /// Writes the received frames from entry `first` on, unchanged.
  func write(from first: UInt64, _ ticket: UInt64) {
    var entries: [PendingEntry] = []
    for (place, header) in incoming.headers.enumerated() where header.index >= first {
      var entry = PendingEntry(header: header)
      if header.kind == .parts { entry.parts = incoming.parts(place) ?? [] }
      if header.controlBytes > 0 { entry.body = incoming.control(place) }
      entries.append(entry)
    }
    extend(entries)
    let batch = incoming.batch(from: first, into: diskQueue.spareBatch())
    diskQueue.jobs.append(
      .write(batch, ticket: ticket, mark: committedIndex))
  }

  var committedIndex: UInt64 { applied.tail.nextIndex - 1 }
}
