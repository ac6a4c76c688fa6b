import ClusterProtocol
import Raft

/// Assembles the leader's snapshot from its chunks, and keeps it until it can be installed.
struct SnapshotReceiver {
  enum Step {
    case ignore
    /// Report to the leader that it need not send these bytes again.
    case acknowledge(session: UInt64, received: UInt64)
    case install(StateSnapshot)
  }

  private var partial: StateSnapshot?
  private var postponed: StateSnapshot?
  /// Whether the disk has been too full since `postponed` arrived.
  private var hasLackedSpace: Bool = false
  /// Until then, a lack of space does not count: a second for each MB, since a large snapshot is costly to send again.
  private(set) var keptUntil: Instant = .zero
  /// The last entry of the latest snapshot, if the disk was too full for it.
  private(set) var refusedPosition: LogPosition?

  /// The last entry of the snapshot that waits for packed records; nil if none does.
  var postponedPosition: LogPosition? { postponed?.position }

  mutating func receive(_ chunk: SnapshotChunk, _ bytes: ArraySlice<UInt8>) -> Step {
    if chunk.start == 0 {
      partial = StateSnapshot(session: chunk.session, position: chunk.position)
    }
    guard partial?.session == chunk.session, partial?.position == chunk.position,
      partial?.count == Int(clamping: chunk.start),
      bytes.count <= Checkpoint.maxBytes - Int(chunk.start)
    else { return .ignore }
    partial?.append(bytes)
    if chunk.isLast, let snapshot = partial.take() { return .install(snapshot) }
    return .acknowledge(session: chunk.session, received: chunk.start + UInt64(bytes.count))
  }

  /// Keeps a snapshot until the live records of the entries that it replaces are here.
  mutating func postpone(_ snapshot: StateSnapshot, at now: Instant) {
    keptUntil = now + min(UInt64(snapshot.count) * 1_000, 60_000_000_000)
    (postponed, hasLackedSpace, refusedPosition) = (snapshot, false, nil)
  }

  mutating func refuse(_ position: LogPosition) { refusedPosition = position }

  /// Call when the log no longer needs a snapshot.
  mutating func forget() { (postponed, refusedPosition) = (nil, nil) }

  /// Acknowledgements keep the leader from starting over. They end once space is lacking: after a deletion, a later snapshot
  /// may be smaller, and need no packs.
  mutating func resume(mayInstall: Bool, lacksSpace: Bool) -> Step {
    guard let snapshot = postponed else { return .ignore }
    guard mayInstall else {
      if lacksSpace { hasLackedSpace = true }
      guard !hasLackedSpace else { return .ignore }
      return .acknowledge(session: snapshot.session, received: UInt64(snapshot.count))
    }
    postponed = nil
    return .install(snapshot)
  }
}
