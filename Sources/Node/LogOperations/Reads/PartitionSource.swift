package import CommitLog

/// Many logs, each from an offset of its own, as the source of a `ReadSession` that fills one response. The failure of one
/// log does not end the read of the others, and none waits while another is loaded from the bucket. Does not check the access rules.
package final class PartitionSource: ReadSource {
  package struct Partition {
    package let name: String
    /// As of the last look; nil if it was not found.
    package fileprivate(set) var log: LogHandle?
    package fileprivate(set) var failure: OperationError?
    package fileprivate(set) var cursor: LogCursor
    /// How many more bytes the response may have of this log.
    fileprivate var room: Int
    fileprivate let isolation: IsolationLevel
    fileprivate var isServed: Bool = false
    /// Whether the next records are only in the bucket, and their load has not started.
    fileprivate var needsLoad: Bool = false

    package init(
      _ name: String, _ log: LogHandle?, from cursor: LogCursor, maxBytes: Int,
      _ isolation: IsolationLevel
    ) {
      self.isolation = isolation
      (self.name, self.log, self.cursor, room) = (name, log, cursor, maxBytes)
    }

    package var hasUnread: Bool { failure == nil && next < end }
    fileprivate var next: UInt64 { cursor.nextOffset }
    fileprivate var end: UInt64 { log.map { isolation.end(of: $0) } ?? 0 }
  }

  package enum Content {
    case run(StoredRun)
    /// The log has only these removed offsets up to the end that the reader sees.
    case gap(Range<UInt64>)
  }

  package struct Batch {
    /// The position in `partitions`.
    package let place: Int
    package let content: Content
    /// By `sizeInResponse`, or `gapBytes`.
    package let bytes: Int
    /// An estimate of the size of this run and the following ones of its log.
    package let expectedBytes: Int
    /// For the remaining records of a compressed batch: a codec up to `maxCodec`. Otherwise 0.
    package var codec: UInt8 = 0
  }

  /// Size of one read. It stays in the processor's cache while it is converted.
  private static let stepBytes = 64 << 10
  /// A step ends after so many small runs.
  private static let stepRuns: Int = 32
  /// A response ends after so many runs that did not fit.
  private static let maxMisses = 64

  package let context: ReadContext
  package private(set) var partitions: [Partition] = []
  /// The most that a run adds to the response. All limits count this.
  package var sizeInResponse: (StoredRun, _ place: Int) -> Int = { run, _ in run.byteCount }
  /// What a gap at a log's end adds to the response; at least 1.
  package var gapBytes: Int = 1
  /// The read ends with the run that reaches this size.
  package var enoughBytes: Int = .max
  /// Lets any log come first, for a caller that does not know whose turn it is.
  package var startsAnywhere: Bool = false
  /// Whether the read waits for the spans of a batch that it has delivered.
  package private(set) var isTracing: Bool = false
  package let maxBytes: Int
  package let maxCodec: UInt8
  private var deliveredBytes: Int = 0
  private var prepared: PreparedRead?
  /// Whether a log has failed or reached a limit. The read then ends with the current pass over the logs.
  private var isLastPass = false
  private var hasCaughtUp = false
  private var hasWaited = false
  /// Whether the read has waited, or got a log, since the last pass began.
  private var isStale = false
  private var misses = 0
  /// The places of the logs that the current pass still has to read, the next one last.
  private var unread: [Int] = []
  /// `BucketLoads.version` when the current pass first left a log to the bucket; nil if it has not.
  private var loadsVersion: Int?
  private var hasAwaitedLoads: Bool = false
  /// Whether a log's load could not start. Logs with records in the response then start none, so that all get their turn.
  private var lacksLoads: Bool = false
  /// Keeps the records of the last used load in the cache.
  private var usedLoad: BucketLoads.Load?

  /// The first record or batch is delivered whatever its size. Logs are read in their order.
  /// - Parameter maxCodec: batches with a higher one are delivered as records.
  package init(maxBytes: Int, maxCodec: UInt8, _ context: ReadContext) {
    (self.maxBytes, self.maxCodec, self.context) = (maxBytes, maxCodec, context)
  }

  /// Adds a log that the source does not have, from the next pass on.
  /// - Parameter bytes: what the response has of it already.
  package func add(_ partition: Partition, after bytes: Int) {
    partitions.append(partition)
    partitions[partitions.count - 1].room -= bytes
    deliveredBytes += bytes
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
      if let loadsVersion, loadsVersion != context.loop.bucketLoads.version { isStale = true }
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
    if loadsVersion != nil {
      hasAwaitedLoads = true
      context.loop.bucketLoads.wait(waiter, of: context.subject)
    }
    for partition in partitions {
      guard let log = partition.log, !(log.isClosed && partition.end == log.offsets.upperBound)
      else { continue }
      context.loop.logWaiters.wait(
        waiter, for: log.id, past: max(partition.next, partition.end),
        includesOpen: partition.isolation == .readUncommitted)
    }
  }

  package func stopWaiting(_ waiter: any TailWaiter) {
    if hasAwaitedLoads { context.loop.bucketLoads.stopWaiting(waiter, of: context.subject) }
    for partition in partitions where hasWaited {
      if let log = partition.log { context.loop.logWaiters.stopWaiting(waiter, for: log.id) }
    }
  }

  // MARK: - One pass over the logs

  private func beginPass() -> ReadStep {
    (unread, isStale, loadsVersion) = ([], false, nil)
    for place in partitions.indices where partitions[place].failure == nil {
      do throws(OperationError) {
        if try look(at: &partitions[place]) { unread.append(place) }
      } catch {
        guard hasCaughtUp else { return catchUpAndLookAgain() }
        (partitions[place].failure, isLastPass) = (error, true)
      }
    }
    unread.reverse()
    if startsAnywhere, let first = unread.indices.randomElement() {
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
    return partition.next < partition.end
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
    try partitions[place].log?.refresh()
    guard let log = partitions[place].log else { return nil }
    guard partitions[place].next >= log.offsets.lowerBound else {
      throw .offsetTruncated(offset: partitions[place].next, start: log.offsets.lowerBound)
    }
    let before: Int = deliveredBytes
    for _ in 0..<Self.stepRuns where deliveredBytes - before < Self.stepBytes / 2 {
      if deliveredBytes >= enoughBytes || misses >= Self.maxMisses {
        (unread, isLastPass) = ([], true)
        return nil
      }
      guard partitions[place].hasUnread else { return nil }
      let step: ReadStep? = try readRun(place, of: log, upTo: Self.stepBytes, deliver)
      guard case .more = step else { return step }
    }
    return .more
  }

  private func readRun(
    _ place: Int, of log: LogHandle, upTo stepBytes: Int, _ deliver: (Batch) -> Void
  )
    throws(OperationError) -> ReadStep?
  {
    var cursor: LogCursor = partitions[place].cursor
    let end: UInt64 = partitions[place].end
    let waiting: Int = min(
      (cursor.nextOffset..<end).count, log.offsets.count - Int(log.removed.count))
    let room: Int = max(0, min(maxBytes - deliveredBytes, partitions[place].room))
    let stepBytes: Int = max(1, min(room, stepBytes))
    let mostBytes: Int = deliveredBytes == 0 ? .max : room
    let filter: BatchFilter = BatchFilter(
      start: log.offsets.lowerBound, maxCodec: maxCodec)
    let delivery: DeliveryTracer? = context.deliveryTracer(of: log.name)
    var (size, isTraced, smallerStep): (Int, Bool, Int?) = (0, false, nil)
    let outcome: ReadOutcome
    do throws(CommitLogError) {
      outcome = try context.loop.logReader.read(
        &cursor, of: log.parts, limit: end, maxBytes: stepBytes, taking: filter,
        reach: .memory, prepared: prepared
      ) { run in
        let bytes: Int = sizeInResponse(run, place)
        if bytes > room, case .records(let records) = run, records.count > 1 {
          return smallerStep = run.byteCount * room / bytes
        }
        guard bytes <= mostBytes else { return }
        size = bytes
        let estimate: Int = (size / Self.recordCount(of: run) + 1) * min(waiting, room)
        deliver(
          Batch(
            place: place, content: .run(run), bytes: size,
            expectedBytes: max(
              size, min(room, estimate, size + min(room, enoughBytes - deliveredBytes))),
            codec: codec(for: run, of: log)))
        switch run {
        case .records(let records): delivery?.sent(records)
        case .batch(let batch): isTraced = batch.isTraced
        }
      }
    } catch {
      throw context.loop.core.failure(of: error)
    }
    if let smallerStep { return try readRun(place, of: log, upTo: smallerStep, deliver) }
    prepared = nil
    // A response that is nearly full does not wait for records that may not fit.
    let waits: Bool = outcome == .wouldBlock && (misses == 0 || room >= Self.stepBytes)
    guard !waits else {
      // `cursor` may have passed removed offsets, but the next read begins where this one did.
      let start: LogCursor = partitions[place].cursor
      return try prepare(
        place, of: log,
        context.loading(start, of: log, limit: end, maxBytes: stepBytes, taking: filter))
    }
    if outcome == .atEnd, cursor.nextOffset == end, gapBytes <= mostBytes {
      size = gapBytes
      let gap: Content = .gap(partitions[place].next..<end)
      deliver(Batch(place: place, content: gap, bytes: size, expectedBytes: size))
    }
    guard outcome != .wouldBlock, size > 0 else {
      let isFull: Bool = room >= maxBytes - deliveredBytes
      if deliveredBytes > 0 { (misses, isLastPass) = (isFull ? Self.maxMisses : misses + 1, true) }
      return nil
    }
    let before: LogCursor = advance(place, of: log, to: cursor, by: size)
    guard isTraced, let delivery else { return .more }
    return trace(log, from: before, to: cursor.nextOffset, delivery)
  }

  /// Call while the reader passes the run.
  private func codec(for run: StoredRun, of log: LogHandle) -> UInt8 {
    guard case .records = run, log.id != 0 else { return 0 }
    let codec: UInt8 = log.codec(ofRest: context.loop.logReader.lastPart)
    return codec <= maxCodec ? codec : 0
  }

  /// Moves past what was delivered, and returns the former cursor.
  private func advance(_ place: Int, of log: LogHandle, to cursor: LogCursor, by size: Int)
    -> LogCursor
  {
    let loads: BucketLoads = context.loop.bucketLoads
    if !loads.isEmpty,
      let load = loads.remove(
        at: .init(log: log.id, offset: partitions[place].next), of: context.subject)
    {
      usedLoad = load
    }
    partitions[place].room -= size
    partitions[place].isServed = true
    partitions[place].needsLoad = false
    deliveredBytes += size
    return exchange(&partitions[place].cursor, with: cursor)
  }

  /// The step after a read that would have blocked; nil if the records come from the bucket, and the pass goes on without them.
  private func prepare(
    _ place: Int, of log: LogHandle, _ work: @escaping @Sendable (Reach) -> HeldValues
  )
    throws(OperationError) -> ReadStep?
  {
    let loads: BucketLoads = context.loop.bucketLoads
    let start: BucketLoads.Place = BucketLoads.Place(log: log.id, offset: partitions[place].next)
    let known: BucketLoads.Load? = loads.load(at: start, of: context.subject)
    if let failure = known?.result?.failure {
      loads.remove(at: start, of: context.subject)
      throw context.loop.core.failure(of: failure)
    }
    if known == nil || known?.result != nil {
      guard partitions[place].needsLoad else {
        return context.prepare(
          work, ifEvicted: { self.partitions[place].needsLoad = true }, keep: { self.prepared = $0 }
        )
      }
      if !(lacksLoads && partitions[place].isServed), loads.start(at: start, context, work) {
        partitions[place].needsLoad = false
      } else {
        lacksLoads = true
      }
    }
    loadsVersion = loadsVersion ?? loads.version
    return nil
  }

  private static func recordCount(of run: StoredRun) -> Int {
    if case .records(let records) = run { records.count } else { run.offsets.count }
  }

  /// Decodes a delivered batch, only for the spans of its records.
  private func trace(
    _ log: LogHandle, from start: LogCursor, to end: UInt64, _ delivery: DeliveryTracer
  ) -> ReadStep {
    isTracing = true
    return context.step(on: context.loop.core.scans) { attempt in
      attempt.isFinal = true
      var cursor: LogCursor = start
      return Result { () throws(CommitLogError) -> ReadOutcome in
        try attempt.readers.batcher.read(
          &cursor, .init(log: log.parts, offset: end, records: .max, bytes: .max)
        ) { delivery.sent($0) }
      }
    } then: { _ throws(OperationError) in
      self.isTracing = false
      return .more
    }
  }
}
