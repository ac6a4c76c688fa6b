import ClusterProtocol
import AccessGate
import GRPCWire
import HTTP1
import JSON
import LogAPI
import Replication
import LogOperations
import NIOCore

/// The Durable Streams protocol on /v1/stream/<log> (docs/http.md).
extension HTTPFrontend {
  /// A stream's content is a client's. If a browser shows it, it must not run with the rights of this origin.
  private static let containment: Headers = [
    ("content-security-policy", "sandbox; default-src 'none'; frame-ancestors 'none'"),
    ("cross-origin-resource-policy", "same-origin"),
  ]

  /// Refuses a request before its body is read, if the body could not change that.
  func admitToStream(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    let name = try reply.request.streamName()
    if ["GET", "HEAD", "DELETE"].contains(reply.request.method) { throw .noBody }
    // This refuses the method.
    guard ["PUT", "POST"].contains(reply.request.method) else {
      return try serveStream(reply, caller)
    }
    // Only a chunked body can still turn out to be empty.
    let actions = try reply.request.streamWrite(to: name).actions(hasRecords: true)
    if let refusal = gate.denial(of: actions, on: name, to: caller) { throw refusal }
  }

  func serveStream(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    reply.headers += Self.containment
    let name = try reply.request.streamName()
    switch reply.request.method {
    case "GET": try read(name, reply, caller)
    case "HEAD": try describe(name, reply, caller)
    case "PUT", "POST": try write(try reply.request.streamWrite(to: name), reply, caller)
    case "DELETE": try delete(name, reply, caller)
    default:
      reply.headers.append(("allow", "GET, HEAD, POST, PUT, DELETE"))
      throw OperationError(
        reason: .wrongMethod, "a stream does not support \(reply.request.method)")
    }
  }

  /// Returns the service if the caller may perform these actions, and the server has opened its log.
  private func service(
    _ reply: Reply, _ caller: Caller, for actions: [String], on log: String
  ) throws(OperationError) -> LogService {
    if let refusal = gate.denial(of: actions, on: log, to: caller) { throw refusal }
    let service = try slot.current.get()
    reply.beginSpan(service)
    if reply.request.method != "PUT", reply.request.parameter("partitions") == nil {
      reply.reportPartitions(of: reply.request.streamPath ?? "", service.core)
    }
    return service
  }

  // MARK: Reading

  private func read(_ name: String, _ reply: Reply, _ caller: Caller) throws(OperationError) {
    if try reply.request.isForWholeTopic() { return try readTopic(name, reply, caller) }
    let query = try StreamQuery(reply.request)
    let request: ReadRequest = query.request(for: reply.request.streamPath ?? name)
    let session = try session(request, service(reply, caller, for: ["consume"], on: name), reply)
    StreamRead(query, session, reply, refusal: gate.laterDenial(ofReading: name, to: caller))
      .begin()
  }

  private func readTopic(_ name: String, _ reply: Reply, _ caller: Caller) throws(OperationError) {
    let query = try TopicQuery(reply.request)
    let loop = try service(reply, caller, for: ["consume"], on: name).loop(on: reply.eventLoop)
    guard !loop.isDraining else { throw .stopping }
    var context = ReadContext(loop, subject: reply.subject, address: reply.exchange.client.address)
    context.mayReadCursors = { [gate] in gate.permits(caller.subject, .getCursor, on: $0) }
    // Each record has a position of its own.
    let source = try OrderSource(query.request, BatchLimits(records: 1, bytes: 1), context)
    TopicRead(query, source, reply, refusal: gate.laterDenial(ofReading: name, to: caller)).begin()
  }

  /// Every read of a stream asks the leader: even a closed log that this server knows may have been replaced by another.
  private func session(
    _ request: ReadRequest, _ service: LogService, _ reply: Reply
  ) throws(OperationError) -> ReadSession<LogSource> {
    let loop = service.loop(on: reply.eventLoop)
    guard !loop.isDraining else { throw .stopping }
    var request = request
    request.enforcesExpiry = true
    let context = ReadContext(loop, subject: reply.subject, address: reply.exchange.client.address)
    return ReadSession(LogSource(request, BatchLimits(records: 1, bytes: 1), context))
  }

