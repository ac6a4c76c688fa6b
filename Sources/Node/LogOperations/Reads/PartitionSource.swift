import CommitLog

/// Many logs, each from an offset of its own, as the source of a `ReadSession` that fills one response. The failure of one
/// log does not end the read of the others. Does not check the access rules.
package final class PartitionSource: ReadSource {
  package struct Partition {
    package let name: String
    /// As of the last look; nil if it was not found.
    package fileprivate(set) var log: LogHandle?
    package fileprivate(set) var failure: OperationError?
    fileprivate var next: UInt64
    /// How many more bytes the response may have of this log.
    fileprivate var room: Int
    /// Created when the log has records to read.
    fileprivate var source: LogSource?

    package init(_ name: String, _ log: LogHandle?, from offset: UInt64, maxBytes: Int) {
      (self.name, self.log, next, room) = (name, log, offset, maxBytes)
    }
  }

  package struct Batch {
    /// The position in `partitions`.
    package let place: Int
    package let records: LogSource.Batch
    /// An estimate of the size of this batch and the following ones of its log.
    package let expectedBytes: Int
  }

  /// Size of one read. It stays in the processor's cache while it is converted.
  private static let stepBytes = 64 << 10
  /// A response ends after so many records that were read but did not fit.
  private static let maxMisses = 64

  package let context: ReadContext
  package private(set) var partitions: [Partition] = []
  private var room: Int
  private var hasRecords = false
  /// Whether a log has failed or reached a limit. The read then ends with the current pass over the logs.
  private var isLastPass = false
  private var hasCaughtUp = false
  private var hasWaited = false
  /// Whether the read has waited, or got a log, since the last pass began.
  private var isStale = false
  private var misses = 0
  /// The places of the logs that the current pass still has to read, the next one last.
  private var unread: [Int] = []

  /// Sizes are those of stored records. The first record is delivered whatever its size.
  package init(maxBytes: Int, _ context: ReadContext) { (room, self.context) = (maxBytes, context) }

  /// Adds a log that the source does not have, from the next pass on.
  package func add(_ partition: Partition) {
    partitions.append(partition)
    isStale = true
  }

  package var catchUp: CatchUp { .needless }

  package var keptLogs: [UInt64] {
    partitions.compactMap { $0.log?.expiry.idleMs ?? 0 > 0 ? $0.log?.id : nil }
  }

  package func begin(doubt: OperationError?) throws(OperationError) -> ReadStep { beginPass() }

  package func refresh() throws(OperationError) -> Bool { false }

  package func read(_ deliver: (Batch) -> Void) throws(OperationError) -> ReadStep {
    guard let place = unread.last else {
      if isLastPass { return .finished }
      return isStale ? beginPass() : .atEnd
    }
    do throws(OperationError) {
      if let step = try read(place, deliver) { return step }
    } catch .offsetTruncated where !hasCaughtUp {
      return catchUpAndLookAgain()
    } catch {
      (partitions[place].failure, isLastPass) = (error, true)
    }
    _ = unread.popLast()
    return .more
  }

  package func wait(_ waiter: any TailWaiter) {
    (hasWaited, isStale) = (true, true)
    for partition in partitions {
      guard let log = partition.log, !log.isClosed else { continue }
      context.loop.logWaiters.wait(waiter, for: log.id, past: log.offsets.upperBound)
    }
  }

  package func stopWaiting(_ waiter: any TailWaiter) {
    for partition in partitions where hasWaited {
      if let log = partition.log { context.loop.logWaiters.stopWaiting(waiter, for: log.id) }
    }
  }

  // MARK: - One pass over the logs

  private func beginPass() -> ReadStep {
    (unread, isStale) = ([], false)
    for place in partitions.indices where partitions[place].failure == nil {
      do throws(OperationError) {
        if try look(at: &partitions[place]) { unread.append(place) }
      } catch {
        guard hasCaughtUp else { return catchUpAndLookAgain() }
        (partitions[place].failure, isLastPass) = (error, true)
      }
    }
    // Any log may come first, so that none starves if the others fill each response.
    if unread.count > 1 {
      let first = Int.random(in: unread.indices)
      unread = Array(unread[first...] + unread[..<first])
    }
    return .more
  }

  /// Takes the log's newest state, and returns whether it has records to read.
  private func look(at partition: inout Partition) throws(OperationError) -> Bool {
    if partition.log == nil {
      partition.log = try context.loop.core.log(named: partition.name)
    } else {
      try partition.log?.refresh()
    }
    let offsets = partition.log?.offsets ?? 0..<0
    guard (offsets.lowerBound...offsets.upperBound).contains(partition.next) else {
      throw .offsetOutOfRange(offset: partition.next, available: offsets)
    }
    return partition.next < offsets.upperBound
  }

  /// A consumer that is told of a wrong offset jumps to an end of the log. So a stale server must not say that.
  private func catchUpAndLookAgain() -> ReadStep {
    .later { [self] resume in
      context.loop.catchUp { refusal in
        resume { () throws(OperationError) in
          if let refusal { throw refusal }
          self.hasCaughtUp = true
          return self.beginPass()
        }
      }
      return nil
    }
  }

  /// Returns nil if the pass is done with this log.
  private func read(_ place: Int, _ deliver: (Batch) -> Void) throws(OperationError) -> ReadStep? {
    let (next, limit) = (partitions[place].next, min(room, partitions[place].room))
    guard let log = partitions[place].log, next < log.offsets.upperBound else { return nil }
    let waiting = Int(clamping: log.offsets.upperBound - next)
    let source =
      if let source = partitions[place].source { source } else { try open(log, at: next) }
    partitions[place].source = source
    source.limits = BatchLimits(records: waiting, bytes: max(1, min(limit, Self.stepBytes)))
    var fits = true
    let step = try source.read { batch in
      guard case .stored(let run) = batch.records else { return }
      let size = run.bytes.count
      fits = size <= limit || !hasRecords
      guard fits else { return }
      let estimate = (size / run.count + 1) * min(waiting, max(0, limit))
      deliver(Batch(place: place, records: batch, expectedBytes: max(size, min(limit, estimate))))
      partitions[place].next += UInt64(run.count)
      partitions[place].room -= size
      (room, hasRecords) = (room - size, true)
    }
    guard fits else {
      // The source has moved past the record.
      (partitions[place].source, isLastPass) = (nil, true)
      misses += 1
      if limit == room || misses >= Self.maxMisses { unread = [] }
      return nil
    }
    switch step {
    case .more, .later: return step
    case .atEnd, .finished: return nil
    }
  }

  private func open(_ log: LogHandle, at offset: UInt64) throws(OperationError) -> LogSource {
    var request = ReadRequest(log.name, from: .offset(HistoryOffset(offset, history: nil)))
    request.logID = log.id
    let source = LogSource(request, BatchLimits(records: 1, bytes: 1), context)
    // A start at an offset needs no other thread.
    _ = try source.begin(doubt: nil)
    return source
  }
}
