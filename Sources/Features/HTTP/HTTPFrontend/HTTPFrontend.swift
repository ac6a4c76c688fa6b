import APIDescription
package import AccessGate
package import HTTP1
import LogAPI
package import LogOperations
import NIOCore
package import Observability

/// The pages that a server offers over HTTP, and who may use them.
package final class HTTPFrontend: Sendable {
  private static let skipAnswerBarrier: [String] = ["/metrics", "/v1/cluster", "/v1/whoami"]

  let gate: AccessGate
  let slot: LogServiceSlot
  package typealias Plaintext = (httpHosts: [String]?, notice: String)

  /// Set if a port listens beyond loopback without TLS. It has hosts if that is the HTTP port.
  let plaintext: Plaintext?
  private let readiness: Readiness
  private let statistics: HTTPStatistics
  private let log: RequestLog
  private let methods: MethodService
  private let origins: [String]
  private let hosts: [String]
  private let metricsText: @Sendable () async -> String
  /// However many clients ask, without any right, the metrics are collected once at a time.
  private let scrapes = SharedAnswer<String>()

  /// - Parameters:
  ///   - statistics: counts the requests.
  ///   - origins: those of other sites whose pages may make requests, in lower case.
  ///   - hosts: those of `http.hosts`, in lower case.
  ///   - metricsText: returns all metrics in the text format of Prometheus.
  package init(
    _ gate: AccessGate, _ slot: LogServiceSlot, _ readiness: Readiness,
    _ statistics: HTTPStatistics, _ log: RequestLog, origins: [String], hosts: [String],
    plaintext: Plaintext?, methods: MethodService,
    metricsText: @escaping @Sendable () async -> String
  ) {
    self.gate = gate
    self.slot = slot
    self.readiness = readiness
    self.statistics = statistics
    self.log = log
    self.origins = origins
    self.hosts = hosts + (plaintext?.httpHosts ?? [])
    self.methods = methods
    self.plaintext = plaintext
    self.metricsText = metricsText
  }

  // MARK: - The two ports

  /// What responds on the port for clients.
  package var forClients: HTTPServer.Handlers {
    HTTPServer.Handlers { [self] exchange in
      // Such a body takes no more memory than a head, and `serve` makes the same checks.
      if exchange.hasShortBody, exchange.request.method == "POST",
        LogRoute(exchange.request.path) != nil
      {
        return exchange.admit()
      }
      guard let reply = reply(to: exchange) else { return }
      identify(reply) { [self] caller in
        do throws(OperationError) { try admit(reply, caller) } catch { reply.fail(error) }
        exchange.admit()
      }
    } serve: { [self] exchange in
      guard let reply = reply(to: exchange), !health(reply) else { return }
      if let file = StaticFile(exchange.request) { return reply.send(file.response) }
      if let redirect = StaticFile.redirect(exchange.request) { return reply.send(redirect) }
      identify(reply) { [self] caller in
        guard exchange.hasEncodedBody else { return serve(reply, caller) }
        exchange.decodeBody(for: caller.subject) { [self] failure in
          if let failure { return reply.fail(OperationError(failure)) }
          // Keys and users may have changed meanwhile.
          if let refusal = gate.denial(to: caller) {
            reply.fail(refusal)
          } else {
            serve(reply, caller)
          }
        }
      }
    } refuseBody: { request, reason in
      request.isForMethod ? ConnectError.response(toLargeBody: reason) : nil
    }
  }

  /// Throws if the caller may not send this request's body.
  private func admit(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    if reply.request.streamPath != nil { return try admitToStream(reply, caller) }
    if let route = reply.logRoute { return try admit(to: route, reply, caller) }
    if reply.request.isForMethod { return try methods.admit(reply, caller, gate) }
    guard reply.request.path == "/" else {
      throw .badRequest("\(reply.request.path) takes no body: check the path")
    }
    let method: LogMethod = reply.request.method == "GET" ? .consume : .produce
    if let refusal = gate.denial(of: method, to: caller) { throw refusal }
  }

  /// What responds on the port for probes and Prometheus, which has neither TLS nor access control, and no records.
  package func forProbes(hasMetrics: Bool) -> HTTPServer.Handlers {
    HTTPServer.Handlers { [self] in
      Reply($0, statistics, log).fail(.noBody)
    } serve: { [self] exchange in
      let reply = Reply(exchange, statistics, log)
      if health(reply) { return }
      guard reply.request.path == "/metrics" else {
        return refuse(reply, pages: "/livez", "/readyz", "/leader", "/version", "/metrics")
      }
      if hasMetrics { return metrics(reply) }
      reply.fail(
        .noPage("/metrics", "/metrics on the port of listen.http, because health.metrics is off"))
    }
  }

  /// Responds, and returns nil, if a page of another site makes the request and may not, or only asks whether it may.
  private func reply(to exchange: HTTPExchange) -> Reply? {
    let reply = Reply(exchange, statistics, log)
    let origin = exchange.origin(among: origins)
    if let origin { reply.headers = CORS.headers(for: origin) }
    // Streams always have this header.
    if !hosts.isEmpty, reply.request.streamPath == nil {
      reply.headers.append(CORS.noEmbedding)
    }
    // Any site may link to the page, which has no data of its own.
    let isAllowed = origin != nil || StaticFile(exchange.request) != nil
    if let refusal = exchange.crossSiteRefusal(
      isAllowed: isAllowed, names: hosts, isExposed: plaintext?.httpHosts != nil)
    {
      reply.fail(refusal)
    } else if origin != nil, exchange.request.method == "OPTIONS" {
      reply.send(CORS.preflight)
    }
    return exchange.isOpen ? reply : nil
  }

  /// Lets requests other than appends, and those about the servers, pass the `AnswerBarrier`.
  private func serve(_ reply: Reply, _ caller: Caller) {
    guard reply.request.method != "POST", !Self.skipAnswerBarrier.contains(reply.request.path),
      case .success(let service) = slot.current,
      case let answers = service.loop(on: reply.eventLoop).answers, !answers.isOpen
    else { return route(reply, caller) }
    reply.exchange.onCancel = answers.wait { [self] in
      guard reply.exchange.isOpen else { return }
      if let refusal = gate.denial(to: caller) { reply.fail(refusal) } else { route(reply, caller) }
    }
  }

  private static func readsState(_ request: HTTPRequest) -> Bool {
    (request.method == "GET" || request.method == "HEAD") && !request.isForMethod
      && !skipAnswerBarrier.contains(request.path) && request.path != "/v1/openapi.json"
  }

  private func route(_ reply: Reply, _ caller: Caller) {
    do { try dispatch(reply, caller) } catch { reply.fail(error) }
  }

  private func dispatch(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    let request = reply.request
    if Self.readsState(request), case .success(let service) = slot.current,
      let refusal = service.core.memberRefusal
    {
      throw refusal
    }
    try RequestInput(reply).check()
    if request.streamPath != nil { return try serveStream(reply, caller) }
    if let route = reply.logRoute { return try serve(route, reply, caller) }
    if request.isForMethod { return try methods.serve(reply, caller, gate) }
    switch (request.method, request.path) {
    case (_, "/") where request.query.contains { $0.name == "log" && $0.value != "default" }:
      throw .badRequest("/ serves only the log \"default\"; use /v1/stream/<log> for named logs")
    case ("POST", "/"): try append(reply, caller)
    case ("GET", "/"): try read(reply, caller)
    case ("GET", "/metrics"):
      guard let refusal = gate.refusalOfMetrics(to: caller) else { return metrics(reply) }
      throw OperationError(refusal)
    case ("GET", "/v1/whoami"): reply.json(CallerText(gate.describe(caller)))
    case ("GET", "/v1/cluster"): try cluster(reply, caller)
    case ("GET", "/v1/logs"): try logs(reply, caller)
    case ("GET", "/v1/consumers"): try consumers(reply, caller)
    case ("GET", "/v1/group"): try group(reply, caller)
    case ("GET", "/v1/letters"): try letters(reply, caller)
    case ("GET", "/v1/openapi.json"): reply.json(from: { OpenAPIDocument.text })
    case (_, let path) where path.hasPrefix(WorkSource.queue.prefix):
      throw .noPage(path, "/v1/records/<queue> to add a job, /v1/queues/<queue>/work to take one")
    default:
      refuse(
        reply, pages: "/", "/ui", "/v1/stream/<log>", "/v1/records/<log>", "/v1/cursors/<log>",
        "/v1/keys/<log>", "/v1/groups/<name>/work", "/v1/queues/<name>/work",
        "/log.v1.<Service>/<Method>", "/v1/logs",
        "/v1/consumers", "/v1/group", "/v1/letters", "/v1/cluster", "/v1/whoami",
        "/v1/openapi.json", "/livez", "/readyz", "/leader", "/version", "/metrics")
    }
  }

  /// Responds that there is no such page, or that the page does not support the request's method.
  private func refuse(_ reply: Reply, pages: String...) {
    let (method, path) = (reply.request.method, reply.request.path)
    guard pages.contains(path) else {
      return reply.fail(.noPage(path, pages.joined(separator: ", ")))
    }
    let hasHead: Bool = !path.hasPrefix("/v1/") && path != "/metrics"
    reply.fail(
      OperationError(reason: .wrongMethod, "\(path) does not support \(method)"),
      headers: [("allow", path == "/" ? "GET, POST" : hasHead ? "GET, HEAD" : "GET")])
  }

  // MARK: - Health and metrics

  /// Responds to a question about the server's health or version. Returns false if the request is for another page.
  private func health(_ reply: Reply) -> Bool {
    guard reply.request.method == "GET" || reply.request.method == "HEAD" else { return false }
    let isVerbose = reply.request.parameter("verbose") != nil
    switch reply.request.path {
    // The response itself shows that the event loop works. Nothing else is checked, because a supervisor restarts a
    // server that fails this check, and a restart would solve no other problem.
    case "/livez": reply.text(200, "ok\n")
    case "/readyz":
      let checks = readiness.checks()
      reply.text(checks.allSatisfy(\.isPassed) ? 200 : 503, checks.text(isVerbose: isVerbose))
    case "/leader":
      let isLeader = readiness.isLeader
      reply.text(
        isLeader ? 200 : 503, isLeader ? "this server leads\n" : "another server leads, or none\n")
    case "/version": reply.text(200, ProjectVersion.current + "\n")
    default: return false
    }
    return true
  }

  private func metrics(_ reply: Reply) {
    // A request that is cancelled gets no response.
    reply.run({ [self] in await scrapes.next(metricsText) ?? "" }, then: reply.metrics)
  }
}
