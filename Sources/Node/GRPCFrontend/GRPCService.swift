import GRPCWire
import GroupRunner
import LogAPI
import LogGroup
package import NIOCore
import Protobuf
package import RPC

/// The gRPC services of the package log.v1, except `Access`. Passes each call to a handler.
package final class LogService: Sendable {
  let core: LogServiceCore
  /// The service's state, one object for each event loop that serves connections.
  package let loops: [ServiceLoop]

  /// - Parameter eventLoops: the event loops that serve connections.
  package init(_ core: LogServiceCore, on eventLoops: [any EventLoop]) {
    self.core = core
    loops = eventLoops.map { ServiceLoop($0, core) }
  }

  /// Wakes the consumers that wait for new records. Any thread.
  package func committed() {
    for loop in loops { loop.logWaiters.committed() }
  }

  /// Wakes the consumers that wait for records of the named logs with these ids; nil: of any. Any thread.
  package func logsChanged(_ logs: [UInt64]?) {
    for loop in loops { loop.logWaiters.changed(logs) }
  }

  /// Sends the new list of servers to the clients that watch it. Any thread.
  package func serversChanged() {
    for loop in loops { loop.eventLoop.execute { loop.serversChanged() } }
  }

  /// Ends the open streams. Requests that were accepted before still get their responses. Any thread.
  package func drain() {
    for loop in loops { loop.eventLoop.execute { loop.drain() } }
  }

  /// The methods that describe the API to clients such as grpcurl.
  package static func reflection() throws -> [RPCMethod] {
    guard let descriptors = Base64.decode(PublishedDescriptors.base64) else { return [] }
    return try ReflectionService(descriptors: descriptors).methods
  }

  func start(_ method: LogMethod, _ call: ServerCall) -> any ServerCallHandler {
    // A client without any right must not use up the limit of traces.
    if let tracer = core.tracer, method.action != nil {
      call.beginSpan(tracer, server: core.about.advertisedAddress)
    }
    if let refusal = core.clusterRefusal(call) ?? (method.readsLog ? core.memberRefusal : nil) {
      return RejectedCall(method.refusing(refusal), call)
    }
    let loop = loop(of: call)
    if loop.isDraining, method.shape != .unary {
      return RejectedCall(method.refusing(.stopping), call)
    }
    switch method {
    case .produce: return ProduceCall(loop, call)
    case .produceAll: return ProduceAllCall(loop, call)
    case .produceStream: return ProduceStreamCall(core, loop, call)
    case .consume, .consumeStream: return ConsumeCall(core, loop, call)
    case .getServers: return UnaryCall(core.servers)
    case .watchServers: return WatchServersCall(core, loop, call)
    case .describeLog: return read(loop, of: \.name, core.describeLog)
    case .listLogs:
      return read(loop, of: { _ in nil }) {
        [core, permits = call.permittedObjects] (request: ListLogsRequest) throws(Status) in
        try core.listLogs(request, permits: permits)
      }
    case .findOffset: return read(loop, of: \.log, core.findOffset)
    case .backup: return BackupCall(core, loop, call)
    case .whoAmI, .checkAccess: preconditionFailure("\(method.path) is served by access control")
    case .checksum: return ChecksumCall(core)
    case .getStatus:
      return AsyncCall { [core] request in await core.clusterStatus(request) }
    case .getCursor: return AsyncCall { [core] in await core.getCursor($0) }.checkingLog(of: method)
    case .listCursors:
      return AsyncCall { [core] in await core.listCursors($0) }.checkingLog(of: method)
    case .initProducer, .updateLog, .truncateLog, .commitCursor, .deleteCursor, .createLog,
      .closeLog, .deleteLog, .addServer,
      .promoteServer, .removeServer,
      .transferLeadership, .finishUpgrade:
      return change(method, call)
    }
  }

  /// Handles a call that changes the log or the cluster. If its deadline passes or the server stops before the change
  /// is completed, its status says that the outcome is unknown.
  private func change(_ method: LogMethod, _ call: ServerCall) -> any ServerCallHandler {
    let subject = call.subject
    let check = call.authorization?.laterCheck(of: method.path)
    let mayDelete =
      method == .updateLog ? call.authorization?.laterCheck(of: LogMethod.deleteLog.path) : nil
    let mayForward = call.mayForward
    return AsyncCall(
      UnknownOutcomeStatuses(
        atDeadline: .outcomeUnknownAtDeadline, whenStopping: .outcomeUnknownWhenStopping),
      serialized: { [core] request in
        // A log that expires is deleted.
        if let mayDelete, let update = try? UpdateLogRequest(serialized: request),
          let config = update.config,
          (1..<UInt64.max).contains(config.expiresUnixNano) || config.expireIdleMs > 0,
          !LogName.isDefault(update.name), LogName.isValid(update.name), !mayDelete(update.name)
        {
          return .failure(.aclDenied(subject: subject, action: "delete", object: update.name))
        }
        let rights = CallRights(subject, method, request) { check?($0) ?? true }
        return mayForward
          ? await core.changeAnywhere(method, request, by: rights)
          : await core.change(method, request, by: rights)
      }
    ).checkingLog(of: method)
  }

  /// Handles a call on the reader thread, because it may have to wait for the disk.
  /// - Parameter log: returns the log that a request is about, if it is about one.
  private func read<Request: ProtobufMessage, Response: ProtobufMessage>(
    _ loop: ServiceLoop, of log: @escaping (Request) -> String?,
    _ body: @escaping @Sendable (Request) throws(Status) -> Response
  ) -> any ServerCallHandler {
    UnaryCall(later: {
      [core] (request: Request, call, done: @escaping (Result<Response, Status>) -> Void) in
      let name = log(request).map(LogName.meant)
      if let name, let refusal = call.refusal(on: [name]) {
        done(.failure(refusal))
        return nil
      }
      var job: ReaderThread.Job?
      var isOver = false
      func begin(_ refusal: Status? = nil) {
        guard !isOver else { return }
        if let refusal { return done(.failure(refusal)) }
        job = core.coldReads.run(
          for: call, { _ in Result { () throws(Status) in try body(request) } }, then: done)
      }
      if let name, core.mayBeNew(name) { loop.catchUp(begin) } else { begin() }
      return {
        isOver = true
        job?.cancel()
      }
    })
  }

  /// The log service's state for the call's event loop. The connection stores it, to save later look-ups.
  private func loop(of call: ServerCall) -> ServiceLoop {
    if let attachment = call.connection.attachment, let loop = attachment as? ServiceLoop {
      return loop
    }
    let loop = loop(on: call.eventLoop)
    call.connection.attachment = loop
    return loop
  }

  func loop(on eventLoop: any EventLoop) -> ServiceLoop {
    guard let loop = loops.first(where: { $0.eventLoop === eventLoop }) else {
      preconditionFailure("a connection runs on an event loop without a ServiceLoop")
    }
    return loop
  }
}

extension AsyncCall {
  /// Lets the call check the rules for the log that its request is about.
  fileprivate func checkingLog(of method: LogMethod) -> AsyncCall {
    if method.scope == .firstField { object = method.log }
    return self
  }
}

extension ServerCall {
  /// Whether this server may forward the call to the leader. Clients that find the leader themselves forbid it. Read this
  /// only while the call starts: afterwards `metadata` is empty, and this is always true.
  var mayForward: Bool { metadata.isEmpty || metadata["distlog-forward"] != "never" }
}

extension LogMethod {
  /// The status that refuses a call. For ProduceStream it also says that none of the stream's records was written.
  func refusing(_ status: Status) -> Status {
    self == .produceStream ? status.markingUnansweredNotWritten : status
  }
}
