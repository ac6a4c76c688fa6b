package import GRPCWire
import Glibc
import NIOCore
package import TLS

/// A unary call that has come in on another port. It gets the handler, access checks, limits, metrics and log line of a
/// gRPC call, through a connection of its own that has no socket. Confined to its event loop.
///
/// The memory budget counts the response as long as anything refers to this object.
package final class BridgedCall {
  /// Who makes the call, as the other port has found out. It never counts as a server of the cluster.
  package struct Client {
    let address: String
    let authorization: any CallAuthorization
    package var identity: PeerIdentity?
    package var externalHosts: ExternalHosts?
    /// When the client's credential expires, in seconds since 1970.
    package var notAfter: Int64 = .max

    package init(address: String, authorization: any CallAuthorization) {
      (self.address, self.authorization) = (address, authorization)
    }
  }

  package enum Event {
    /// Reported after each second in which the call has not ended.
    case waiting
    case ended(Result<[UInt8], Status>)
  }

  let requestID: String
  let call: ServerCall
  private let connection: ServerConnection
  private var response: [UInt8] = []
  private var report: ((Event) -> Void)?
  private var timer: Scheduled<Void>?

  init(_ route: ServiceRouter.Route, by client: Client, requestID: String, on loop: ServerLoop) {
    self.requestID = requestID
    connection = ServerConnection(loop, remoteAddress: client.address, tls: nil)
    connection.info.identity = client.identity
    connection.info.externalHosts = client.externalHosts
    call = ServerCall(route, on: nil, of: connection)
    call.tokenAuthorization = client.authorization
    call.recheckRights(after: client.notAfter)
  }

  deinit { connection.tearDown() }

  package var maxRequestBytes: Int { call.route.maxMessageBytes }

  /// The status that would refuse the call, whatever its request is.
  package var refusal: Status? { call.route.method.refusal(call) }

  /// - Parameters:
  ///   - evict: closes the client's connection if the memory budget needs that. It must not refer to this object.
  ///   - report: is not called before this returns.
  package func start(
    _ request: [UInt8], metadata: Metadata, timeout: Duration?, evict: @escaping () -> Void,
    report: @escaping (Event) -> Void
  ) {
    self.report = report
    connection.bridge = self
    connection.loop.bridged[ObjectIdentifier(self)] = self
    let end: () -> Void = { [weak self] in
      self?.cancel()
      evict()
    }
    let bound = NIOLoopBound(end, eventLoop: call.eventLoop)
    connection.account = MemoryBudget.Account(caller: connection.info.caller) {
      bound.eventLoop.execute { bound.value() }
    }
    connection.loop.statistics.began(call.route.position)
    // The loop's timer runs only while the gRPC port has connections.
    connection.loop.readLogLevel()
    call.metadata = metadata
    call.deadline = timeout.map { call.startedAt + TimeAmount($0) }
    tickLater()
    connection.admit(call)
    let prefix: [UInt8] = [0] + withUnsafeBytes(of: UInt32(request.count).bigEndian) { Array($0) }
    (prefix + request).withUnsafeBytes { call.received($0) }
    call.receivedEnd()
  }

  /// Ends the call without a response, because its client has left.
  package func cancel() {
    report = nil
    close()
  }

  // MARK: - Called by the call

  func respond(capacity: Int, _ fill: (_ index: Int, UnsafeMutableRawBufferPointer) -> Int) {
    response = [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
      count = fill(0, UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: capacity))
    }
  }

  func finish(_ status: Status) {
    let ending: Status
    switch call.state.finish(status) {
    case .ignore: return
    case .trailers(let sent), .trailersOnly(let sent): ending = sent
    }
    withCurrentTime { connection.loop.countEnd(of: call, ending) }
    call.handler = nil
    call.dropQueued()
    // The handler is still running, and the response could start the client's next request.
    call.eventLoop.assumeIsolated().execute { [self] in
      close()
      report.take()?(.ended(ending.code == .ok ? .success(response) : .failure(ending)))
    }
  }

  // MARK: - Details

  private func close() {
    timer.take()?.cancel()
    withCurrentTime { call.closed(.cancelled) }
    connection.bridge = nil
    connection.loop.bridged[ObjectIdentifier(self)] = nil
  }

  /// The statistics keep their time until a socket of the gRPC port is read or written.
  private func withCurrentTime(_ body: () -> Void) {
    connection.loop.statistics.endTime = nil
    body()
    connection.loop.statistics.endTime = nil
  }

  private func tickLater() {
    let end: NIODeadline = call.deadline ?? .distantFuture
    timer = call.eventLoop.assumeIsolated().scheduleTask(deadline: min(end, .now() + .seconds(1))) {
      [self] in
      guard NIODeadline.now() < end else { return call.deadlinePassed() }
      call.recheckEndedRights(today: Int64(time(nil)))
      guard call.isOpen else { return }
      tickLater()
      report?(.waiting)
    }
  }
}