  /// Section 5.5. A reader learns no more from it than from reading.
  private func describe(_ name: String, _ reply: Reply, _ caller: Caller) throws(OperationError) {
    let action = gate.permits(caller.subject, action: "consume", on: name) ? "consume" : "describe"
    look(at: name, try service(reply, caller, for: [action], on: name), reply)
  }

  /// Passes on the newest state of a log. Responds with the error if there is no such log, or `start` is not one of its places.
  func look(
    at name: String, from start: ReadRequest.Start, _ service: LogService, _ reply: Reply,
    then done: @escaping (LogSource) -> Void
  ) {
    var request = ReadRequest(name, from: start)
    request.onLoss = .skipToEarliest
    (request.consistency, request.extent) = (.linearizable, .nothing)
    let read: ReadSession<LogSource>
    do throws(OperationError) { read = try session(request, service, reply) } catch {
      return reply.fail(error)
    }
    read.open { event in
      read.close()
      if case .failed(let error) = event { return reply.fail(error) }
      done(read.source)
    }
  }

  /// Responds with the state of a log.
  private func look(at name: String, _ service: LogService, _ reply: Reply) {
    look(at: name, from: .end, service, reply) { source in
      let log = source.log
      var headers = StreamOffset.headers(
        source.withHistory(log.offsets.upperBound), isClosed: log.isClosed)
      headers.append(
        ("distlog-start-offset", StreamOffset.text(source.withHistory(log.offsets.lowerBound))))
      if log.partitions > 0 { headers.append(("distlog-partitions", "\(log.partitions)")) }
      if service.core.config(of: log).compact == .on { headers.append(("distlog-compact", "true")) }
      if log.isIndexed { headers.append(("distlog-index", "true")) }
      if log.expiry.idleMs > 0 { headers.append(("stream-ttl", "\(log.expiry.idleMs / 1_000)")) }
      if log.expiry.time > 0 {
        let time = CalendarTime.format(log.expiry.time)
        headers.append(("stream-expires-at", time.replacing(".000000000", with: "")))
      }
      reply.send(HTTPResponse(200, type: log.contentType, headers: headers))
    }
  }

  // MARK: Writing

  /// Sections 5.1 to 5.3.
  private func write(_ request: StreamRequest, _ reply: Reply, _ caller: Caller)
    throws(OperationError)
  {
    let size = reply.request.body.readableBytes
    let isEvent: Bool = request.eventHeaders != nil
    let actions = request.actions(hasRecords: size > 0 || isEvent)
    let service = try service(
      reply, caller, for: actions.isEmpty ? ["produce"] : actions, on: request.log)
    if request.creates == nil {
      guard size > 0 || isEvent || request.closes else {
        throw .badRequest("the body is empty: send a record, or Stream-Closed: true")
      }
      guard size == 0 || !request.contentType.isEmpty else {
        throw .badRequest("the request needs the stream's content type as Content-Type")
      }
    }
    if let time = request.creates?.expiresUnixNano, time > 0, time <= service.core.clock() {
      throw .badRequest(
        "Stream-Expires-At is in the past: it is \(CalendarTime.format(service.core.clock())) now")
    }
    let type = MediaType.essence(of: request.contentType)
    if let config = request.creates,
      config.partitions > 0 || config.setsCompaction || config.index != .unspecified
    {
      guard size == 0, !request.closes else {
        let other: String = config.setsCompaction ? "settings of compaction" : "Distlog-Index"
        let what: String = config.partitions > 0 ? "Distlog-Partitions" : other
        throw .badRequest("a PUT with \(what) can have neither a body nor Stream-Closed")
      }
      return create(request.log, config, service, reply, caller)
    }
    try request.checkPermanentLog()
    if request.creates != nil, LogName.isPermanent(request.log) {
      return look(at: request.log, service, reply)
    }
    guard type == "application/json", size > 0 else {
      guard !isEvent else { return write(request, [0..<size], service, reply) }
      let values = try reply.request.body.withUnsafeReadableBytes { bytes in
        StreamBody.records(
          in: bytes, ofAtMost: service.limits.recordBytes, isText: type.hasPrefix("text/"))
      }.get()
      guard values.count > 1 else { return write(request, values, service, reply) }
      return write(request, parts: values, service, reply, caller, needing: actions)
    }
    reply.examineBody { [self] (values: Result<[Range<Int>], OperationError>) in
      do throws(OperationError) {
        // The rules may have changed while the body was parsed.
        let values = try values.unless(gate.denial(of: actions, on: request.log, to: caller)).get()
        guard !values.isEmpty || request.creates != nil else {
          throw .badRequest("the array is empty: send at least one element")
        }
        write(request, values, service, reply)
      } catch {
        reply.fail(error)
      }
    } _: { bytes, start throws(OperationError) in
      let elements: [Range<Int>] = try StreamBody.records(inJSON: bytes, at: start)
      return isEvent ? [start..<start + bytes.count] : elements
    }
  }

