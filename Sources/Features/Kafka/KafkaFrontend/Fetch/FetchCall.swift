import CommitLog
import KafkaRecords
import KafkaWire
import LogAPI
import LogOperations
import LogState
import NIOCore

/// One Fetch request. It looks at the partitions that are due in its `FetchSession`, reads those with records, and responds when
/// it has enough or has waited long enough.
final class FetchCall {
  private typealias Partition = SessionPartition

  /// What the response has of one partition of the source.
  private struct Output {
    var batch = KafkaBatchBuilder()
    var reservedBytes = 0
  }

  /// Upper limits for what a request asks for. Clients accept a smaller or earlier response.
  private static let limit = (maxBytes: 8 << 20, minBytes: 1 << 20, waitMs: Int64(30_000))
  /// A client decodes a response of this size within its processor's cache.
  private static let enoughBytes: Int = 768 << 10
  /// More partitions with records stay due, for the next request.
  private static let maxRead: Int = 10_000
  /// Memory for the state of one partition that is read, in bytes.
  private static let partitionBytes = 512
  /// After reading for so long, the call lets the event loop's other work go on.
  private static let turn = TimeAmount.milliseconds(2)
  /// Delay of an empty response for lack of memory, so that the client does not spin.
  private static let memoryPause = TimeAmount.milliseconds(50)
  private static let traceGrace: TimeAmount = .milliseconds(100)

  private let call: KafkaCall<KafkaFetchResponse>
  private let session: FetchSession
  private let selector: ReplicaSelector
  /// The partitions of the response; nil if it has only those that have changed.
  private let named: [Partition]?
  private let reading: ReadSession<PartitionSource>
  private let ahead: ReadAhead
  private let deadline: NIODeadline
  private let showsMarkers: Bool
  private var minBytes: Int
  /// The partitions that the call has looked at, and those of them that it has not left to be watched.
  private var seen: [Partition] = []
  private var held: [Partition] = []
  /// In the order of the source's partitions.
  private var outputs: [Output] = []
  private var bytes = 0
  private var lacksMemory = false
  private var isClosed: Bool = false
  private var timer: Scheduled<Void>?

  init(
    _ request: KafkaFetchRequest, _ call: KafkaCall<KafkaFetchResponse>, _ session: FetchSession,
    named: [SessionPartition]?
  ) {
    (self.call, self.session, self.named) = (call, session, named)
    selector = ReplicaSelector.of(call)
    showsMarkers = request.showsMarkers(version: call.version)
    ahead = call.connectionState(ReadAhead.self) {
      ReadAhead(call.loop.service, call.connectionMemory)
    }
    minBytes = session.isEmpty ? 0 : min(Int(request.minBytes), Self.limit.minBytes)
    deadline = .now() + .milliseconds(max(0, min(Int64(request.maxWaitMs), Self.limit.waitMs)))
    var context = ReadContext(call.loop.service, subject: call.subject, address: call.clientHost)
    context.runFairly = call.runFairly
    let maxBytes = min(Int(request.maxBytes), Self.limit.maxBytes)
    let codec: KafkaBatch.Codec = call.version >= 10 ? .zstd : .lz4
    reading = ReadSession(
      PartitionSource(maxBytes: maxBytes, maxCodec: UInt8(codec.rawValue), context))
  }

  func begin() {
    // A client may connect anew for each request.
    reading.source.startsAnywhere = session.request == 1
    reading.source.sizeInResponse = { [unowned self] in size(of: $0, at: $1) }
    reading.source.gapBytes = KafkaBatchBuilder.markerBytes
    call.onCancel = close
    call.onDrain = { self.respond() }
    session.onDue = { [reading] in if reading.isWaiting { reading.recordsCommitted() } }
    lookAtDue { [self] in
      reading.open { [self] event in
        switch event {
        case .ready: lookAtDue(then: read)
        case .tick: break
        case .failed(let error): respond(KafkaErrorCode(error))
        }
      }
    }
  }

  // MARK: Looking

  private var hasDue: Bool { session.hasDue && outputs.count < Self.maxRead && !lacksMemory }

