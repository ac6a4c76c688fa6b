import ClusterProtocol
import GRPCWire
import Replication
import NIOCore
import RPC
import Raft
import Serving

/// Makes the spans for the stages of traced append requests: the wait for a write, the write to this server's disk, and
/// the replication to each follower. Confined to the event loop of the Raft group.
final class WriteTracer {
  /// Entries up to `index` that wait for the disk, for the trace of `parent`.
  private struct Unsynced {
    let index: UInt64
    let parent: TraceContext
  }

  /// Entries up to `index` that a follower has not acknowledged.
  private struct Replication {
    let index: UInt64
    let span: Span
  }

  /// Maximum number of traces that wait for the disk, and of those that wait for one follower.
  private static let maxWaiting = 1_024
  /// A span ends with an error if its follower has not responded after this many nanoseconds.
  private static let maxWait: UInt64 = 10_000_000_000

  private let tracer: Tracer
  // In the order of their indexes.
  private var unsynced = CircularBuffer<Unsynced>()
  private var replications: [NodeID: CircularBuffer<Replication>] = [:]

  init(_ tracer: Tracer) { self.tracer = tracer }

  // MARK: - On the server that has the requests

  /// Called when the leader has added the requests to its log, before it sends them to `followers`.
  func proposed(_ batch: AppendBatch, through index: UInt64, to followers: some Sequence<Member>) {
    for parent in batch.traces {
      awaitDisk(index, parent)
      for follower in followers {
        let span = tracer.span("raft.replicate", under: parent, from: batch.writtenAt)
        span.set("distlog.peer", follower.name)
        replications[follower.id, default: []].append(Replication(index: index, span: span))
      }
    }
  }

  /// Called when the outcome of the requests is known.
  func answered(_ batch: AppendBatch) {
    guard !batch.traces.isEmpty else { return }
    let now = Tracer.now
    batch.settledAt = now
    let hasLeftQueue = batch.writtenAt > 0
    for parent in batch.traces {
      tracer.span("raft.propose", under: parent, from: batch.receivedAt)
        .end(at: hasLeftQueue ? batch.writtenAt : now)
      if batch.wasForwarded {
        tracer.span("raft.forward", under: parent, from: batch.writtenAt).end(at: now)
      }
    }
  }

  // MARK: - On the leader

  /// The trace contexts to send with a message, so that the follower adds the spans of its disk.
  func contexts(for message: Message, to follower: NodeID) -> [String] {
    guard case .append(let request) = message, let waiting = replications[follower] else {
      return []
    }
    let last = request.runs.reduce(request.previous.index) { $0 + $1.count }
    return waiting.prefix { $0.index <= last }.filter { $0.index > request.previous.index }
      .prefix(Self.maxWaiting).map(\.span.context.text)
  }

  /// Ends the spans of followers that have the entries, and of those that are not waited for any longer.
  func endReplications(_ core: RaftCore) {
    guard !replications.isEmpty else { return }
    let (now, followers) = (Tracer.now, core.followers)
    for node in Array(replications.keys) {
      let match = followers.first { $0.node == node }?.match
      while let next = replications[node]?.first {
        if next.index > match ?? 0 {
          let isOverdue =
            now > next.span.start + Self.maxWait || replications[node]?.count ?? 0 > Self.maxWaiting
          guard match == nil || isOverdue else { break }
          next.span.fail("NOT_ACKNOWLEDGED", "the follower has not acknowledged the entries")
        }
        next.span.end(at: now)
        replications[node]?.removeFirst()
      }
      if replications[node]?.isEmpty == true { replications[node] = nil }
    }
  }

  // MARK: - On every server

  /// Called when a follower has added entries up to `index` that came with these trace contexts.
  func received(through index: UInt64, _ contexts: [String]) {
    for parent in contexts.prefix(Self.maxWaiting).compactMap(TraceContext.init(text:)) {
      awaitDisk(index, parent)
    }
  }

  private func awaitDisk(_ index: UInt64, _ parent: TraceContext) {
    // Later entries were removed from the log.
    while unsynced.last?.index ?? 0 > index { unsynced.removeLast() }
    if unsynced.count == Self.maxWaiting { unsynced.removeFirst() }
    unsynced.append(Unsynced(index: index, parent: parent))
  }

  /// Called when the disk has all entries up to `index`, after a write and a sync that took this time.
  func synced(through index: UInt64, during time: Range<UInt64>) {
    while let next = unsynced.first, next.index <= index {
      tracer.span("storage.fsync", under: next.parent, from: time.lowerBound)
        .end(at: time.upperBound)
      unsynced.removeFirst()
    }
  }
}
