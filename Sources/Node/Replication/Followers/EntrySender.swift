import CommitLog
import Raft

/// Decides which follower is sent entries next, and takes them from the batch that is about to be written, or from the
/// page cache. For others it asks for an `EntryRead`.
struct EntrySender {
  /// The entries of one message, and the index of the last one.
  struct Frames {
    var bytes: ArraySlice<UInt8> = []
    var last: UInt64
  }

  /// Maximum AppendEntries messages that are read from disk for one follower at a time; its replies trigger the next
  /// ones. Reading more would delay heartbeats, and followers would start an election.
  private static let maxDiskReads = 2

  private let maxBytes: Int
  private var waiting: [NodeID] = []
  private var diskReads = 0
  private var batch: FrameBatch?
  /// Entries of `batch` that one follower was sent, or that an `EntryRead` has just brought. The others usually get the same.
  private var copies: [(first: UInt64, frames: Frames)] = []
  /// The followers for which an `EntryRead` is under way.
  private var reading: [NodeID] = []

  init(maxBytes: Int) { self.maxBytes = maxBytes }

  /// Whether the current follower may get another message.
  var mayContinue: Bool { diskReads < Self.maxDiskReads }

  mutating func schedule(_ node: NodeID) { if !waiting.contains(node) { waiting.append(node) } }

  mutating func nextFollower() -> NodeID? {
    guard let node = waiting.popLast() else { return nil }
    diskReads = 0
    return node
  }

  /// Sets the entries that are about to be written; nil before the disk thread gets them.
  mutating func offer(_ batch: FrameBatch?) {
    self.batch = batch
    while !copies.isEmpty { copies.removeLast() }
  }

  /// The frames for one message, from the first of `indexes` on; nil if they cannot be sent yet.
  /// - Parameter read: is called with the entries and their most bytes, if they have to come from the disk. `finishRead` takes them.
  mutating func frames(
    _ indexes: ClosedRange<UInt64>, for node: NodeID, durable: UInt64,
    _ engine: LogEngine<some Disk>,
    read: (ClosedRange<UInt64>, Int) -> Void
  ) throws(CommitLogError) -> Frames? {
    let first = indexes.lowerBound
    for known in copies where known.first == first { return known.frames }
    if let batch, let offered = batch.firstIndex, first >= offered {
      let last = batch.lastIndex(from: first, maxBytes: maxBytes)
      let frames: Frames = Frames(bytes: batch.copy(from: first, through: last), last: last)
      copies.append((first, frames))
      return frames
    }
    let end = min(indexes.upperBound, durable)
    // Entries that are not durable yet cannot be read. They are sent after the write.
    guard first <= end else { return nil }
    diskReads += 1
    if let found = try engine.frames(from: first, through: end, maxBytes: maxBytes, reach: .memory)
    {
      return found.headers.last.map { Frames(bytes: found.bytes, last: $0.index) }
    }
    guard !reading.contains(node) else { return nil }
    reading.append(node)
    read(first...end, maxBytes)
    return nil
  }

  /// The frames can be sent until the next `offer`. Without any, the follower waits for the next heartbeat's turn.
  mutating func finishRead(for node: NodeID, _ found: StoredFrames?) {
    reading.removeAll { $0 == node }
    guard let found, let first = found.headers.first, let last = found.headers.last else { return }
    copies.append((first.index, Frames(bytes: found.bytes, last: last.index)))
    schedule(node)
  }
}
