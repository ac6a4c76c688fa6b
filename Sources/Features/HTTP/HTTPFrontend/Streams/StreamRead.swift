import ClusterProtocol
import CommitLog
import Glibc
import HTTP1
import JSON
import LogAPI
import LogOperations
import NIOCore
import Protobuf
import ReplicaAccess

/// One GET of a stream: a single response, a long poll, or server-sent events (SSE).
///
/// The next event is read only when the kernel has taken the last one. So a client that does not read occupies the memory of
/// one event, and does not slow down others.
final class StreamRead: HTTPFollower {
  /// Maximum size of the stored records in a response, and in an event. A larger record comes alone.
  private static let responseBytes = 256 << 10
  private static let eventBytes = 32 << 10
  /// After this time, SSE in the protocol's format ends, so that proxies can combine clients (section 10.2).
  private static let longestSSE = TimeAmount.seconds(60)
  /// After this time without an event, a comment keeps proxies from closing the connection.
  private static let longestSilence = TimeAmount.seconds(15)

  private let query: StreamQuery
  private let session: ReadSession<LogSource>
  private let reply: Reply
  private let refusal: () -> OperationError?
  private let began = NIODeadline.now()
  private var format: StreamFormat?
  /// When the last event was sent; nil before the head of the response.
  private var lastEvent: NIODeadline?
  private var cursor: UInt64
  /// What the text before `source.next` leaves incomplete; nil until some text was read.
  private var split: SplitCharacter?
  /// The client's start, while the records before it are read for `split`.
  private var start: UInt64?
  /// The offset of the first record of the last read; `source.next` if it had none.
  private var first: UInt64 = 0
  /// The records of a single response so far, and their number. A search adds to them in several steps.
  private var body: OutputBuffer = OutputBuffer(capacity: 0)
  private var count: Int = 0

  private let exchange: HTTPExchange
  private let source: LogSource
  private let loop: ServiceLoop

  /// - Parameter refusal: returns why the client may no longer read.
  init(
    _ query: StreamQuery, _ session: ReadSession<LogSource>, _ reply: Reply,
    refusal: @escaping () -> OperationError?
  ) {
    self.query = query
    self.session = session
    self.reply = reply
    self.refusal = refusal
    (exchange, source, loop) = (reply.exchange, session.source, session.source.context.loop)
    // A cursor that has not changed would let a cache answer the next request, again and again (section 10.1).
    cursor = query.cursor.flatMap { $0 >= Self.interval ? $0 + .random(in: 1...180) : nil } ?? 0
  }

  /// The number of the current interval of 20 s since 2024-10-09.
  private static var interval: UInt64 { UInt64(clamping: time(nil) - 1_728_432_000) / 20 }

  func begin() {
    exchange.onCancel = session.close
    exchange.onWritable = stepSoon
    exchange.isLive = query.mode != .catchUp
    guard exchange.isOpen else { return }
    session.stayOpen()
    loop.blocked(session)
    session.open { [self] event in
      switch event {
      case .ready: stepSoon()
      case .tick(_, let isStalled):
        exchange.runFairly(for: reply.subject) { self.check(isStalled: isStalled) }
      case .failed(let status): fail(status)
      }
    }
    // The search for a start, too, ends with its client.
    if case .tail = query.start, source.isFiltered, !session.hasBegun { exchange.isLive = true }
  }

  private func stepSoon() {
    if query.mode == .catchUp {
      exchange.runFairly(for: reply.subject, takeTurn)
    } else {
      exchange.queue(self, for: reply.subject)
    }
  }

  func takeTurn() {
    guard exchange.isWritable, session.isReady else { return }
    do throws(OperationError) {
      if let refusal = refusal() { throw refusal }
      let format = format ?? StreamFormat(query, contentType: source.log.contentType)
      self.format = format
      try query.mode == .sse ? sendEvent(format) : respond(format)
    } catch {
      fail(error)
    }
  }

  private var isAtEnd: Bool { source.isAtEnd || source.isCaughtUp && source.log.isStable }

  /// Passes the next records to `each`; none at the log's end.
  /// - Returns: false if they have to come from the disk. The event `ready` then follows.
  private func read(
    maxRecords: Int, maxBytes: Int, _ each: (_ offset: UInt64, RecordView) -> Void
  ) throws(OperationError) -> Bool {
    source.limits = BatchLimits(records: maxRecords, bytes: maxBytes)
    var found: UInt64? = count > 0 ? first : nil
    defer { first = found ?? source.next }
    let progress: ReadProgress = try session.read { batch in
      batch.forEachRecord { offset, record in
        found = found ?? offset
        each(offset, record)
      }
    }
    return progress != .pending
  }

