package import ClusterProtocol
package import CommitLog
package import GRPCWire
package import LogState
import Raft

/// Append requests that an event loop has received in one turn, validated and copied once.
///
/// A batch has one owner at a time, hence `@unchecked Sendable`: the event loop fills it, the Raft group assigns
/// offsets, the event loop answers and reuses it. Threads are woken once per batch, not per request.
package final class AppendBatch: @unchecked Sendable {
  /// One append request. Either all of its records are written, or none.
  package struct Request {
    /// Position of the first record in the batch's memory.
    let start: Int
    /// Number of records; at least one, unless the request has a `stream`.
    package let count: Int
    /// Size of the request message, as counted by the call's flow control.
    package let bytes: Int
    /// Index in `conditions`; nil for an unconditional request.
    let condition: Int?
    /// Index in `logs`; nil for the default log.
    let log: Int32?
    /// Index in `streams`; nil unless it is a request of the Durable Streams protocol.
    fileprivate(set) var stream: Int32?
    /// Whether a failure is reported as a message in the stream, which then stays open.
    package let wantsInlineFailure: Bool
    /// Whether all requests of the call are appended together, or none. They are for different logs.
    let isAtomic: Bool
    /// Whether an idempotent producer has sent the request, so that it may be repeated if its outcome is unknown.
    package let isIdempotent: Bool
    /// As in `Condition`.
    let needsOnePartition: Bool
    /// Whether the records were already in the log, at `firstOffset`.
    package fileprivate(set) var isDuplicate = false
    /// The number of partitions of its log's topic, set when the request is appended; 0 unless there are several.
    package fileprivate(set) var partitions: UInt16 = 0
    /// As in `Condition`.
    package let route: Unmanaged<KeyRoute>?
    /// Offset of the first record, set when the request is appended to the log.
    package fileprivate(set) var firstOffset: UInt64 = 0
    /// Timestamp of the first record, in nanoseconds since 1970.
    package fileprivate(set) var timestamp: UInt64 = 0

    package var lastOffset: UInt64 { firstOffset + UInt64(count) - 1 }

    fileprivate mutating func place(at offset: UInt64, _ time: UInt64, _ ofTopic: UInt32) {
      (firstOffset, timestamp) = (offset, time)
      if ofTopic > 1 { partitions = UInt16(truncatingIfNeeded: ofTopic) }
    }
  }

  /// What must be true at the log's end for a request to be appended.
  package struct Condition {
    /// Identifies an idempotent producer's request, which is appended only once even if it is sent repeatedly.
    package var producer: ProducerStamp?
    package var expectedOffset: UInt64?
    /// Spreads the records over the partitions of the request's log. The batch keeps it alive from `keep` to `reset`, so
    /// that other requests count no references.
    package var route: Unmanaged<KeyRoute>?
    /// For a request with guards or ids. Kept alive like `route`.
    package var check: Unmanaged<WriteCheck>?
    /// Whether a Kafka producer has no earlier batch without an answer: see `ResendWatch`.
    package var isOldest: Bool = false
    /// For a transactional batch of a Kafka producer: the result of `place(ofTransactionalID:)`.
    package var transaction: Int32?
    /// Whether the log must exist, and be a queue.
    package var needsQueue: Bool = false
    /// Whether the request names no partition, although it has keys or an expected offset. Many requests have only this
    /// condition, so it does not count for `isNone`: `Request` and `AtomicRequest` keep it.
    package var needsOnePartition: Bool = false

    package init(producer: ProducerStamp? = nil, expectedOffset: UInt64? = nil) {
      self.producer = producer
      self.expectedOffset = expectedOffset
    }

    package var isNone: Bool {
      producer == nil && expectedOffset == nil && route == nil && transaction == nil && !needsQueue
        && check == nil
    }
  }

  /// One of the requests of an atomic append.
  package struct AtomicRequest {
    /// Nil for the default log.
    package let log: String?
    package let condition: Condition?
    package let records: BatchRecords
    var needsOnePartition: Bool = false
    /// They keep the values of the failed records, whatever type their log has.
    var hasDeadLetters: Bool = false
    /// For a worker's outputs that have ids.
    var outputVerdict: OutputVerdict?
  }

  /// The result of appending one request.
  package enum Placement {
    case placed(firstOffset: UInt64, timestamp: UInt64, partitions: UInt32 = 0)
    case duplicate(firstOffset: UInt64)
    case refused(LogFailure)
  }

  /// Consecutive requests of the same call. They share a reference to the caller and are answered together.
  struct Run {
    let caller: any AppendCaller
    /// Indexes in `requests`.
    var range: Range<Int>
    var outcome = Outcome.open
    /// Index in `refusals` of the first request in this run that was rejected individually; nil if there is none.
    var firstRefusal: Int?

    var isOpen: Bool {
      if case .open = outcome { true } else { false }
    }

    /// Maximum number of requests in a run that is not atomic. Other calls are answered between two runs of the same call.
    static let maxRequests = 256
  }

  enum Outcome {
    case open
    /// The requests are in the log, except those in `refusals`. They are acknowledged when they are committed.
    case placed
    /// As `placed`, but another server has written the requests and has already committed them.
    case committed
    /// The requests failed, written or not. Repeats of committed requests (`isDuplicate`) are still acknowledged.
    case refused(LogFailure)
  }

  // No check for overlapping accesses where each request would pay for one: no code runs while these arrays are changed.
  @exclusivity(unchecked) package private(set) var requests: [Request] = []
  var conditions: [Condition] = []
  var transactionalIDs: [String] = []
  private var routes: [KeyRoute] = []
  private var checks: [WriteCheck] = []
  /// The sum of their `cost`.
  @exclusivity(unchecked) private var checkBytes: Int = 0
  /// The sum of their `parts`.
  @exclusivity(unchecked) private var routedParts = 0
  /// The names of the requests' logs. Consecutive requests for the same log share one.
  @exclusivity(unchecked) private var logs: [String] = []
  @exclusivity(unchecked) private(set) var streams: [StreamWrite] = []
  @exclusivity(unchecked) var runs: [Run] = []
  /// The requests that were rejected although others of their run were appended. `request` is an index in `requests`.
  private(set) var refusals: [(request: Int, failure: LogFailure)] = []
  private var lastCaller: ObjectIdentifier?
  var memory: UnsafeMutableRawPointer
  private var capacity = usualBytes
  var used = 0
  /// Start and record count of the request that is being added.
  private var open: (start: Int, count: Int)?
  /// Whether a call in this batch still waits for the answers to earlier requests. Those answers must be sent first.
  package private(set) var isOrdered = false
  /// Whether another server has forwarded these requests for its clients. They are not forwarded again.
  package var isFromOtherServer = false
  /// Whether the requests are record batches of Kafka's producers, for `SequenceWriter`. They create no logs. Their port limits
  /// their memory by pausing, since a refusal would reorder them: `overloaded` means that the table of producers is full.
  package var isSequenced = false
  var mayBeForwarded: Bool { !isFromOtherServer && !isSequenced }
  /// When the requests arrived, and when they were passed to the disk or to the leader, in nanoseconds of the monotonic
  /// clock. 0: not yet.
  package var receivedAt: UInt64 = 0
  package var writtenAt: UInt64 = 0
  /// The spans of the requests that are traced.
  package var traces: [TraceContext] = []
  /// When the outcome of the requests was known. Set only if there are `traces`.
  package var settledAt: UInt64 = 0
  /// Whether the requests were last passed to the leader, not to this server's disk.
  package internal(set) var wasForwarded = false
  /// Number of records that grow when they are stored: all but those of a `SentBatch`.
  private var recordCount = 0
  private let onReturn: @Sendable (AppendBatch, _ term: UInt64) -> Void

  /// - Parameter onReturn: returns the batch to the event loop that filled it; called by `giveBack`.
  package init(
    onReturn: @escaping @Sendable (AppendBatch, _ term: UInt64) -> Void = { $0.answer(term: $1) }
  ) {
    self.onReturn = onReturn
    memory = .allocate(byteCount: capacity, alignment: 16)
  }

  deinit { memory.deallocate() }

  /// Initial size of the batch's memory. `reset` returns to it if the memory has grown above `maxKeptBytes`.
  private static let usualBytes = 64 << 10
  private static let maxKeptBytes = 4 << 20

  /// Maximum number of logs in an atomic append: all partitions of a topic.
  package static let maxAtomicRequests = KeyRoute.maxPartitions

  /// The name of a request's log; nil for the default log.
  package func log(of request: Request) -> String? { request.log.map { logs[Int($0)] } }
  /// The name of the last request's log that is a named log.
  package var lastLog: String? { logs.last }

  package var count: Int { requests.count }
  package var isEmpty: Bool { requests.isEmpty }
  /// Approximate memory for the batch and its records until they are on disk, in bytes.
  package var cost: Int { used + 32 * recordCount + 256 * (parts + streams.count) + checkBytes }
  /// How often a request has another named log than the one before it. Each takes as long as some kilobytes of records.
  var parts: Int { logs.count + streams.count + routedParts }
  /// Whether further requests should go to another batch: a batch is written in one turn, and Raft has to wait meanwhile.
  package var isFull: Bool { parts >= 1_024 }

  /// Returns the batch to the event loop that filled it, which answers the requests. Any thread may call this.
  ///
  /// - Parameter term: the term in which the requests that were not rejected are committed.
  package func giveBack(term: UInt64) { onReturn(self, term) }

  // MARK: - Filling

  /// Starts a request. Add its records next, then call `keep` or `drop`.
  package func begin() {
    precondition(open == nil, "the previous request was neither kept nor dropped")
    open = (used, 0)
  }

  /// Copies a record into the current request.
  package func add(_ record: RecordFields) {
    guard let request = open else { preconditionFailure("no request was begun") }
    open = (request.start, request.count + 1)
    store(record)
  }

  /// Adds a complete request with one record and no condition. Takes half the time of `begin`, `add` and `keep`.
  package func add(
    single record: RecordFields, bytes: Int, log: String?, wantsInlineFailure: Bool,
    needsOnePartition: Bool = false, for caller: any AppendCaller
  ) {
    precondition(open == nil, "the previous request was neither kept nor dropped")
    let start: Int = used
    store(record)
    open = (start, 1)
    var condition: Condition = Condition()
    condition.needsOnePartition = needsOnePartition
    complete(bytes, log, false, wantsInlineFailure, condition, caller)
  }

  @inline(__always)
  private func store(_ record: RecordFields) {
    let start: Int = used
    let end: Int = start + BatchRecords.bytes(of: record)
    if end > capacity { grow(to: end) }
    used = end
    BatchRecords.write(record, to: memory + start)
  }

  /// Copies all records of the current request, which must then be kept for a named log.
  package func add(_ batch: SentBatch) {
    precondition(open?.count == 0, "no empty request is open")
    precondition(isSequenced, "only Kafka's producers send batches")
    let size: Int = BatchRecords.bytes(of: batch)
    if used + size > capacity { grow(to: used + size) }
    BatchRecords.write(batch, to: memory + used)
    (open, used) = ((used, batch.count), used + size)
  }

  package func drop() {
    guard let request = open else { preconditionFailure("no request was begun") }
    used = request.start
    open = nil
  }

  /// Completes the current request.
  ///
  /// - Parameters:
  ///   - bytes: size of the request message.
  ///   - log: a valid name of a named log; nil for the default log.
  ///   - isAtomic: see `Request`. Then the call must have at least 2 and at most `maxAtomicRequests`, all in this batch.
  package func keep(
    bytes: Int, log: String? = nil, isAtomic: Bool = false, wantsInlineFailure: Bool = false,
    condition: Condition = Condition(),
    for caller: any AppendCaller
  ) {
    precondition(open?.count != 0, "a request without records must be refused, not submitted")
    complete(bytes, log, isAtomic, wantsInlineFailure, condition, caller)
  }

  /// Completes the current request as one of the Durable Streams protocol, which may have no records.
  /// - Parameter condition: its producer does not count.
  package func keep(
    _ stream: StreamWrite, bytes: Int, log: String, condition: Condition = Condition(),
    for caller: any AppendCaller
  ) {
    complete(bytes, log, false, false, condition, caller)
    requests[requests.count - 1].stream = Int32(streams.count)
    streams.append(stream)
  }

  @inline(__always)
  private func complete(
    _ bytes: Int, _ log: String?, _ isAtomic: Bool, _ wantsInlineFailure: Bool,
    _ condition: Condition, _ caller: any AppendCaller
  ) {
    guard let (start, count) = open else { preconditionFailure("no request was begun") }
    open = nil
    if !isSequenced || BatchRecords(at: memory + start, count: count).batch == nil {
      recordCount += count
    }
    if let log, logs.isEmpty || log != logs[logs.count - 1] { logs.append(log) }
    requests.append(
      Request(
        start: start, count: count, bytes: bytes,
        condition: condition.isNone ? nil : conditions.count,
        log: log == nil ? nil : Int32(logs.count - 1), wantsInlineFailure: wantsInlineFailure,
        isAtomic: isAtomic,
        isIdempotent: condition.producer != nil, needsOnePartition: condition.needsOnePartition,
        route: condition.route))
    if !condition.isNone {
      conditions.append(condition)
      if let check = condition.check?.takeUnretainedValue() {
        checks.append(check)
        checkBytes += check.cost
      }
    }
    if let route = condition.route?.takeUnretainedValue() {
      routes.append(route)
      routedParts += route.parts
    }
    let isSameCaller = lastCaller == ObjectIdentifier(caller)
    if isSameCaller, runs[runs.count - 1].range.count < Run.maxRequests || isAtomic {
      runs[runs.count - 1].range = runs[runs.count - 1].range.lowerBound..<requests.count
    } else {
      runs.append(Run(caller: caller, range: requests.count - 1..<requests.count))
    }
    if !isSameCaller {
      if caller.hasUnanswered { isOrdered = true }
      lastCaller = ObjectIdentifier(caller)
    }
  }

  /// Adds a complete request.
  package func add(
    _ records: [Record], log: String? = nil, isAtomic: Bool = false,
    wantsInlineFailure: Bool = false, condition: Condition = Condition(),
    for caller: any AppendCaller
  ) {
    let before = used
    begin()
    for record in records { record.withFields { add($0) } }
    keep(
      bytes: used - before, log: log, isAtomic: isAtomic, wantsInlineFailure: wantsInlineFailure,
      condition: condition,
      for: caller)
  }

  @inline(never)
  private func grow(to needed: Int) {
    capacity = max(needed, capacity * 2)
    let larger = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 16)
    larger.copyMemory(from: memory, byteCount: used)
    memory.deallocate()
    memory = larger
  }

  package func reset() {
    requests.removeAll(keepingCapacity: requests.capacity <= 64 << 10)
    runs.removeAll(keepingCapacity: runs.capacity <= 64 << 10)
    if !conditions.isEmpty {
      conditions.removeAll(keepingCapacity: conditions.capacity <= 64 << 10)
      checks.removeAll(keepingCapacity: checks.capacity <= 64)
      checkBytes = 0
    }
    if !logs.isEmpty { logs.removeAll(keepingCapacity: logs.capacity <= 64 << 10) }
    if !streams.isEmpty { streams = [] }
    if isSequenced { transactionalIDs = [] }
    if !routes.isEmpty { (routes, routedParts) = ([], 0) }
    if !refusals.isEmpty { refusals = [] }
    lastCaller = nil
    used = 0
    recordCount = 0
    isOrdered = false
    isSequenced = false
    receivedAt = 0
    writtenAt = 0
    if !traces.isEmpty { traces = [] }
    settledAt = 0
    wasForwarded = false
    if capacity > Self.maxKeptBytes {
      memory.deallocate()
      capacity = Self.usualBytes
      memory = .allocate(byteCount: capacity, alignment: 16)
    }
  }

  // MARK: - Used by the Raft group

  /// Calls `place` for each request in order. After a failure that ends a call, the call's later requests are rejected
  /// without calling `place`. The requests of an atomic append are passed to `atomically` together.
  @inline(__always)
  package func placeEach(
    _ place: (
      _ request: Request, _ condition: Condition?, _ subject: String, _ records: BatchRecords
    ) -> Placement,
    atomically: (_ requests: [AtomicRequest], _ subject: String) -> [Placement] = { _, _ in [] }
  ) {
    for number in runs.indices {
      guard runs[number].isOpen else { continue }
      let caller = runs[number].caller
      if let cut = caller.cut {
        runs[number].outcome = .refused(cut)
        continue
      }
      runs[number].outcome = .placed
      if requests[runs[number].range.lowerBound].isAtomic {
        placeAll(of: number) { atomically($0, caller.subject) }
        continue
      }
      // Only a request that is not placed can cut its call.
      var mayBeCut = false
      let subject = caller.subject
      for index in runs[number].range {
        if mayBeCut, let cut = caller.cut {
          refuseOne(index, of: number, cut)
          continue
        }
        let request = requests[index]
        let records = BatchRecords(at: memory + request.start, count: request.count)
        let condition = request.condition.map { conditions[$0] }
        let placement = place(request, condition, subject, records)
        if case .placed(let firstOffset, let timestamp, let partitions) = placement {
          requests[index].place(at: firstOffset, timestamp, partitions)
        } else {
          mayBeCut = true
          settle(index, of: number, placement)
        }
      }
    }
  }

  /// Places the requests of the atomic run `number`.
  @inline(never)
  private func placeAll(of number: Int, _ place: ([AtomicRequest]) -> [Placement]) {
    let all: [AtomicRequest] = atomicRequests(in: runs[number].range)
    for (index, placement) in zip(runs[number].range, place(all)) {
      settle(index, of: number, placement)
    }
  }

  /// Sets the outcome of a request in the run `number`.
  func settle(_ index: Int, of number: Int, _ placement: Placement) {
    switch placement {
    case .placed(let firstOffset, let timestamp, let partitions):
      requests[index].place(at: firstOffset, timestamp, partitions)
    case .duplicate(let firstOffset):
      requests[index].firstOffset = firstOffset
      requests[index].isDuplicate = true
    case .refused(let failure):
      if !requests[index].wantsInlineFailure { runs[number].caller.cut = failure }
      refuseOne(index, of: number, failure)
    }
  }

  /// Takes back the refusal of all requests, so that they can be submitted again.
  package func reopen() {
    refusals = []
    for number in runs.indices {
      (runs[number].outcome, runs[number].firstRefusal) = (.open, nil)
      runs[number].caller.cut = nil
    }
  }

  private func refuseOne(_ index: Int, of run: Int, _ failure: LogFailure) {
    if runs[run].firstRefusal == nil { runs[run].firstRefusal = refusals.count }
    refusals.append((index, failure))
  }

  /// Marks all requests as failed. If the failure ends a call, the call's later requests are rejected as well.
  ///
  /// - Parameter end: returns the end of a log's committed records. Repeats of requests below it are still acknowledged.
  package func refuse(
    _ failure: LogFailure, butDuplicatesBelow end: (_ log: String?) -> UInt64 = { _ in 0 }
  ) {
    for number in runs.indices {
      switch runs[number].outcome {
      case .refused, .committed: continue
      case .open, .placed: break
      }
      runs[number].outcome = .refused(failure)
      for index in runs[number].range where !isDuplicate(requests[index], below: end) {
        requests[index].isDuplicate = false
        if !requests[index].wantsInlineFailure { runs[number].caller.cut = failure }
      }
    }
  }

  private func isDuplicate(_ request: Request, below end: (_ log: String?) -> UInt64) -> Bool {
    guard request.isDuplicate else { return false }
    guard let topic = log(of: request),
      let partition = request.route?.takeUnretainedValue().partitions.first
    else { return request.lastOffset < end(log(of: request)) }
    // All its records are in one entry.
    return request.firstOffset < end(LogTable.name(ofPartition: partition, of: topic))
  }
}
