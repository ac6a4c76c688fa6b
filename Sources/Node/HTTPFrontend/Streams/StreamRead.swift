import GRPCWire
import Glibc
import HTTP1
import JSON
import LogAPI
import LogService
import NIOCore

/// One GET of a stream: a single response, a long poll, or server-sent events (SSE).
///
/// The next event is read only when the kernel has taken the last one. So a client that does not read occupies the memory of
/// one event, and does not slow down others.
final class StreamRead {
  /// Maximum size of the stored records in a response, and in an event. A larger record comes alone.
  private static let responseBytes = 256 << 10
  private static let eventBytes = 32 << 10
  /// After this time, SSE in the protocol's format ends, so that proxies can combine clients (section 10.2).
  private static let longestSSE = TimeAmount.seconds(60)
  /// After this time without an event, a comment keeps proxies from closing the connection.
  private static let longestSilence = TimeAmount.seconds(15)

  private let query: StreamQuery
  private let log: LogFollower
  private let reply: Reply
  private let refusal: () -> Status?
  private let began = NIODeadline.now()
  private var format: StreamFormat?
  /// When the last event was sent; nil before the head of the response.
  private var lastEvent: NIODeadline?
  /// Whether the client has all records, and waits for the next one.
  private var isWaiting = false
  private var cursor: UInt64
  /// What the text before `log.next` leaves incomplete; nil until some text was read.
  private var split: SplitCharacter?
  /// The client's start, while the records before it are read for `split`.
  private var start: UInt64?

  private var exchange: HTTPExchange { reply.exchange }

  /// - Parameter refusal: returns why the client may no longer read.
  init(_ query: StreamQuery, _ log: LogFollower, _ reply: Reply, refusal: @escaping () -> Status?) {
    self.query = query
    self.log = log
    self.reply = reply
    self.refusal = refusal
    // A cursor that has not changed would let a cache answer the next request, again and again (section 10.1).
    cursor = query.cursor.flatMap { $0 >= Self.interval ? $0 + .random(in: 1...180) : nil } ?? 0
  }

  /// The number of the current interval of 20 s since 2024-10-09.
  private static var interval: UInt64 { UInt64(clamping: time(nil) - 1_728_432_000) / 20 }

  func begin() {
    exchange.onCancel = log.close
    exchange.onWritable = stepSoon
    exchange.isLive = query.mode != .catchUp
    guard exchange.isOpen else { return }
    log.open(at: query.start, acceptsDoubt: query.mode == .catchUp) { [self] event in
      switch event {
      case .ready:
        isWaiting = false
        stepSoon()
      case .tick(let isStalled):
        exchange.runFairly(for: reply.subject) { self.check(isStalled: isStalled) }
      case .failed(let status): fail(status)
      }
    }
  }

  private func stepSoon() {
    exchange.runFairly(for: reply.subject) { [self] in
      guard exchange.isWritable, !isWaiting else { return }
      do throws(Status) {
        if let refusal = refusal() { throw refusal }
        let format = format ?? StreamFormat(query, contentType: log.settings.contentType)
        self.format = format
        try query.mode == .sse ? sendEvent(format) : respond(format)
      } catch {
        fail(error)
      }
    }
  }

  private var isAtEnd: Bool { log.next >= log.offsets.upperBound }

  private func wait() {
    isWaiting = true
    log.wait()
  }

  // MARK: One response

  private func respond(_ format: StreamFormat) throws(Status) {
    var body = OutputBuffer(capacity: 1_024)
    var count = 0
    if query.mode == .longPoll || query.start != .end {
      let isRead = try log.read(maxRecords: query.limit, maxBytes: Self.responseBytes) {
        format.write($1, at: $0, of: log, isFirst: count == 0, to: &body)
        count += 1
      }
      guard isRead else { return }
    }
    if count == 0, query.mode == .longPoll { return log.isClosed ? finishPoll() : wait() }
    if count == 0, let doubt = log.doubt { throw doubt }
    format.end(count, &body)
    let (headers, tag) = headers(count)
    log.close()
    let known = reply.request.values("if-none-match").flatMap { $0.split(separator: ",") }
    if let tag, known.contains(where: { $0.contains(tag) }) {
      return reply.send(HTTPResponse(304, headers: headers))
    }
    reply.send(
      HTTPResponse(
        200, type: format.contentType, headers: headers, body.withUnsafeBytes { Array($0) }))
  }

