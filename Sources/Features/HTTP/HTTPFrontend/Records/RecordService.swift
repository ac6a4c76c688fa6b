import AccessGate
import ClusterProtocol
import GRPCWire
import HTTP1
import JSON
import LogAPI
import Replication
import LogOperations
import Protobuf
import NIOCore

/// Appends on /v1/records, look-ups on /v1/keys, and cursors on /v1/cursors (docs/http.md).
extension HTTPFrontend {
  /// Refuses a request before its body is read, if the body could not change that.
  func admit(to route: LogRoute, _ reply: Reply, _ caller: Caller) throws(OperationError) {
    let method = try authorize(route, reply, caller)
    guard reply.request.method == "POST" || method == .commitCursor else { throw .noBody }
  }

  func serve(_ route: LogRoute, _ reply: Reply, _ caller: Caller) throws(OperationError) {
    let method = try authorize(route, reply, caller)
    let service = try slot.current.get()
    let core = service.core
    reply.beginSpan(service)
    let isWhole = try reply.request.isForWholeTopic()
    if let log = route.log, !isWhole, method != .getLatest,
      reply.request.parameter("partitioner") == nil
    {
      reply.reportPartitions(of: log, core)
    }
    switch (route, method) {
    case (.records(let log), _): try append(to: log, service, reply, caller)
    case (.work(let source, let name), _): work(for: source, name, service, reply, caller)
    case (.keys(let log), _): try latest(in: log, service, reply, caller)
    case (.cursors(let log), _): try listCursors(of: log, core, reply, caller)
    case (.cursor(let log, let name), .commitCursor):
      commit(name, of: log, isWhole: isWhole, service, reply, caller)
    case (.cursor(let log, let name), .deleteCursor):
      var request = DeleteCursorRequest(log: log, name: name)
      request.wholeTopic = isWhole
      change(method, request, core, reply, caller) { (_: DeleteCursorResponse) in
        reply.send(HTTPResponse(204))
      }
    case (.cursor(let log, let name), _):
      reply.json { [gate] () throws(OperationError) in
        var request = GetCursorRequest(log: log, name: name)
        request.wholeTopic = isWhole
        let cursor = try await core.cursors.get(request)
        try gate.check(method, on: log, caller)
        return JSONObject(cursor: cursor).text
      }
    }
  }

  /// Returns the operation that a request asks for, if its caller may use it.
  private func authorize(_ route: LogRoute, _ reply: Reply, _ caller: Caller) throws(OperationError)
    -> LogMethod
  {
    let request = reply.request
    guard let method = route.methods.first(where: { $0.key == request.method })?.value else {
      let allowed = route.methods.map(\.key).joined(separator: ", ")
      reply.headers.append(("allow", allowed))
      throw OperationError(
        reason: .wrongMethod, "\(route.pattern) supports only \(allowed)")
    }
    if let log = route.log, TopicPartition(log) == nil { throw .noSuchLog(log) }
    if case .work(let source, let name) = route {
      let isGroup: Bool = source == .group
      guard isGroup ? ShortName.isValid(name) : LogName.isValid(name) else {
        throw .badRequest("a \(source) name has \(isGroup ? ShortName.rule : LogName.rule)")
      }
      if let denial = gate.denial(to: caller)
        ?? gate.denial(of: method.actions, on: name, to: caller)
      {
        throw denial
      }
    } else {
      try gate.check(method, on: route.log, caller)
    }
    return method
  }