  private func lookAtDue(then done: @escaping () -> Void) {
    guard !isClosed else { return }
    let end: NIODeadline = .now() + Self.turn
    var (topics, mayExpire): (FetchedTopics, Bool) = (FetchedTopics(call), false)
    while hasDue, .now() < end, let partition = session.takeDue() {
      if partition.seen.request != session.request { seen.append(partition) }
      partition.seen = (session.request, nil)
      if look(at: partition, of: topics.name(of: partition.topic)) { mayExpire = true }
    }
    if mayExpire, reading.hasBegun { reading.keepLogs() }
    if hasDue { call.runFairly { self.lookAtDue(then: done) } } else { done() }
  }

  /// Leaves a partition to be watched, or holds it. Returns whether its log has to be kept from expiring.
  private func look(at partition: Partition, of topic: Result<String, KafkaErrorCode>) -> Bool {
    let asked: KafkaFetchRequest.Partition = partition.asked
    let name: String? = (try? topic.get()).flatMap { LogName.partition(asked.partition, of: $0) }
    let log: LogHandle? = name.flatMap { try? call.loop.core.log(named: $0) }
    let mayExpire: Bool = log?.expiry.idleMs ?? 0 > 0
    guard let name, log.flatMap(partition.staleness) == nil else {
      held.append(partition)
      minBytes = 0
      return false
    }
    // A negative offset becomes one beyond any log's end.
    let offset: UInt64 = UInt64(bitPattern: asked.fetchOffset)
    if let log, offset >= log.offsets.lowerBound, offset <= log.offsets.upperBound,
      case .success(let topicName) = topic, selector.redirect(partition, of: topicName)
    {
      held.append(partition)
      minBytes = 0
      return false
    }
    if let log, offset >= session.isolation.end(of: log), offset <= log.offsets.upperBound,
      !mayExpire, !log.isClosed
    {
      session.watch(partition, of: log, at: offset)
      return false
    }
    held.append(partition)
    addToRead(partition, name, log, from: offset)
    return mayExpire
  }

  private func addToRead(
    _ partition: Partition, _ name: String, _ log: LogHandle?, from offset: UInt64
  ) {
    lacksMemory = !call.reserve(Self.partitionBytes)
    var (output, cursor): (Output, LogCursor) = (Output(), LogCursor(nextOffset: offset))
    if let stop = partition.stop.take(), stop.log == log?.id, stop.cursor.nextOffset == offset {
      cursor = stop.cursor
    }
    if outputs.isEmpty,
      let loaded = ahead.take(for: log.map { request(for: partition, $0, from: offset) }),
      call.reserve(loaded.batches.capacity)
    {
      output = Output(batch: loaded.batches, reservedBytes: loaded.batches.capacity)
      (cursor, bytes) = (loaded.cursor, loaded.batches.byteCount)
    }
    reading.source.add(
      .init(
        name, log, from: cursor, maxBytes: Int(partition.asked.partitionMaxBytes), session.isolation
      ),
      after: output.batch.byteCount)
    partition.seen.place = outputs.count
    outputs.append(output)
  }

  private func request(for partition: Partition, _ log: LogHandle, from offset: UInt64)
    -> ReadAhead.Request
  {
    ReadAhead.Request(
      log: log.id, start: log.offsets.lowerBound, removedCount: log.removed.count, offset: offset,
      maxBytes: min(
        ReadAhead.maxBytes, reading.source.maxBytes, Int(partition.asked.partitionMaxBytes)),
      maxCodec: reading.source.maxCodec, hasAppendTimes: TopicRules(of: log).hasAppendTimes,
      isolation: session.isolation)
  }

  // MARK: Reading

  private func read() {
    guard !isClosed else { return }
    let end = NIODeadline.now() + Self.turn
    // Each request costs a round trip, which is worth a byte a nanosecond, and a look at each partition.
    reading.source.enoughBytes = max(
      Self.enoughBytes, 2 * minBytes, Int(call.roundTrip.nanoseconds), outputs.count * (16 << 10))
    do throws(OperationError) {
      while !lacksMemory {
        switch try reading.read(take) {
        case .more:
          if .now() >= end { return call.runFairly(read) }
        case .pending:
          // Without a record, the call waits for the disk however long that takes. Otherwise it might never get one.
          guard bytes > 0, !isClosed else { return }
          return schedule(at: deadline + (reading.source.isTracing ? Self.traceGrace : .zero)) {
            self.respond()
          }
        case .atEnd where bytes < minBytes && .now() < deadline:
          if hasDue { return call.runFairly { self.lookAtDue(then: self.read) } }
          reading.wait()
          reading.stayOpen()
          return schedule(at: deadline) { self.respond() }
        case .atEnd, .finished: return respond()
        }
      }
    } catch {
      return respond(KafkaErrorCode(error))
    }
    guard bytes == 0 else { return respond() }
    schedule(at: .now() + Self.memoryPause) { self.respond() }
  }