  /// Writes a body that is too large for one record, unless the log is a queue: each part would be a job.
  private func write(
    _ request: StreamRequest, parts: [Range<Int>], _ service: LogService, _ reply: Reply,
    _ caller: Caller, needing actions: [String]
  ) {
    let size: Int = reply.request.body.readableBytes
    reply.run { [name = request.log] () throws(OperationError) in
      try await service.core.catchUp(unlessItKnows: [name])
      guard service.core.isQueue(name) else { return }
      throw .recordTooLarge(size: size, limit: service.limits.recordBytes)
    } then: { [self] in
      // The rules may have changed meanwhile.
      if let denial = gate.denial(of: actions, on: request.log, to: caller) {
        return reply.fail(denial)
      }
      write(request, parts, service, reply)
    }
  }

  private func write(
    _ request: StreamRequest, _ values: [Range<Int>], _ service: LogService, _ reply: Reply
  ) {
    reply.failLater(.outcomeUnknown(after: Self.longestWait), after: Self.longestWait)
    service.loop(on: reply.eventLoop).appender.write(
      request, values, of: reply.request.body, by: reply.subject, span: reply.span?.span
    ) { result in
      let failure: OperationError? = if case .failure(let error) = result { error } else { nil }
      service.core.changeReports.note(
        request.changes, by: reply.subject, at: reply.exchange.client.address, failure: failure)
      switch result {
      case .success(let next):
        service.withHistory(next, of: request.log, on: reply.eventLoop) { place in
          reply.send(Self.response(to: request, !values.isEmpty, next: place, reply))
        }
      case .failure(let status):
        Self.respond(to: request, !values.isEmpty, refusal: status, service, reply)
      }
    }
  }

  private static func response(
    to request: StreamRequest, _ hasRecords: Bool, next: HistoryOffset, _ reply: Reply
  )
    -> HTTPResponse
  {
    var headers = StreamOffset.headers(next, isClosed: request.closes)
    if let config = request.creates {
      headers.append(("location", reply.exchange.baseURL + "/v1/stream/" + request.log))
      return HTTPResponse(201, type: config.contentType, headers: headers)
    }
    guard let producer = request.producer else { return HTTPResponse(204, headers: headers) }
    headers += [("producer-epoch", "\(producer.epoch)"), ("producer-seq", "\(producer.sequence)")]
    return HTTPResponse(hasRecords ? 200 : 204, headers: headers)
  }

  /// Responds to a write that has had no effect. That is a success if an earlier request has had it.
  private static func respond(
    to request: StreamRequest, _ hasRecords: Bool, refusal: OperationError, _ service: LogService,
    _ reply: Reply
  ) {
    guard case .write(.log(.stream(let why)), _) = refusal else { return reply.fail(refusal) }
    service.withHistory(why.end, of: request.log, on: reply.eventLoop) { place in
      Self.respond(to: request, hasRecords, refusal: refusal, why, next: place, reply)
    }
  }

