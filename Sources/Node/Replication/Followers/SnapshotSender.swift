import Maintenance
import Raft

/// A snapshot (a serialized checkpoint) that is being sent to a follower, or the part of one received so far.
package struct StateSnapshot: CustomStringConvertible {
  var session: UInt64
  /// The last entry that the snapshot includes.
  var position: LogPosition
  /// Kept as they arrive. Growing one array of them would stall Raft's loop.
  private var chunks: [[UInt8]]
  private(set) var count: Int

  init(session: UInt64, position: LogPosition, bytes: [UInt8] = []) {
    (self.session, self.position, chunks, count) = (session, position, [bytes], bytes.count)
  }

  /// The room that it takes on a disk: the two copies of its checkpoint, and the reserve for its state.
  var cost: UInt64 { UInt64(count) * (2 + SpacePlan.costOfState) }

  /// Copies the chunks of a received snapshot.
  var bytes: [UInt8] {
    guard chunks.count > 1 else { return chunks[0] }
    var all: [UInt8] = []
    all.reserveCapacity(count)
    for chunk in chunks { all += chunk }
    return all
  }

  mutating func append(_ chunk: ArraySlice<UInt8>) {
    chunks.append(Array(chunk))
    count += chunk.count
  }

  package var description: String { "snapshot up to \(position), \(count) bytes" }
}

/// The snapshots that a leader sends, in chunks, to followers that need entries which were removed from its log (rule 21).
struct SnapshotSender {
  private let chunkBytes: Int
  private var sending: [NodeID: StateSnapshot] = [:]
  /// Followers whose snapshot is still being read from disk.
  private var awaited: Set<NodeID> = []

  init(chunkBytes: Int) { self.chunkBytes = chunkBytes }

  /// The snapshot of this session; nil until it has been read.
  func snapshot(for node: NodeID, session: UInt64) -> StateSnapshot? {
    guard let snapshot = sending[node], snapshot.session == session else { return nil }
    return snapshot
  }

  /// Frees the snapshots of replication sessions that have ended.
  mutating func keep(where isCurrent: (NodeID, _ session: UInt64) -> Bool) {
    sending = sending.filter { isCurrent($0.key, $0.value.session) }
  }

  /// Sends the chunk that starts at byte `start`. Has the snapshot read from disk first if necessary.
  mutating func send(to node: NodeID, session: UInt64, from start: UInt64, term: UInt64)
    -> [ReplicaEffect]
  {
    guard let snapshot = sending[node], snapshot.session == session else {
      // A snapshot that is already being read for this follower also serves its new replication session (rule 14).
      guard awaited.insert(node).inserted else { return [] }
      return [.snapshotNeeded(node), .readSnapshot(for: node, session: session)]
    }
    guard start < UInt64(snapshot.bytes.count) else { return [] }
    let first = Int(start)
    let end = min(snapshot.bytes.count, first + chunkBytes)
    let chunk = SnapshotChunk(
      term: term, session: session, position: snapshot.position, start: start,
      isLast: end == snapshot.bytes.count)
    return [.send(Packet(.snapshot(chunk), frames: snapshot.bytes[first..<end]), to: node)]
  }

  /// - Parameter session: the follower's current one; nil if it needs no snapshot any more.
  mutating func read(_ snapshot: StateSnapshot, for node: NodeID, session: UInt64?) {
    awaited.remove(node)
    guard let session else { return }
    sending[node] = StateSnapshot(
      session: session, position: snapshot.position, bytes: snapshot.bytes)
  }

  mutating func readFailed() { awaited.removeAll() }
}