  private func schedule(at time: NIODeadline, _ work: @escaping () -> Void) {
    timer?.cancel()
    timer = call.loop.eventLoop.assumeIsolated().scheduleTask(deadline: time, work)
  }

  /// Converted records are no larger than stored ones, but need the headers of their batches.
  private func size(of run: StoredRun, at place: Int) -> Int {
    guard case .records(let records) = run else { return run.byteCount }
    var headers: Int = outputs[place].batch.newBatches(for: records.count, in: records.offsets)
    if hasAppendTimes(at: place) { headers = max(headers, 1) - 1 + records.timeChanges }
    return run.byteCount + headers * KafkaBatch.headerBytes
  }

  /// The first batch of a partition decides for the whole response.
  private func hasAppendTimes(at place: Int) -> Bool {
    guard outputs[place].batch.byteCount == 0 else { return outputs[place].batch.hasAppendTimes }
    return TopicRules(of: reading.source.partitions[place].log).hasAppendTimes
  }

  private func take(_ batch: PartitionSource.Batch) {
    // A later run must not follow one that was dropped.
    guard !lacksMemory else { return }
    let (place, before) = (batch.place, outputs[batch.place].batch.byteCount)
    let needed: Int = before + batch.bytes
    if case let reserved = outputs[place].reservedBytes, needed > reserved {
      // A builder doubles its memory when it is full.
      let sizes = before == 0 ? [batch.expectedBytes, needed] : [max(needed, 2 * reserved)]
      guard let size = sizes.first(where: { call.reserve($0 - reserved) }) else {
        return lacksMemory = true
      }
      outputs[place].reservedBytes = size
      if before == 0 {
        outputs[place].batch = KafkaBatchBuilder(
          capacity: size, hasAppendTimes: hasAppendTimes(at: place))
      }
    }
    switch batch.content {
    case .run(let run):
      outputs[place].batch.append(run)
      if batch.codec != 0, let compressor = KafkaBatchCompressor(codec: batch.codec) {
        outputs[place].batch.compressOpenBatch(with: compressor)
      }
      outputs[place].batch.compressFullBatch()
    case .gap(let gap) where showsMarkers:
      // A marker is hidden only before the offset of the request. After records, it has to wait for the next one.
      if before == 0 {
        outputs[place].batch.appendHiddenMarker(over: Int64(gap.lowerBound)..<Int64(gap.upperBound))
      }
      minBytes = 0
    case .gap(let gap): outputs[place].batch.appendMarker(at: Int64(gap.upperBound - 1))
    }
    bytes += outputs[place].batch.byteCount - before
  }

  // MARK: Responding

  /// - Parameter failure: that of all partitions.
  private func respond(_ failure: KafkaErrorCode? = nil) {
    guard !isClosed else { return }
    close()
    if bytes > 0, let next = session.nextDue, let stop = next.stop,
      let log = call.loop.core.log(id: stop.log), log.keepsBatches
    {
      ahead.expect(request(for: next, log, from: stop.cursor.nextOffset), at: stop.cursor)
    }
    let responder: FetchResponder = FetchResponder(
      call, session, reads: reading.source.partitions,
      batches: exchange(&outputs, with: []).map(\.batch), failure: failure)
    responder.respond(with: named ?? seen, isFull: named != nil)
  }

  private func close() {
    isClosed = true
    reading.close()
    timer.take()?.cancel()
    (call.onCancel, call.onDrain, session.onDue) = (nil, nil, nil)
    var unserved: [Partition] = []
    for partition in exchange(&held, with: []) {
      if let place = partition.seen.place, case let read = reading.source.partitions[place],
        read.hasUnread
      {
        if session.keepsStops, let log = read.log { partition.stop = (log.id, read.cursor) }
        if outputs[place].batch.byteCount == 0 {
          unserved.append(partition)
          continue
        }
      }
      session.putBack(partition, isNext: false)
    }
    for partition in unserved.reversed() { session.putBack(partition, isNext: true) }
  }
}