  private static func respond(
    to request: StreamRequest, _ hasRecords: Bool, refusal: OperationError, _ why: StreamRefusal,
    next: HistoryOffset, _ reply: Reply
  ) {
    let headers = StreamOffset.headers(next, isClosed: why.isClosed)
    switch why.kind {
    case .exists:
      let type = why.contentType.isEmpty ? MediaType.bytes : why.contentType
      return reply.send(HTTPResponse(200, type: type, headers: headers))
    case .closed where !hasRecords: return reply.send(HTTPResponse(204, headers: headers))
    default: respond(to: request.producer, refusal: refusal, why, headers, reply)
    }
  }

  /// Tells a producer where it stands. A repeated request is a success.
  static func respond(
    to producer: (id: String, epoch: UInt64, sequence: UInt64)?, refusal: OperationError,
    _ why: StreamRefusal, _ headers: Headers, _ reply: Reply
  ) {
    var headers: Headers = headers
    switch (why.kind, producer) {
    case (.repeated, let producer?):
      headers += [("producer-epoch", "\(producer.epoch)"), ("producer-seq", "\(why.number)")]
      return reply.send(HTTPResponse(204, headers: headers))
    case (.fenced, _): headers.append(("producer-epoch", "\(why.number)"))
    case (.gap, let producer?):
      headers += [
        ("producer-expected-seq", "\(why.number)"),
        ("producer-received-seq", "\(producer.sequence)"),
      ]
    default: break
    }
    reply.fail(refusal, headers: headers)
  }

  /// Like any PUT, succeeds if the log exists as the request would create it. An update may have changed all but its kind.
  private func create(
    _ name: String, _ config: LogConfig, _ service: LogService, _ reply: Reply, _ caller: Caller
  ) {
    let requester: Requester = gate.requester(caller, at: reply.exchange.client.address)
    reply.run { () throws(OperationError) -> Bool in
      var request = CreateLogRequest()
      (request.name, request.config) = (name, config)
      do throws(OperationError) {
        try await service.core.dispatcher.run(.createLog, request, by: requester)
        return true
      } catch {
        guard error.reason == .logExists else { throw error }
        return false
      }
    } then: { [self] isNew in
      look(at: name, from: .end, service, reply) { source in
        let log = source.log
        let has: LogConfig = service.core.config(of: log)
        let hasSettings: Bool =
          LogSetting.all.allSatisfy { [0, has[$0]].contains(config[$0]) }
          && log.partitions == config.partitions && config.expireIdleMs == has.expireIdleMs
          && config.expiresUnixNano == has.expiresUnixNano
        let hasKind: Bool = LogSetting.ofKind.allSatisfy { [0, has[$0]].contains(config[$0]) }
        let isSame: Bool =
          (log.settings.wasSet ? hasKind : hasSettings) && !log.isClosed
          && MediaType.essence(of: log.contentType) == MediaType.essence(of: config.contentType)
        guard isNew || isSame else {
          return reply.fail(
            OperationError(
              reason: .logDiffers, "the log exists with other settings or partitions"))
        }
        var headers = StreamOffset.headers(
          source.withHistory(isNew ? 0 : log.offsets.upperBound), isClosed: false)
        if isNew { headers.append(("location", reply.exchange.baseURL + "/v1/stream/" + name)) }
        reply.send(HTTPResponse(isNew ? 201 : 200, type: log.contentType, headers: headers))
      }
    }
  }

  /// Section 5.4.
  private func delete(_ name: String, _ reply: Reply, _ caller: Caller) throws(OperationError) {
    let service = try service(reply, caller, for: ["delete"], on: name)
    guard !LogName.isPermanent(name) else {
      throw .notImplemented("the log \"default\" cannot be deleted: truncate it")
    }
    let requester: Requester = gate.requester(caller, at: reply.exchange.client.address)
    reply.run { () async throws(OperationError) -> Void in
      var request = DeleteLogRequest()
      request.name = name
      try await service.core.dispatcher.run(.deleteLog, request, by: requester)
    } then: { _ in
      reply.send(HTTPResponse(204))
    }
  }
}