  private func append(to log: String, _ service: LogService, _ reply: Reply, _ caller: Caller)
    throws(OperationError)
  {
    let expected = try reply.request.number("expectedOffset", 0...UInt64.max)
    let partitioner = try reply.request.choice("partitioner", "murmur2 or crc32") {
      KeyPartitioner(name: $0)
    }
    guard partitioner == nil || expected == nil else {
      throw .badRequest("use partitioner or expectedOffset: each partition has its own offsets")
    }
    let guards: [Guard] = try GuardText.guards(of: reply.request)
    let named = try reply.request.producer()
    let producer: StreamProducer? = named.map {
      StreamProducer($0.id, epoch: $0.epoch, sequence: $0.sequence)
    }
    reply.examineBody { [gate] (parsed: Result<RecordLines.Parsed, OperationError>) in
      do throws(OperationError) {
        // The rules may have changed while the body was parsed.
        try gate.check(.produce, on: log, caller)
        // A guard tells whether a key exists.
        if !guards.isEmpty { try gate.check(.consume, on: LogName.meant(by: log), caller) }
        var (records, bareString) = try parsed.get()
        records.guards = guards
        if let bareString, service.core.holdsJSON(log) {
          throw RecordLines.ambiguousString.at(line: bareString)
        }
        reply.failLater(
          .outcomeUnknown(after: Self.longestWait), after: Self.longestWait)
        func finish(_ result: Result<String, OperationError>) {
          switch result {
          case .success(let text):
            if let named {
              reply.headers += [
                ("producer-epoch", "\(named.epoch)"), ("producer-seq", "\(named.sequence)"),
              ]
            }
            reply.json(text)
          case .failure(let error):
            if case .write(let failure, _) = error, let offsets = failure.offsetsOfDuplicate {
              return reply.json(Self.text(ofDuplicateAt: offsets))
            }
            guard case .write(.log(.stream(let why)), _) = error else { return reply.fail(error) }
            Self.respond(to: named, refusal: error, why, [], reply)
          }
        }
        let (appender, span) = (service.loop(on: reply.eventLoop).appender, reply.span?.span)
        if let partitioner {
          return appender.append(
            records, to: log, with: partitioner, as: producer, by: caller.subject, span: span
          ) { finish($0.map(\.text)) }
        }
        appender.append(
          records, to: log, expectedOffset: expected, as: producer, by: caller.subject, span: span
        ) { [count = UInt64(records.count)] result in
          finish(result.map { "{\"offset\":\($0),\"nextOffset\":\($0 + count)}" })
        }
      } catch {
        reply.fail(error)
      }
    } _: { bytes, _ throws(OperationError) in
      try RecordLines.records(in: bytes, for: log, on: service.core)
    }
  }

  /// The response to a write whose ids exist. They may come from several writes, so it has the place of each record.
  private static func text(ofDuplicateAt offsets: [UInt64]) -> String {
    let (first, next): (UInt64, UInt64) = (offsets.min() ?? 0, (offsets.max() ?? 0) + 1)
    let records: String = places(zip(repeatElement(0, count: offsets.count), offsets))
    return "{\"offset\":\(first),\"nextOffset\":\(next),\"duplicate\":true,\(records)}"
  }

  /// The member "records" of a response.
  fileprivate static func places(_ all: some Sequence<(UInt32, UInt64)>) -> String {
    let records: [String] = all.map { "{\"partition\":\($0),\"offset\":\($1)}" }
    return "\"records\":[\(records.joined(separator: ","))]"
  }

  private func latest(in log: String, _ service: LogService, _ reply: Reply, _ caller: Caller)
    throws(OperationError)
  {
    guard let key = try reply.request.key() else {
      throw .badRequest("the query needs key=")
    }
    let encoding: RecordText.Encoding? = try reply.request.choice(
      "encoding", "text, json or base64", RecordText.Encoding.init)
    let timeout: Int64 = try reply.request.waitSeconds()
    let lookup: KeyLookup = KeyLookup(
      GetLatestRequest(log: log, key: key), for: caller.subject,
      on: service.loop(on: reply.eventLoop), maxWait: .seconds(timeout)
    ) {
      reply.exchange.isLive = true
    } then: { [gate] result in
      do throws(OperationError) {
        // The rules may have changed while the log was read.
        try gate.check(.getLatest, on: log, caller)
        let found: GetLatestResponse = try result.get()
        let source: LogHandle = try service.core.log(named: found.log)
        let record: LogAPI.Record = found.record ?? LogAPI.Record()
        let text: RecordText = RecordText(
          preferring: encoding, in: MediaType.essence(of: source.contentType))
        let members: String =
          source.partitions > 1 ? "\"partition\":\(LogName.split(found.log).partition)," : ""
        reply.json(text.line(of: record, members: members))
      } catch {
        reply.fail(error)
      }
    }
    reply.exchange.onCancel = { lookup.cancel() }
  }

  private func listCursors(of log: String, _ core: LogServiceCore, _ reply: Reply, _ caller: Caller)
    throws(OperationError)
  {
    let query = reply.request
    var request = ListCursorsRequest(
      log: log, prefix: query.parameter("prefix") ?? "", after: query.parameter("after") ?? "")
    request.afterLog = query.parameter("afterLog") ?? ""
    guard request.logPrefix != nil || ["", log, LogName.canonical(log)].contains(request.afterLog)
    else {
      throw .badRequest("afterLog needs several logs in the path, such as shop-*")
    }
    reply.json { [gate, request] () throws(OperationError) in
      let page = try await core.cursors.list(request) {
        gate.permits(caller.subject, .listCursors, on: $0)
      }
      try gate.check(.listCursors, on: request.logPrefix == nil ? log : nil, caller)
      var object = JSONObject()
      object.set("cursors", page.cursors.map { JSONObject(cursor: $0) })
      object.set("more", page.more)
      return object.text
    }
  }