  // MARK: One response

  private func respond(_ format: StreamFormat) throws(OperationError) {
    let onlyAsksForEnd: Bool = query.mode != .longPoll && query.start == .end
    if !onlyAsksForEnd {
      let isRead = try read(
        maxRecords: query.limit - count, maxBytes: Self.responseBytes - body.count
      ) {
        format.write($1, at: $0, of: source, isFirst: count == 0, to: &body)
        count += 1
      }
      guard isRead else { return }
    }
    if !onlyAsksForEnd, searchesOn {
      // The search for a key ends with its client, or else when the time is over.
      exchange.isLive = true
      return .now() - began < .seconds(query.timeout) ? stepSoon() : timeOut()
    }
    if count == 0, let doubt = source.doubt { throw doubt }
    if count == 0, source.transactionWait != nil, !onlyAsksForEnd {
      exchange.isLive = true
      return session.wait()
    }
    if count == 0, query.mode == .longPoll {
      return source.log.isClosed ? finishPoll() : session.wait()
    }
    send(format)
  }

  /// Whether a search has more to find for this response. A long poll responds with its first matches.
  private var searchesOn: Bool {
    guard source.isFiltered, !source.isCaughtUp, !source.isComplete,
      source.transactionWait == nil
    else { return false }
    return count == 0
      || query.mode == .catchUp && count < query.limit && body.count < Self.responseBytes / 2
  }

  /// Responds with the records so far when the time for a wait or a search is over.
  private func timeOut() {
    // Open records do not end the wait, but the client is not up to date before them.
    do throws(OperationError) { try session.refresh() } catch { return fail(error) }
    guard query.mode == .catchUp, let format else { return finishPoll() }
    send(format)
  }

  private func send(_ format: StreamFormat) {
    format.end(count, &body)
    let (headers, tag) = headers(count)
    session.close()
    let known = reply.request.values("if-none-match").flatMap { $0.split(separator: ",") }
    if let tag, known.contains(where: { $0.contains(tag) }) {
      return reply.send(HTTPResponse(304, headers: headers))
    }
    reply.send(
      HTTPResponse(
        200, type: format.contentType, headers: headers, body.withUnsafeBytes { Array($0) }))
  }

  private func finishPoll() {
    session.close()
    reply.send(HTTPResponse(204, headers: headers(0).all.filter { $0.name != "cache-control" }))
  }

  /// The headers of a response with the last `count` records that were read, and its entity tag.
  private func headers(_ count: Int) -> (all: Headers, tag: String?) {
    let isUpToDate = (isAtEnd || source.isComplete) && source.doubt == nil
    var seen: Guard? = source.guard
    if let own = seen?.erasures { seen?.erasures = min(own, query.earlierPages?.erasures ?? own) }
    var headers = StreamOffset.headers(
      source.withHistory(source.resumeOffset),
      after: source.log.isIndexed || !isUpToDate ? seen.map(pages) : nil,
      isClosed: isUpToDate && source.isAtClosedEnd)
    if let seen { headers.append((GuardText.header, GuardText.text(of: seen))) }
    if isUpToDate { headers.append(("stream-up-to-date", "true")) }
    if let open = source.transactionWait { headers.append(open.header) }
    if query.mode == .longPoll {
      headers.append(("stream-cursor", "\(max(cursor, Self.interval))"))
    }
    if case .after = query.start { return (headers, nil) }
    guard query.start != .end, !query.isBackward else { return (headers, nil) }
    let state = (source.log.isClosed ? ":c" : "") + (isUpToDate ? ":u" : "")
    let view = query.view.map { ":\($0.rawValue)" } ?? ""
    // Removed records never return, so between two offsets their number says which are left.
    let left: String = first + UInt64(count) == source.next ? "" : ":n\(count)"
    let tag = "\"\(source.identity):\(first):\(source.next)\(left)\(state)\(view)\""
    // Only records before the stable end stay as they are. A shared cache could not apply the access rules.
    let isFixed =
      if case .issued = query.start {
        count > 0 && source.next < source.log.stableEnd && !source.log.mayHaveGaps
      } else { false }
    headers += [
      ("etag", tag), ("vary", "accept, authorization, origin"),
      (
        "cache-control",
        isFixed ? "private, max-age=60, stale-while-revalidate=300" : "private, no-cache"
      ),
    ]
    return (headers, tag)
  }

