import Logging
import NIOCore
import RPC
import TLS

/// The connections of one event loop, and what they share.
final class HTTPLoop {
  let eventLoop: any EventLoop
  let configuration: HTTPServer.Configuration
  let handlers: HTTPServer.Handlers
  let turns: LoopTurns
  let followers: FollowerTurns
  /// Space for data that has just been decrypted or encrypted.
  let scratch = UnsafeMutableRawBufferPointer.allocate(
    byteCount: 2 * TLSSession.maxRecordBytes, alignment: 16)
  /// TLS configuration for new connections. Replaced when certificates are reloaded.
  private(set) var tls: TLSContext?
  private(set) var isDraining = false
  private var connections: [ObjectIdentifier: HTTPConnection] = [:]
  private var whenEmpty: [EventLoopPromise<Void>] = []
  private var isTicking = false
  private var trimmer: MemoryTrimmer = .init()
  var date: HTTPDate = .init()

  init(
    _ eventLoop: any EventLoop, _ configuration: HTTPServer.Configuration,
    _ handlers: HTTPServer.Handlers
  ) {
    self.eventLoop = eventLoop
    self.configuration = configuration
    self.handlers = handlers
    tls = configuration.tls
    turns = LoopTurns(eventLoop)
    followers = FollowerTurns(eventLoop)
  }

  deinit { scratch.deallocate() }

  /// Registers a connection. If there are too many, closes another one. Returns false if there is none to close or the
  /// server is stopping: the new connection must then be closed.
  func add(_ connection: HTTPConnection) -> Bool {
    guard !isDraining else { return false }
    if connections.count >= configuration.connectionsPerLoop {
      guard let other = replaceable() else {
        logRefusal(connection.address, "there are too many connections")
        return false
      }
      other.close("there are too many connections, and its client has the most")
      remove(other)
    }
    connections[ObjectIdentifier(connection)] = connection
    tickSoon()
    return true
  }

  /// The connection to close for a new one: of the caller that has the most, one without a request if possible. nil if
  /// each caller has a single connection, and none is idle.
  private func replaceable() -> HTTPConnection? {
    // A sample finds a caller with many connections, and keeps the cost of each new one low.
    let sample = connections.values.prefix(512)
    // Anybody can open connections that ask nothing, from many addresses. They must not displace a client's followers.
    let silent = sample.filter { !$0.hasAsked }
    let callers = Dictionary(
      grouping: silent.count > sample.count / 8 ? silent : Array(sample), by: \.caller)
    guard let largest = callers.values.max(by: { $0.count < $1.count }) else { return nil }
    let idle = (largest.count > 1 ? largest : callers.values.flatMap(\.self)).filter(\.isIdle)
    if idle.isEmpty, largest.count == 1 { return nil }
    return (idle.isEmpty ? largest : idle).min { $0.deadline < $1.deadline }
  }

  func remove(_ connection: HTTPConnection) {
    guard connections.removeValue(forKey: ObjectIdentifier(connection)) != nil else { return }
    if connections.isEmpty { succeedWhenEmpty() }
  }

  /// Closes the connections whose client is too slow. Runs every second while there are connections.
  private func tickSoon() {
    guard !isTicking else { return }
    isTicking = true
    eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) {
      self.isTicking = false
      let now = NIODeadline.now()
      for connection in Array(self.connections.values) {
        if connection.deadline < now {
          connection.close(connection.isTransferring ? "its client sends or reads too slowly" : nil)
        } else if connection.isLive {
          connection.recheck()
        }
        connection.endWait(ifOverAt: now)
      }
      // Goes on until the memory of the last connection is returned.
      if !self.trimmer.trimIfDue(now: now.uptimeNanoseconds) || !self.connections.isEmpty {
        self.tickSoon()
      }
    }
  }

  func logRefusal(_ address: String, _ reason: String) {
    configuration.logger.info(
      "an HTTP connection was closed", metadata: ["peer": "\(address)", "reason": "\(reason)"])
  }

  func replaceTLS(_ context: TLSContext) {
    tls = context
    for connection in Array(connections.values) { connection.recheck() }
  }

  // MARK: - Stopping

  /// Closes idle connections, and the others after their response.
  func drain() -> EventLoopFuture<Void> {
    isDraining = true
    let promise = eventLoop.makePromise(of: Void.self)
    whenEmpty.append(promise)
    for connection in Array(connections.values) where connection.isIdle {
      connection.closeWhenUnused()
    }
    if connections.isEmpty { succeedWhenEmpty() }
    return promise.futureResult
  }

  func closeAll() {
    for connection in Array(connections.values) { connection.close(nil) }
  }

  private func succeedWhenEmpty() {
    for promise in whenEmpty { promise.succeed() }
    whenEmpty = []
  }
}