  private func finishPoll() {
    log.close()
    reply.send(HTTPResponse(204, headers: headers(0).all.filter { $0.name != "cache-control" }))
  }

  /// The headers of a response with the last `count` records that were read, and its entity tag.
  private func headers(_ count: Int) -> (all: Headers, tag: String?) {
    let isUpToDate = isAtEnd && log.doubt == nil
    var headers = StreamOffset.headers(
      log.withHistory(log.next), isClosed: isUpToDate && log.isClosed)
    if isUpToDate { headers.append(("stream-up-to-date", "true")) }
    if query.mode == .longPoll {
      headers.append(("stream-cursor", "\(max(cursor, Self.interval))"))
    }
    guard query.start != .end else { return (headers, nil) }
    let state = (log.isClosed ? ":c" : "") + (isUpToDate ? ":u" : "")
    let view = query.view.map { ":\($0.rawValue)" } ?? ""
    let tag = "\"\(log.identity):\(log.next - UInt64(count)):\(log.next)\(state)\(view)\""
    // Only records before the end stay as they are. A shared cache could not apply the access rules.
    let isFixed = if case .offset = query.start { !isAtEnd } else { false }
    headers += [
      ("etag", tag), ("vary", "accept, authorization, origin"),
      (
        "cache-control",
        isFixed ? "private, max-age=60, stale-while-revalidate=300" : "private, no-cache"
      ),
    ]
    return (headers, tag)
  }

  // MARK: Events

  private func sendEvent(_ format: StreamFormat) throws(Status) {
    guard let (records, count) = try nextEvents(format) else { return }
    let (isFirst, isFinal) = (lastEvent == nil, isAtEnd && log.isClosed)
    if isFirst {
      // The only response after which an EventSource stops without an error.
      if query.isResumed, isFinal, count == 0 { return finishPoll() }
      beginEvents(format, isEmpty: isFinal && count == 0)
    }
    var event = records
    if query.view == nil {
      if count > 0 || isFirst || isFinal { event.writeString(control(isFinal: isFinal)) }
    } else if isFirst || isFinal {
      let id = StreamOffset.eventID(before: log.withHistory(log.next - UInt64(count)))
      event = ByteBuffer(
        string: isFirst ? "retry: 500\nid: \(id)\n\n" : "")
      event.writeImmutableBuffer(records)
      if isFinal { event.writeString("event: closed\ndata: {\"nextOffset\":\(log.next)}\n\n") }
    }
    if event.readableBytes > 0 { send(event) }
    if isFinal { return end() }
    if isAtEnd { wait() } else if exchange.isWritable { stepSoon() }
  }

