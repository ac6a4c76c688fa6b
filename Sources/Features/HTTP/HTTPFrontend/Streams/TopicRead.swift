import GRPCWire
import HTTP1
import JSON
import LogAPI
import Replication
import LogOperations
import NIOCore

/// One GET of all partitions of a topic: a single response, a long poll, or server-sent events. Like `StreamRead`, it reads on
/// only when the kernel has taken the last event.
final class TopicRead: HTTPFollower {
  /// A response ends at about this size, or after so many steps of its source: a key may match nothing.
  private static let responseBytes: Int = 256 << 10
  private static let maxSteps: Int = 256
  /// After this time without an event, the position is sent. That also keeps proxies from closing the connection.
  private static let longestSilence: TimeAmount = .seconds(15)

  private let query: TopicQuery
  private let source: OrderSource
  private let session: ReadSession<OrderSource>
  private let reply: Reply
  private let exchange: HTTPExchange
  private let refusal: () -> OperationError?
  private let began: NIODeadline = .now()
  private lazy var text: RecordText = RecordText(
    preferring: query.options.encoding, in: MediaType.essence(of: source.topic?.contentType ?? ""))
  /// What is not sent yet.
  private var body: OutputBuffer = OutputBuffer(capacity: 1_024)
  private var count: Int = 0
  private var lost: UInt64 = 0
  private var steps: Int = 0
  /// The position after the last record in `body`.
  private var position: [UInt8] = []
  /// When the last event was sent; nil before the head of the response.
  private var lastEvent: NIODeadline?

  /// - Parameters:
  ///   - source: delivers one record at a time.
  ///   - refusal: returns why the client may no longer read.
  init(
    _ query: TopicQuery, _ source: OrderSource, _ reply: Reply,
    refusal: @escaping () -> OperationError?
  ) {
    (self.query, self.source, self.reply, self.refusal) = (query, source, reply, refusal)
    (session, exchange) = (ReadSession(source), reply.exchange)
  }

  private var isSSE: Bool { query.options.mode == .sse }

  func begin() {
    exchange.onCancel = session.close
    exchange.onWritable = stepSoon
    exchange.isLive = query.options.mode != .catchUp
    guard exchange.isOpen else { return }
    session.stayOpen()
    source.context.loop.blocked(session)
    session.open { [self] event in
      switch event {
      case .ready: stepSoon()
      case .tick(_, let isStalled):
        exchange.runFairly(for: reply.subject) { self.check(isStalled: isStalled) }
      case .failed(let error): fail(error)
      }
    }
  }

  private func stepSoon() {
    if isSSE {
      exchange.queue(self, for: reply.subject)
    } else {
      exchange.runFairly(for: reply.subject, takeTurn)
    }
  }

  func takeTurn() {
    guard exchange.isWritable, session.isReady else { return }
    if let refusal = refusal() { return fail(refusal) }
    var batches: OrderBatches?
    let result: Result<ReadProgress, OperationError> = Result { () throws(OperationError) in
      try session.read { batches = $0 }
    }
    do throws(OperationError) {
      if let batches {
        for batch in batches.all {
          guard isSSE || count < query.options.limit else { return respond(at: position) }
          try add(batch, of: batches)
        }
      }
      let progress: ReadProgress = try result.get()
      guard progress != .pending else { return }
      isSSE ? sendEvents(progress) : respondIfDue(progress)
    } catch {
      // The records before the failure come first. The next request meets it again.
      if count > 0, !isSSE { return respond(at: position) }
      if count > 0 { flush() }
      fail(error)
    }
  }

  private func add(_ batch: OrderBatch, of batches: OrderBatches) throws(OperationError) {
    if batch.gap == .logDeleted, !batch.log.isEmpty {
      throw .positionMismatch("the position is from a deleted log of this name: choose a new start")
    }
    if batch.lost > 0 {
      guard query.request.skipsLoss else { throw .positionTruncated }
      lost += batch.lost
      if isSSE { body.append("event: lost\ndata: {\"records\":\(batch.lost)}\n\n") }
    }
    guard !batch.records.isEmpty else { return }
    position = Array(batches.bytes[batch.position])
    let place: String = PositionText.text(of: position)
    let members: String =
      "\"partition\":\(LogName.split(batches.log(of: batch)).partition),\"position\":\"\(place)\","
    let isArray: Bool = query.view == .records
    body.append(isSSE ? "id: \(place)\ndata: " : !isArray ? "" : count == 0 ? "[" : ",")
    batches.withRecord(of: batch) {
      text.write($0, at: batch.nextOffset - 1, members: members, to: &body)
    }
    body.append(isSSE ? "\n\n" : isArray ? "" : "\n")
    count += 1
  }