  private func commit(
    _ name: String, of log: String, isWhole: Bool, _ service: LogService, _ reply: Reply,
    _ caller: Caller
  ) {
    func commit(_ request: CommitCursorRequest) {
      change(.commitCursor, request, service.core, reply, caller) { (cursor: CursorInfo) in
        reply.json(JSONObject(cursor: cursor).text)
      }
    }
    reply.examineBody { (parsed: Result<(CommitCursorRequest, HistoryOffset), OperationError>) in
      switch parsed {
      case .failure(let error): reply.fail(error)
      case .success(let (request, place)):
        guard place.history != nil else { return commit(request) }
        // An offset from a deleted log, or from before a restore, would make the consumer skip records.
        self.look(at: log, from: .issued(place), service, reply) { _ in commit(request) }
      }
    } _: { bytes, _ throws(OperationError) in
      try Self.commit(JSONPart(bytes: bytes, name: "the body"), to: name, of: log, isWhole: isWhole)
    }
  }

  private static func commit(_ body: JSONPart, to name: String, of log: String, isWhole: Bool)
    throws(OperationError) -> (CommitCursorRequest, HistoryOffset)
  {
    let members = try body.members("nextOffset", "expectedRevision", "allowRewind", "metadata")
    guard let next = members["nextOffset"] else { throw body.wrong("has no \"nextOffset\"") }
    var request = CommitCursorRequest()
    var place = HistoryOffset(0, history: nil)
    if isWhole {
      request.position = try PositionText.bytes(of: next.isString ? next.string() : "")
    } else if next.isString, let issued = StreamOffset.place(try next.string()) {
      place = issued
    } else {
      place = HistoryOffset(try next.number(), history: nil)
    }
    (request.log, request.name, request.nextOffset) = (log, name, place.offset)
    request.expectedRevision = try members["expectedRevision"]?.unlessNull?.number()
    request.allowRewind = try members["allowRewind"]?.unlessNull?.bool() ?? false
    request.metadata = try members["metadata"]?.unlessNull?.string() ?? ""
    return (request, place)
  }

  private func change<Response: ProtobufMessage>(
    _ method: LogMethod, _ request: some ProtobufMessage, _ core: LogServiceCore, _ reply: Reply,
    _ caller: Caller,
    then done: @escaping (Response) -> Void
  ) {
    reply.run(
      {
        [requester = gate.requester(caller, at: reply.exchange.client.address)] ()
          throws(OperationError) -> Response in
        try await core.dispatcher.run(method, request, by: requester).decoded()
      }, then: done)
  }
}

extension AccessGate {
  /// - Parameter log: nil stands for any one log.
  fileprivate func check(_ method: LogMethod, on log: String?, _ caller: Caller)
    throws(OperationError)
  {
    if let denial = denial(to: caller) { throw denial }
    guard permits(caller.subject, method, on: log) else {
      throw .aclDenied(subject: caller.subject, action: method.action ?? "", object: log ?? "*")
    }
  }
}

extension RecordText {
  fileprivate func line(of record: LogAPI.Record, members: String) -> String {
    record.withView { (view: RecordView) -> String in
      var line: OutputBuffer = OutputBuffer(capacity: 1_024)
      write(view, at: record.offset, members: members, to: &line)
      return line.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
    }
  }
}

extension KeyRoute {
  /// The response to an append with a partitioner.
  fileprivate var text: String { "{\(HTTPFrontend.places(zip(partitions, offsets)))}" }
}

extension JSONObject {
  /// The names are those of `distlog-client -o json`.
  fileprivate init(cursor: CursorInfo) {
    self.init()
    set("log", cursor.log)
    set("name", cursor.name)
    set("nextOffset", cursor.nextOffset)
    set("revision", cursor.revision)
    set("lag", cursor.lag)
    set("lost", cursor.lost)
    set("updated", time: cursor.updatedUnixNano)
    set("metadata", cursor.metadata)
    guard !cursor.partitionCursors.isEmpty else { return }
    set("partitions", cursor.partitionCursors.map { JSONObject(cursor: $0) })
  }
}