  /// A server of 2.0 takes no offset with a count of records.
  private func pages(before seen: Guard) -> StreamOffset.Pages {
    let isCounted: Bool =
      seen.records > 0 && loop.core.runner.logs.featureLevel >= FeatureLevel.version21
    return StreamOffset.Pages(erasures: seen.erasures, records: isCounted ? seen.records - 1 : nil)
  }

  // MARK: Events

  private func sendEvent(_ format: StreamFormat) throws(OperationError) {
    guard let (records, count) = try nextEvents(format) else { return }
    let (isFirst, isFinal) = (lastEvent == nil, source.isAtClosedEnd)
    if isFirst {
      // The only response after which an EventSource stops without an error.
      if query.isResumed, isFinal, count == 0 { return finishPoll() }
      beginEvents(format, isEmpty: isFinal && count == 0)
    }
    var event = records
    if query.view == nil {
      if count > 0 || isFirst || isFinal || source.hasPassedGap || source.isFiltered {
        event.writeString(control(isFinal: isFinal))
      }
    } else if isFirst || isFinal {
      let id = StreamOffset.eventID(before: source.withHistory(first))
      event = ByteBuffer(
        string: isFirst ? "retry: 500\nid: \(id)\n\n" : "")
      event.writeImmutableBuffer(records)
      if isFinal { event.writeString("event: closed\ndata: {\"nextOffset\":\(source.next)}\n\n") }
    }
    if event.readableBytes > 0 { send(event) }
    if isFinal { return end() }
    if source.isCaughtUp {
      session.wait()
    } else if exchange.isWritable {
      stepSoon()
    }
  }

  /// The next records as events, and their number; nil if a later step has them, as when they come from the disk. Followers
  /// at the end of a log share them.
  private func nextEvents(_ format: StreamFormat) throws(OperationError) -> (ByteBuffer, Int)? {
    guard try readUpToStart() else { return nil }
    first = source.next
    let mayShare: Bool = !source.isFiltered && split?.bytes.isEmpty ?? true
    try session.refresh()
    if mayShare,
      let events = loop.sharedRecords.take(for: source, as: format.number, maxRecords: query.limit)
    {
      return (events, Int(source.next - first))
    }
    var body = OutputBuffer(capacity: 1_024)
    var count = 0
    let isRead = try read(maxRecords: query.limit, maxBytes: Self.eventBytes) {
      format.write($1, at: $0, of: source, isFirst: count == 0, to: &body)
      count += 1
    }
    guard isRead else { return nil }
    if format.isPlainText {
      return body.withUnsafeBytes { textEvent($0, count: count, format, mayShare: mayShare) }
    }
    guard count > 0 else { return (ByteBuffer(), 0) }
    if query.view == nil {
      format.end(count, &body)
      var event = OutputBuffer(capacity: body.count + body.count / 2 + 32)
      body.withUnsafeBytes { format.writeEvent($0, to: &event) }
      body = event
    }
    let events = body.withUnsafeBytes { ByteBuffer(bytes: $0) }
    if mayShare {
      loop.sharedRecords.add(events, count: count, from: first, of: source, as: format.number)
    }
    return (events, count)
  }

  /// As `nextEvents`, for the text of the last `count` records that were read.
  private func textEvent(
    _ text: UnsafeRawBufferPointer, count: Int, _ format: StreamFormat, mayShare: Bool
  ) -> (ByteBuffer, Int)? {
    let beginsInside = text.first.map(SplitCharacter.isContinuation) ?? false
    if split == nil, !text.isEmpty {
      split = SplitCharacter()
      if beginsInside {
        start = first
        source.seek(
          to: max(
            source.log.offsets.lowerBound, first - min(first, UInt64(SplitCharacter.maxBytes))))
        stepSoon()
        return nil
      }
    }
    let isLast = source.isAtClosedEnd
    let whole = split?.complete(with: text, isLast: isLast) ?? []
    guard !whole.isEmpty || count > 0 && text.isEmpty else { return (ByteBuffer(), count) }
    var event = OutputBuffer(capacity: whole.count + whole.count / 2 + 32)
    whole.withUnsafeBytes { format.writeEvent($0, to: &event) }
    let events = event.withUnsafeBytes { ByteBuffer(bytes: $0) }
    if mayShare, !beginsInside, whole.count == text.count {
      loop.sharedRecords.add(events, count: count, from: first, of: source, as: format.number)
    }
    return (events, count)
  }