  /// The next records as events, and their number; nil if a later step has them, as when they come from the disk. Followers
  /// at the end of a log share them.
  private func nextEvents(_ format: StreamFormat) throws(Status) -> (ByteBuffer, Int)? {
    guard try readUpToStart() else { return nil }
    let first = log.next
    let wasWhole = split?.bytes.isEmpty ?? true
    if wasWhole, let events = try log.takeShared(as: format.number, maxRecords: query.limit) {
      return (events, Int(log.next - first))
    }
    var body = OutputBuffer(capacity: 1_024)
    var count = 0
    let isRead = try log.read(maxRecords: query.limit, maxBytes: Self.eventBytes) {
      format.write($1, at: $0, of: log, isFirst: count == 0, to: &body)
      count += 1
    }
    guard isRead else { return nil }
    if format.isPlainText {
      return body.withUnsafeBytes { textEvent($0, count: count, format, mayShare: wasWhole) }
    }
    guard count > 0 else { return (ByteBuffer(), 0) }
    if query.view == nil {
      format.end(count, &body)
      var event = OutputBuffer(capacity: body.count + body.count / 2 + 32)
      body.withUnsafeBytes { format.writeEvent($0, to: &event) }
      body = event
    }
    let events = body.withUnsafeBytes { ByteBuffer(bytes: $0) }
    log.share(events, count: count, as: format.number)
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
        start = log.next - UInt64(count)
        log.rewind(by: count + SplitCharacter.maxBytes)
        stepSoon()
        return nil
      }
    }
    let isLast = isAtEnd && log.isClosed
    let whole = split?.complete(with: text, isLast: isLast) ?? []
    guard !whole.isEmpty || count > 0 && text.isEmpty else { return (ByteBuffer(), count) }
    var event = OutputBuffer(capacity: whole.count + whole.count / 2 + 32)
    whole.withUnsafeBytes { format.writeEvent($0, to: &event) }
    let events = event.withUnsafeBytes { ByteBuffer(bytes: $0) }
    if mayShare, !beginsInside, whole.count == text.count {
      log.share(events, count: count, as: format.number)
    }
    return (events, count)
  }

  /// Returns false if the records before `start` have to come from the disk.
  private func readUpToStart() throws(Status) -> Bool {
    while let start, case let before = log.next, before < start {
      let isRead = try log.read(maxRecords: 1, maxBytes: Self.eventBytes) { _, record in
        let end = record.value.suffix(SplitCharacter.maxBytes)
        _ = split?.complete(with: UnsafeRawBufferPointer(rebasing: end))
      }
      guard isRead else { return false }
      guard log.next > before else { throw .stalled }
    }
    start = nil
    return true
  }

  private func beginEvents(_ format: StreamFormat, isEmpty: Bool) {
    // The last header keeps nginx from buffering the events.
    var headers: Headers = [("cache-control", "no-cache, no-store"), ("x-accel-buffering", "no")]
    if format.usesBase64 { headers.append(("stream-sse-data-encoding", "base64")) }
    if isEmpty {
      headers +=
        StreamOffset.headers(log.withHistory(log.next), isClosed: true) + [
          ("stream-up-to-date", "true")
        ]
    }
    reply.begin(HTTPResponse(200, type: "text/event-stream", headers: headers))
  }

  private func control(isFinal: Bool) -> String {
    cursor = max(cursor, Self.interval)
    return
      "event: control\ndata: {\"streamNextOffset\":\"\(StreamOffset.text(log.withHistory(log.next)))\","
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
    if isWaiting, isStalled { return fail(.stalled) }
    guard let lastEvent else {
      if isWaiting, now - began >= .seconds(query.timeout) { finishPoll() }
      return
    }
    if query.view == nil, now - began >= Self.longestSSE { return end() }
    if isWaiting, now - lastEvent >= Self.longestSilence { send(":\n\n") }
  }

  private func fail(_ status: Status) {
    guard lastEvent != nil else {
      log.close()
      return reply.fail(status)
    }
    // The protocol has no event for errors: its clients connect again, and get the status then.
    if query.view != nil {
      // An EventSource must not go on at this offset in a new log of the same name.
      let id = status.code == .notFound ? "id: \(StreamQuery.deletedID)\n" : ""
      send("event: problem\n\(id)data: \(reply.problem(status, status.httpStatusOfStream))\n\n")
    }
    end()
  }

  private func end() {
    log.close()
    exchange.end()
  }
}

extension Status {
  fileprivate static let stalled = Status(
    .unavailable,
    "this server gets no new records: it knows no leader, or its disk is full or hangs",
    reason: "STALLED", retryAfter: .seconds(1))
}