  // MARK: One response

  private func respondIfDue(_ progress: ReadProgress) {
    steps += 1
    let isFull: Bool = count >= query.options.limit || body.count >= Self.responseBytes
    let mayWait: Bool =
      query.options.mode == .longPoll
      || source.transactionWait != nil && query.request.start != .end
    switch progress {
    case .more where !isFull && steps < Self.maxSteps: stepSoon()
    case .atEnd where count == 0 && lost == 0 && mayWait:
      exchange.isLive = true
      session.wait()
    default: respond(at: source.token, hasReadAll: progress != .more)
    }
  }

  private func respond(at position: [UInt8], hasReadAll: Bool = false) {
    let isUpToDate: Bool = hasReadAll && source.transactionWait == nil
    var headers: Headers = [
      ("stream-next-offset", PositionText.text(of: position)),
      ("distlog-partitions", "\(source.partitions)"),
    ]
    if isUpToDate { headers.append(("stream-up-to-date", "true")) }
    if isUpToDate, source.isAtClosedEnd { headers.append(("stream-closed", "true")) }
    if let open = source.transactionWait { headers.append(open.header) }
    if lost > 0 { headers.append(("distlog-lost-records", "\(lost)")) }
    session.close()
    guard count > 0 || query.options.mode == .catchUp else {
      return reply.send(HTTPResponse(204, headers: headers))
    }
    if query.view == .records { body.append(count == 0 ? "[]" : "]") }
    let bytes: [UInt8] = body.withUnsafeBytes { Array($0) }
    reply.send(HTTPResponse(200, type: query.view.contentType, headers: headers, bytes))
  }

  // MARK: Events

  private func sendEvents(_ progress: ReadProgress) {
    if lastEvent == nil {
      // The only response after which an EventSource stops without an error.
      if query.isResumed, body.count == 0, source.isAtClosedEnd {
        return respond(at: source.token, hasReadAll: true)
      }
      addPosition()
    }
    if progress == .finished {
      addPosition()
      body.append("event: closed\ndata: {}\n\n")
    }
    flush()
    switch progress {
    case .finished: end()
    case .atEnd: session.wait()
    case .more, .pending: if exchange.isWritable { stepSoon() }
    }
  }

  private func addPosition() { body.append("id: \(PositionText.text(of: source.token))\n\n") }

  private func flush() {
    guard body.count > 0 else { return }
    var events: ByteBuffer = ByteBuffer(string: lastEvent == nil ? "retry: 500\n\n" : "")
    if lastEvent == nil {
      let headers: Headers = [
        ("cache-control", "no-cache, no-store"), ("x-accel-buffering", "no"),
        ("distlog-partitions", "\(source.partitions)"),
      ]
      reply.begin(HTTPResponse(200, type: "text/event-stream", headers: headers))
    }
    body.withUnsafeBytes { _ = events.writeBytes($0) }
    body = OutputBuffer(capacity: 1_024)
    (count, lastEvent) = (0, .now())
    exchange.write(events)
  }

  // MARK: Ending

  private func check(isStalled: Bool) {
    guard exchange.isOpen else { return }
    if let refusal = refusal() { return fail(refusal) }
    if session.isWaiting, isStalled { return fail(.stalled) }
    if let lastEvent {
      guard .now() - lastEvent >= Self.longestSilence, exchange.isWritable else { return }
      addPosition()
      flush()
    } else if session.isWaiting, .now() - began >= .seconds(query.options.timeout) {
      respond(at: source.token, hasReadAll: true)
    }
  }

  private func fail(_ error: OperationError) {
    guard lastEvent != nil else {
      session.close()
      return reply.fail(error)
    }
    let id: String = error.report.kind == .notFound ? "id: \(StreamQuery.deletedID)\n" : ""
    body.append("event: problem\n\(id)data: \(reply.problem(error, error.httpStatusOfStream))\n\n")
    flush()
    end()
  }

  private func end() {
    session.close()
    exchange.end()
  }
}