  /// Returns false if the records before `start` have to come from the disk.
  private func readUpToStart() throws(OperationError) -> Bool {
    while let start, case let before = source.next, before < start {
      let isRead = try read(maxRecords: 1, maxBytes: Self.eventBytes) { offset, record in
        guard offset < start else { return }
        let end = record.value.suffix(SplitCharacter.maxBytes)
        _ = split?.complete(with: UnsafeRawBufferPointer(rebasing: end))
      }
      guard isRead else { return false }
      guard source.next > before else { throw .stalled }
    }
    // A gap before the start leads the read past it.
    if let start, source.next > start { source.seek(to: start) }
    start = nil
    return true
  }

  private func beginEvents(_ format: StreamFormat, isEmpty: Bool) {
    // The last header keeps nginx from buffering the events.
    var headers: Headers = [("cache-control", "no-cache, no-store"), ("x-accel-buffering", "no")]
    if format.usesBase64 { headers.append(("stream-sse-data-encoding", "base64")) }
    if isEmpty {
      headers +=
        StreamOffset.headers(source.withHistory(source.next), isClosed: true) + [
          ("stream-up-to-date", "true")
        ]
    }
    reply.begin(HTTPResponse(200, type: "text/event-stream", headers: headers))
  }

  private func control(isFinal: Bool) -> String {
    cursor = max(cursor, Self.interval)
    return
      "event: control\ndata: {\"streamNextOffset\":\"\(StreamOffset.text(source.withHistory(source.next)))\","
      + (isFinal ? "\"streamClosed\":true" : "\"streamCursor\":\"\(cursor)\"")
      + (isAtEnd ? ",\"upToDate\":true}\n\n" : "}\n\n")
  }

  private func send(_ event: ByteBuffer) {
    lastEvent = .now()
    exchange.write(event)
  }

  private func send(_ text: String) {
    if exchange.isWritable { send(ByteBuffer(string: text)) }
  }

  // MARK: Ending

  private func check(isStalled: Bool) {
    guard exchange.isOpen else { return }
    if let refusal = refusal() { return fail(refusal) }
    let now = NIODeadline.now()
    // The client, or its load balancer, may find a server that gets new records.
    if session.isWaiting, isStalled { return fail(.stalled) }
    guard let lastEvent else {
      if session.isWaiting, now - began >= .seconds(query.timeout) { timeOut() }
      return
    }
    let isOver: Bool = query.view == nil && now - began >= Self.longestSSE
    if session.isWaiting || session.awaitsBucket, isOver || now - lastEvent >= Self.longestSilence {
      keepAlive()
    }
    if isOver, exchange.isOpen { end() }
  }

  /// A follower that has slept through the records of others learns its position. Otherwise it could lose that to retention.
  private func keepAlive() {
    let before: UInt64 = source.next
    if source.isFiltered, session.isWaiting {
      do throws(OperationError) { try session.refresh() } catch { return fail(error) }
    }
    guard source.next > before else { return send(":\n\n") }
    guard query.view != nil else { return send(control(isFinal: false)) }
    send("id: \(StreamOffset.eventID(before: source.withHistory(source.next)))\n\n")
  }

  private func fail(_ status: OperationError) {
    guard lastEvent != nil else {
      session.close()
      return reply.fail(status)
    }
    // The protocol has no event for errors: its clients connect again, and get the status then.
    if query.view != nil {
      // An EventSource must not go on at this offset in a new log of the same name.
      let id = status.report.kind == .notFound ? "id: \(StreamQuery.deletedID)\n" : ""
      send("event: problem\n\(id)data: \(reply.problem(status, status.httpStatusOfStream))\n\n")
    }
    end()
  }

  private func end() {
    session.close()
    exchange.end()
  }
}

extension LogSource.Batch {
  fileprivate func forEachRecord(_ body: (_ offset: UInt64, RecordView) -> Void) {
    guard case .filtered(let matches) = records else { return forEachStored(body) }
    for match in matches { match.withView { body(match.offset, $0) } }
  }
}

extension LogAPI.Record {
  func withView<Value>(_ body: (RecordView) -> Value) -> Value {
    serialized().withUnsafeBytes { (bytes: UnsafeRawBufferPointer) -> Value in
      guard let view = RecordView(stored: bytes) else {
        preconditionFailure("the record at offset \(offset) does not decode again")
      }
      return body(view)
    }
  }
}

extension TransactionWait {
  var header: (String, String) { ("distlog-open-transaction", transaction) }
}
