import Raft

/// The append requests that this server has not answered yet. Each waits for a disk write, then for a majority.
struct AppendQueue {
  /// Requests that are written together, and succeed or fail together.
  struct Write {
    /// The requests. Includes rejected ones if their answers must wait for earlier answers of the same call.
    var batches: [AppendBatch] = []
    /// Number of requests that are to be written, without rejected ones.
    var requests = 0
    var cost = 0
    var parts = 0
    /// Index of the last log entry of this write. When it is committed, the requests are answered.
    var last: UInt64 = 0
    var term: UInt64 = 0
    var began = Instant.zero
    /// When the first request arrived.
    var since: Instant

    /// The most disk space that the entries take: each request may get a frame of its own.
    var bytes: UInt64 { UInt64(max(0, cost + 96 * requests)) }
  }

  /// Size in bytes at which a write takes no more requests. A write of several seconds would look like a stalled disk.
  private static let maxWriteBytes = 16 << 20
  /// The same for `AppendBatch.parts`. Building a write with many more would delay heartbeats.
  private static let maxWriteParts = 4_096

  private var queued: [Write] = []
  private var written: [Write] = []
  private var timing = ReplicaTiming()
  /// Approximate memory of the requests, in bytes.
  private(set) var held = 0
  /// Whether the server is stopping and accepts no further requests.
  private(set) var isClosed = false

  var isEmpty: Bool { queued.isEmpty && written.isEmpty }
  private var queuedRequests: Int { queued.reduce(0) { $0 + $1.requests } }

  // MARK: Arrival

  mutating func close() { isClosed = true }

  /// - Parameter maxBytes: only a single batch makes a larger write.
  mutating func add(_ batch: AppendBatch, maxBytes: UInt64, at now: Instant) {
    let cost = batch.cost
    held += cost
    if queued.last.map({
      $0.cost >= Self.maxWriteBytes || $0.parts >= Self.maxWriteParts
        || $0.bytes + UInt64(cost) > maxBytes
    }) ?? true {
      queued.append(Write(since: now))
    }
    let last = queued.count - 1
    queued[last].cost += cost
    queued[last].parts += batch.parts
    queued[last].requests += batch.count
    queued[last].batches.append(batch)
  }

  /// Lets a rejected batch wait until all earlier requests are answered. Returns false if no request is waiting.
  mutating func addRefused(_ batch: AppendBatch, hasForwarded: Bool, at now: Instant) -> Bool {
    if queued.isEmpty, hasForwarded { queued.append(Write(since: now)) }
    if !queued.isEmpty {
      queued[queued.count - 1].batches.append(batch)
    } else if !written.isEmpty {
      written[written.count - 1].batches.append(batch)
    } else {
      return false
    }
    return true
  }

  // MARK: Writing

  /// Time at which the next write starts; `never` if no request is queued. A short delay lets clients that were just
  /// answered send their next request, so that it joins the write.
  func nextWrite(at now: Instant) -> Instant {
    guard !queued.isEmpty else { return .never }
    guard !isClosed, let time = timing.start(queued: queuedRequests, now: now.nanoseconds)
    else {
      return now
    }
    return Instant(nanoseconds: time)
  }

  /// `Write.bytes` of the next write; 0 if no request is queued.
  var nextBytes: UInt64 { queued.isEmpty ? 0 : queued[0].bytes }

  /// The same for all writes with entries after `index`.
  func bytes(after index: UInt64) -> UInt64 {
    written.indices.reduce(0) { written[$1].last > index ? $0 + written[$1].bytes : $0 }
  }

  mutating func takeNextWrite() -> Write { queued.remove(at: 0) }

  mutating func add(_ write: Write) { written.append(write) }

  // MARK: Passing on

  /// When the requests that were queued first arrived; nil if none are queued.
  var oldest: Instant? { queued.isEmpty ? nil : queued[0].since }

  /// Whether the next requests have to be answered after all earlier ones.
  var isNextOrdered: Bool { queued.first?.batches.contains(where: \.isOrdered) == true }

  mutating func takeForLeader() -> Write {
    held -= queued[0].cost
    return queued.remove(at: 0)
  }

  /// Queues requests again, before all others, that were passed on but not written.
  mutating func putBack(_ write: Write) {
    held += write.cost
    queued.insert(write, at: 0)
  }

  /// Removes and returns the queued requests that may not be forwarded.
  mutating func takeFromOthers() -> [AppendBatch] {
    var taken: [AppendBatch] = []
    for place in queued.indices {
      for batch in queued[place].batches where !batch.mayBeForwarded {
        taken.append(batch)
        held -= batch.cost
        queued[place].cost -= batch.cost
        queued[place].requests -= batch.count
      }
      queued[place].batches.removeAll { !$0.mayBeForwarded }
    }
    queued.removeAll { $0.batches.isEmpty }
    return taken
  }

  // MARK: Answers

  /// Tells `timing` how long the writes took that were committed when the commit index rose from `before` to `index`.
  mutating func committed(after before: UInt64, through index: UInt64, at now: Instant) {
    for write in written.prefix(while: { $0.last <= index }) where write.last > before {
      timing.wrote(
        write.requests, took: now.since(write.began), queued: queuedRequests,
        now: now.nanoseconds)
    }
  }

  func hasWritten(through index: UInt64) -> Bool { !written.isEmpty && written[0].last <= index }

  /// The last entry of the oldest write that is not answered.
  var oldestWritten: LogPosition? {
    written.first.map { LogPosition(term: $0.term, index: $0.last) }
  }

  /// Removes and returns the oldest write, if all its entries are committed. `index` is the commit index.
  @inline(__always)
  mutating func takeCommitted(through index: UInt64) -> Write? {
    guard !written.isEmpty, written[0].last <= index else { return nil }
    held -= written[0].cost
    return written.remove(at: 0)
  }

  /// Removes and returns the unanswered writes with log entries from `index` on. They may already be on disk.
  mutating func takeWritten(from index: UInt64 = 0) -> [Write] {
    let taken = written.filter { $0.last >= index }
    written.removeAll { $0.last >= index }
    release(taken)
    return taken
  }

  /// Removes and returns the requests that the disk has not been asked to write.
  mutating func takeQueued() -> [Write] {
    let taken = queued
    queued = []
    release(taken)
    return taken
  }

  private mutating func release(_ writes: [Write]) { for write in writes { held -= write.cost } }
}
