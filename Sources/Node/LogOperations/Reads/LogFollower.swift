import ClusterProtocol
import CommitLog
package import GRPCWire
import GroupRunner
package import LogAPI
import LogGroup
import LogState
package import NIOCore
import RPC
import Raft

/// The newest records of a log as one follower has sent them.
struct SharedRecords {
  static let maxBytes = 32 << 10
  /// For each event loop.
  static let maxCount = 16

  let log: UInt64
  let format: Int
  let offsets: Range<UInt64>
  let bytes: ByteBuffer
}

/// Reads one log for a client that uses HTTP, and waits for its new records. Does not check the access rules. Confined to
/// one of the service's event loops. Its owner must call `close`.
package final class LogFollower: TailWaiter, OpenCall {
  package enum Start: Equatable {
    case earliest
    case end
    case offset(HistoryOffset)
    /// The first record with this timestamp or a later one, in nanoseconds since 1970.
    case time(UInt64)
  }

  package enum Event {
    /// `read` may be called.
    case ready
    /// Comes once a second. `isStalled`: this server gets no new records, although others may.
    case tick(isStalled: Bool)
    case failed(Status)
  }

  private let core: LogServiceCore
  private let loop: ServiceLoop
  private let name: String
  private let client: (subject: String, address: String)
  private var onEvent: ((Event) -> Void)?
  /// The named log, as it was at the last look; nil for the default log.
  private var log: NamedLog?
  private var cursor = LogCursor(nextOffset: 0)
  /// Whether the start follows retention: the client wants the oldest record, and has got none yet.
  private var isAtEarliest = false
  private var use: ReadReports.Use?
  private var job: ReaderThread.Job?
  private var coldReads = 0
  private var histories = Histories()
  /// The log's id, if a deleted log had its name.
  private var successor: UInt64?
  /// The log's offsets at the last look.
  package private(set) var offsets: Range<UInt64> = 0..<0
  /// Why this server may lack acknowledged records; nil if it had all when the read began.
  package private(set) var doubt: Status?

  /// - Parameter name: a valid name of a log.
  package init(
    _ name: String, of service: LogService, for client: (subject: String, address: String),
    on eventLoop: any EventLoop
  ) {
    core = service.core
    loop = service.loop(on: eventLoop)
    self.name = name
    self.client = client
  }

  /// Offset of the next record to read.
  package var next: UInt64 { cursor.nextOffset }
  package var isClosed: Bool { log?.isClosed ?? false }

  /// An offset up to the log's end, as clients get it.
  package func withHistory(_ offset: UInt64) -> HistoryOffset {
    HistoryOffset(offset, history: histories.id(before: offset, of: log?.id ?? 0))
      .marked(by: successor)
  }

  /// Differs for logs that have had the same name, also in other clusters, and for other records before `next`.
  package var identity: String {
    String(core.runner.identity.history ^ (log?.id ?? 0), radix: 16) + withHistory(next).suffix
  }

  package var settings: (contentType: String, idleMs: Int64, expires: UInt64) {
    let settings = log?.settings ?? LogSettings()
    let type = settings.contentType.isEmpty ? MediaType.bytes : settings.contentType
    return (type, settings.idleMs, settings.expires)
  }

  /// Finds the log and the start, once this server has all that was acknowledged: before, even a closed log that it knows
  /// may have been replaced by another of the same name. The first event is `ready` or `failed`.
  /// - Parameters:
  ///   - start: nil to only look at the log, which does not count as a read.
  ///   - acceptsDoubt: whether to read the records that this server has if no leader can be asked.
  package func open(
    at start: Start?, acceptsDoubt: Bool = false, _ onEvent: @escaping (Event) -> Void
  ) {
    self.onEvent = onEvent
    if let refusal = loop.isDraining ? .stopping : core.memberRefusal { return fail(refusal) }
    loop.catchUp { [self] refusal in
      if let refusal, !acceptsDoubt || !hasRecords(from: start) { return fail(refusal) }
      doubt = refusal
      deleteIfExpired { self.begin(at: start) }
    }
  }

  /// This server's clock may be wrong, so the leader decides: any request for a log that has expired deletes it.
  private func deleteIfExpired(then done: @escaping () -> Void) {
    let logs = core.runner.logs
    guard doubt == nil, logs.featureLevel >= FeatureLevel.streams,
      let time = logs.named[name]?.settings.expires, time > 0, time <= core.validator.clock()
    else { return done() }
    var read = StreamWrite()
    read.isRead = true
    let caller = SingleAppend(client.subject, isIdempotent: true) { [loop] _ in
      loop.catchUp { _ in done() }
    }
    if let refusal = loop.append([], read, to: name, for: caller) {
      caller.finish(.failure(refusal))
    }
  }

  private func hasRecords(from start: Start?) -> Bool {
    guard (try? look(first: true)) != nil else { return false }
    if case .offset(let start) = start { return offsets.contains(start.offset) }
    return start == .earliest && !offsets.isEmpty
  }

  private func begin(at start: Start?) {
    guard onEvent != nil else { return }
    do throws(Status) { try look(first: true) } catch { return fail(error) }
    guard let start else { return ready(at: offsets.upperBound) }
    loop.readReports.keep(log, with: &use, by: client.subject)
    loop.opened(self)
    loop.blocked(self)
    isAtEarliest = start == .earliest
    switch start {
    case .earliest: ready(at: offsets.lowerBound)
    case .end: ready(at: offsets.upperBound)
    case .offset(let start):
      do throws(Status) {
        try checkOrigin(of: start)
        guard start.offset <= offsets.upperBound else {
          throw Status.offsetOutOfRange(offset: start.offset, available: offsets)
        }
        ready(at: start.offset)
      } catch {
        fail(error)
      }
    case .time(let time):
      job = core.coldReads.run(for: client.subject, on: loop.eventLoop) { [core, log] _ in
        Result { () throws(CommitLogError) in try core.findOffset(at: time, in: log).offset }
      } then: { [self] result in
        switch result {
        case .success(let offset): ready(at: offset)
        case .failure(let error): fail(core.status(of: error))
        }
      }
    }
  }

  /// Throws if the client has got this offset after other records than those that precede it now.
  private func checkOrigin(of start: HistoryOffset) throws(Status) {
    guard let held = start.history, let own = withHistory(start.offset).history,
      Histories.isAbandoned(held, own: own, isReached: start.offset <= offsets.upperBound)
    else { return }
    // Without a leader, this server may be the one that has the earlier log.
    if let doubt, held > own { throw doubt }
    throw Status(
      .failedPrecondition,
      "offset \(start.offset) is from a deleted log of this name, or from before a restore or a recovery: choose a new start",
      reason: "POSITION_MISMATCH")
  }

  private func ready(at offset: UInt64) {
    cursor = LogCursor(nextOffset: offset)
    onEvent?(.ready)
  }

  /// Takes the log's newest committed state.
  private func look(first: Bool = false) throws(Status) {
    if first {
      log = try core.log(named: name)
      successor = log.flatMap {
        core.runner.logs.deletions.successors.contains($0.id) ? $0.id : nil
      }
    } else if let id = log?.id {
      guard let new = core.runner.log(id: id) else { throw .logDeleted(name) }
      log = new
      loop.readReports.keep(new, with: &use, by: client.subject)
    }
    offsets = core.available(log)
    histories = core.runner.histories
  }

  /// Passes the next records to `each`; none at the log's end.
  /// - Returns: false if they have to come from the disk. The event `ready` then follows.
  package func read(
    maxRecords: Int, maxBytes: Int, _ each: (_ offset: UInt64, RecordView) -> Void
  ) throws(Status) -> Bool {
    try look()
    if next < offsets.lowerBound {
      guard isAtEarliest else { throw .offsetTruncated(offset: next, start: offsets.lowerBound) }
      cursor = LogCursor(nextOffset: offsets.lowerBound)
    }
    let end = offsets.upperBound
    guard next < end else { return true }
    let delivery = DeliveryTracer(core.tracer, of: name, to: client.subject, at: client.address)
    let limits = RunBatcher.Limits(
      log: log?.parts, offset: end, records: maxRecords, bytes: maxBytes)
    let outcome: ReadOutcome
    do throws(CommitLogError) {
      outcome = try loop.reader.read(
        &cursor, limits, mayBlock: coldReads >= ReaderThread.maxWarmUps
      ) { run in
        for (offset, stored) in zip(run.firstOffset..., StoredRecords(run)) {
          guard let record = RecordView(stored: stored.content) else {
            preconditionFailure("the verified record \(offset) of \(name) is malformed")
          }
          each(offset, record)
        }
        delivery?.sent(run)
      }
    } catch {
      throw core.status(of: error)
    }
    guard outcome == .wouldBlock else {
      (coldReads, isAtEarliest) = (0, false)
      return true
    }
    coldReads += 1
    job = core.coldReads.run(for: client.subject, on: loop.eventLoop) {
      [core, cursor, parts = log?.parts] _ in
      core.warm(from: cursor, of: parts, below: end, bytes: maxBytes)
    } then: { [self] in
      onEvent?(.ready)
    }
    return false
  }

  /// Goes back by `count` records, or to the start of the log.
  package func rewind(by count: Int) {
    cursor = LogCursor(nextOffset: max(offsets.lowerBound, next - min(next, UInt64(count))))
  }

  /// Offers the last `count` records that were read, in some format, to the other followers of this event loop.
  package func share(_ bytes: ByteBuffer, count: Int, as format: Int) {
    // Each delivery of a traced record has a span.
    guard next == offsets.upperBound, bytes.readableBytes <= SharedRecords.maxBytes,
      core.tracer == nil
    else { return }
    if loop.sharedRecords.count == SharedRecords.maxCount { loop.sharedRecords.removeFirst() }
    loop.sharedRecords.append(
      SharedRecords(
        log: log?.id ?? 0, format: format, offsets: next - UInt64(count)..<next, bytes: bytes))
  }

  /// Instead of `read`: the records up to the log's end, if another follower has shared them in this format.
  package func takeShared(as format: Int, maxRecords: Int) throws(Status) -> ByteBuffer? {
    try look()
    let (id, first, end) = (log?.id ?? 0, next, offsets.upperBound)
    guard offsets.contains(first), end - first <= maxRecords,
      let shared = loop.sharedRecords.last(where: {
        $0.offsets == first..<end && $0.log == id && $0.format == format
      })
    else { return nil }
    (cursor, isAtEarliest) = (LogCursor(nextOffset: end), false)
    return shared.bytes
  }

  /// Asks for the event `ready` when the log has the next record, or is closed or deleted.
  package func wait() {
    guard onEvent != nil else { return }
    isAtEarliest = false
    loop.logWaiters.wait(self, for: log?.id ?? 0, past: next)
  }

  /// Ends all events.
  package func close() {
    (onEvent, use) = (nil, nil)
    job?.cancel()
    loop.logWaiters.stopWaiting(self, for: log?.id ?? 0)
    loop.closed(self)
  }

  private func fail(_ status: Status) { onEvent?(.failed(status)) }

  // MARK: Called by the service

  package func recordsCommitted() { onEvent?(.ready) }

  package func keepLogs() {
    guard onEvent != nil, let id = log?.id else { return }
    loop.readReports.keep(core.runner.log(id: id), with: &use, by: client.subject)
  }

  package func drain() { fail(.stopping) }

  package func check(_ now: NIODeadline) {
    if let refusal = core.memberRefusal { return fail(refusal) }
    onEvent?(.tick(isStalled: loop.isStalled))
  }
}
