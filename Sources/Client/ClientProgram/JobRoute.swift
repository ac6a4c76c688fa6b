package import DistlogClient
package import HTTP1
internal import Synchronization
internal import TLS

/// The route of `queue work --post`. It gets each job in a POST, over kept connections.
package final class JobRoute: Sendable {
  private static let connectTimeout: Duration = .seconds(5)
  /// Firewalls forget idle connections, and tell neither end.
  private static let maxIdleTime: Duration = .seconds(30)

  private let connect: @Sendable () async throws -> HTTPClientConnection
  private let contentType: String
  private let token: Mutex<CurrentToken?>
  private let answers: RouteAnswers
  private let health: RouteHealth
  /// The most recently used one is the last.
  private let idle: Mutex<[(connection: HTTPClientConnection, since: ContinuousClock.Instant)]> =
    Mutex([])

  /// - Parameter ca: a file with the CAs to trust; nil for those of the system.
  package init(
    _ address: HTTPAddress, contentType: String, tokenFile: String?, ca: String?,
    client: DistlogClient, notes: Notes
  ) throws {
    let tls: TLSContext?
    do {
      tls = address.isSecure ? try .client(ca: ca, protocols: ["http/1.1"]) : nil
    } catch {
      throw ProgramFailure.badCertificateFile("--post-ca: " + "\(error)".prefix { $0 != ";" })
    }
    let connect: @Sendable () async throws -> HTTPClientConnection = {
      try await HTTPClientConnection(to: address, tls: tls, timeout: Self.connectTimeout)
    }
    self.connect = connect
    self.contentType = contentType
    token = Mutex(try tokenFile.map { try CurrentToken(.file($0)) })
    answers = RouteAnswers(client: client)
    health = RouteHealth(address.authority, notes: notes) { try await connect().close() }
  }

  package var gate: any JobGate { health }

  func handle(_ job: QueueWork) async throws {
    // A signal cancels the handler's task, and must let the request finish.
    let request: Task<Void, any Error> = Task { try await run(job) }
    job.whenOverdue {
      request.cancel()
      return ""
    }
    do {
      try await request.value
    } catch let error as CancellationError {
      // The job has not begun, or was given up. In a cancelled task, an error does not count against it.
      withUnsafeCurrentTask { $0?.cancel() }
      throw error
    }
  }

  private func run(_ job: QueueWork) async throws {
    let response: HTTPClientConnection.Response
    do {
      response = try await send(job)
    } catch let failure as HTTPClientConnection.Failure {
      if !Task.isCancelled { health.missed() }
      throw ProcessCrash(description: "the route has broken off: \(failure)")
    }
    if RouteAnswers.isFromProxy(response) { health.missed() } else { health.answered() }
    do {
      try await answers.apply(response, to: job)
    } catch {
      // Unlike a thrown error, this also counts after a signal.
      job.fail(error)
      throw error
    }
  }

  private func send(_ job: QueueWork) async throws -> HTTPClientConnection.Response {
    var unanswered: HTTPClientConnection.Failure?
    if let kept = takeIdle() {
      do { return try await send(job, over: kept) } catch {
        guard error.isUnanswered, !Task.isCancelled else { throw error }
        unanswered = error
      }
    }
    let connection: HTTPClientConnection
    do { connection = try await connect() } catch {
      health.cannotConnect(error)
      // A job that was sent may have killed the application, and must not come again without end.
      throw unanswered ?? CancellationError()
    }
    return try await send(job, over: connection)
  }

  private func send(_ job: QueueWork, over connection: HTTPClientConnection)
    async throws(HTTPClientConnection.Failure) -> HTTPClientConnection.Response
  {
    var headers: [(String, String)] = [("Content-Type", contentType)] + JobRequestHeaders.of(job)
    token.withLock { token in
      token?.renew()
      if let token { headers.append(("Authorization", "Bearer " + token.text)) }
    }
    let response: HTTPClientConnection.Response = try await connection.send(
      headers: headers, body: job.record.value, keeping: RouteAnswers.maxBytes)
    idle.withLock { $0.append((connection, .now)) }
    return response
  }

  private func takeIdle() -> HTTPClientConnection? {
    while let (connection, since) = idle.withLock({ $0.popLast() }) {
      if connection.isOpen, .now - since < Self.maxIdleTime { return connection }
      connection.close()
    }
    return nil
  }
}
