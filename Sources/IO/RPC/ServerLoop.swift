import GRPCWire
import Glibc
import HTTP2
import Logging
import NIOCore
import Serving
import TLS

/// State shared by the server connections of one event loop: buffers, prebuilt headers and a one-second timer.
final class ServerLoop {
  /// Number of output bytes that are encrypted and written together; the last DATA frame may exceed it. A message of 64
  /// KiB needs only one write. So if a client stops reading, the message is not buffered twice, in its call and in the
  /// socket.
  static let turnBytes = 3 * TLSSession.maxRecordBytes + 1024
  private static let scratchBytes = 5 * TLSSession.maxRecordBytes

  let eventLoop: any EventLoop
  let configuration: RPCServerConfiguration
  let router: ServiceRouter
  let budget: MemoryBudget
  /// Maximum memory in bytes for one connection.
  let maxHeldBytes: Int
  let windows: WindowBudget
  let pool = HTTP2Pool()
  let output = HTTP2Output(capacity: 2 * ServerLoop.turnBytes)
  /// Buffer for data decrypted by TLS.
  let scratch: UnsafeMutableRawBufferPointer
  /// Buffer for data to write to the socket. Used again after the socket has accepted all of it.
  var wire = ByteBuffer()
  let headers = ResponseHeaders()
  var statistics: CallStatistics
  /// TLS configuration for new connections. Replaced when certificates are reloaded.
  private(set) var tls: TLSContext?
  private let limit: ConnectionLimit
  private(set) var connections: [ServerConnection] = []
  /// The open calls from other ports.
  var bridged: [ObjectIdentifier: BridgedCall] = [:]
  private var handshakes = HandshakeList()
  private var dirty: [ServerConnection] = []
  /// Whether a connection is reading or writing. Others must not use the shared buffers meanwhile.
  var isBusy = false
  let turns: LoopTurns
  lazy var tickQueue: TickQueue = .of(eventLoop)
  let tasks: TaskLimit
  var openCalls = OpenCalls()
  private var isTicking = false
  private var trimmer = MemoryTrimmer()
  /// Number of connections refused since the last tick.
  private var refusals = 0
  /// Whether every call is logged. Checked once a second, because the logger's level may change.
  var logsCalls = false
  private var isDraining = false
  /// Whether the server is stopping, and the time for open calls has passed. New connections are closed at once.
  private var isStopped = false
  private var whenEmpty: [EventLoopPromise<Void>] = []

  init(
    _ eventLoop: any EventLoop, _ configuration: RPCServerConfiguration, _ router: ServiceRouter,
    _ limit: ConnectionLimit, _ budget: MemoryBudget, eventLoops: Int = 1
  ) {
    tasks = TaskLimit(eventLoops: eventLoops)
    self.limit = limit
    self.budget = budget
    self.eventLoop = eventLoop
    turns = LoopTurns(eventLoop)
    self.configuration = configuration
    tls = configuration.tls
    self.router = router
    statistics = CallStatistics(methods: router.paths.count)
    // Half of what one connection may hold, because a full window can wait in a call's backlog.
    windows = WindowBudget(bytes: budget.limit / 32) { NIODeadline.now().uptimeNanoseconds }
    maxHeldBytes = max(
      configuration.maxHeldBytes, router.largestMessageBytes + MessagePrefix.size)
    scratch = .allocate(byteCount: Self.scratchBytes, alignment: 16)
  }

  deinit { scratch.deallocate() }

  // MARK: - Connections

  /// Registers a new connection. If the server is full, closes the connection with the oldest unfinished TLS handshake,
  /// as well-behaved clients finish quickly. Returns false if there is none; the new connection must then be closed.
  func add(_ connection: ServerConnection) -> Bool {
    if !limit.open() {
      guard let oldest = handshakes.oldest else {
        limit.close()
        logOverLimit(connection)
        return false
      }
      logRefusal(oldest, "the server is full, and its TLS handshake is unfinished")
      oldest.abandon()
    }
    handshakes.append(connection)
    connection.listIndex = connections.count
    connections.append(connection)
    if isDraining { connection.drain() }
    if isStopped { connection.stop() }
    tickSoon()
    return true
  }

  /// Gives a client's connection a slot after its TLS handshake. Returns false if the connection limit is reached.
  func admit(_ connection: ServerConnection) -> Bool {
    handshakes.remove(connection)
    // Servers of the cluster need no slot.
    guard !connection.isPeer else { return true }
    let bound = NIOLoopBound(connection, eventLoop: eventLoop)
    let slot = ConnectionLimit.Slot(of: connection.info.caller) {
      bound.eventLoop.execute { bound.value.evict() }
    }
    guard limit.admit(slot) else {
      logOverLimit(connection)
      return false
    }
    connection.slot = slot
    return true
  }

  private func logOverLimit(_ connection: ServerConnection) {
    guard let logger = configuration.logger,
      let count = limit.refused(at: NIODeadline.now().uptimeNanoseconds)
    else { return }
    logger.warning(
      "connections over the limit were refused",
      metadata: [
        "count": .stringConvertible(count),
        "limits.connections": .stringConvertible(limit.maxClients),
        "peer": "\(connection.info.remoteAddress)",
      ])
  }

  func remove(_ connection: ServerConnection) {
    guard let index = connection.listIndex else { return }
    connection.listIndex = nil
    handshakes.remove(connection)
    if let slot = connection.slot { limit.release(slot) }
    connection.slot = nil
    limit.close()
    let last = connections.removeLast()
    if last !== connection {
      connections[index] = last
      last.listIndex = index
    }
    if connections.isEmpty { succeedWhenEmpty() }
  }

  /// Schedules a flush of the connection at the end of this event loop tick. Flushes the previously scheduled
  /// connection now, as its responses are usually complete: its client can continue sooner.
  func markDirty(_ connection: ServerConnection) {
    if !isBusy { dirty.last?.sendReady() }
    dirty.append(connection)
    guard dirty.count == 1 else { return }
    tickQueue.add { self.flushDirty() }
  }

  private func flushDirty() {
    statistics.endTime = nil
    var now = exchange(&dirty, with: [])
    for connection in now {
      connection.isDirty = false
      connection.flush()
    }
    now.removeAll(keepingCapacity: true)
    if dirty.isEmpty { dirty = now }
  }

  // MARK: - Timeouts

  /// Schedules the next check of all timeouts, in one second.
  private func tickSoon() {
    guard !isTicking else { return }
    isTicking = true
    eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) {
      // A copy of the list, because connections come and go meanwhile.
      self.tick(self.connections[...])
    }
  }

  /// Number of connections that are checked at a time. Each takes a microsecond, in which requests wait.
  private static let tickPart = 128

  /// Checks some connections, and the rest in parts with a pause between them; 256 parts at most.
  private func tick(_ rest: ArraySlice<ServerConnection>) {
    let now = NIODeadline.now()
    let today = Int64(time(nil))
    let part = rest.prefix(max(Self.tickPart, rest.endIndex / 256))
    for connection in part where connection.listIndex != nil { connection.tick(now, today: today) }
    guard part.count == rest.count else {
      eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(1)) {
        self.tick(rest.dropFirst(part.count))
      }
      return
    }
    isTicking = false
    reportRefusals()
    readLogLevel()
    // Goes on until the memory of the last connection is returned.
    if !trimmer.trimIfDue(now: now.uptimeNanoseconds) || !connections.isEmpty { tickSoon() }
  }

  func readLogLevel() { logsCalls = configuration.logger.map { $0.logLevel <= .debug } ?? false }

  // MARK: - Refused connections

  /// Maximum number of refused connections to log a second, so that a flood of them cannot fill the disk.
  private static let maxLoggedRefusals = 10

  /// Logs a refused connection, unless there were too many in this second.
  func logRefusal(_ connection: ServerConnection, _ reason: String) {
    refusals += 1
    guard refusals <= Self.maxLoggedRefusals else { return }
    configuration.logger?.info(
      "a connection was refused",
      metadata: ["peer": "\(connection.info.remoteAddress)", "reason": "\(reason)"])
  }

  private func reportRefusals() {
    let suppressed = refusals - Self.maxLoggedRefusals
    refusals = 0
    guard suppressed > 0 else { return }
    configuration.logger?.info(
      "further connections were refused in the last second",
      metadata: ["count": .stringConvertible(suppressed)])
  }

  // MARK: - Changed certificates and access rules

  /// Ends the calls whose callers are no longer authorized, after the access rules changed.
  func recheckCalls() {
    for connection in connections {
      connection.forEachCall { call, _ in call.recheckRights() }
    }
    for bridge in bridged.values { bridge.call.recheckRights() }
  }

  /// Uses `context` for new connections. Closes open connections if `context` rejects their client's certificate.
  func replaceTLS(_ context: TLSContext) {
    tls = context
    for connection in connections {
      connection.recheckRights(by: context)
      connection.drainIfOutdated()
    }
  }

  // MARK: - Draining

  func drain() -> EventLoopFuture<Void> {
    isDraining = true
    let promise = eventLoop.makePromise(of: Void.self)
    whenEmpty.append(promise)
    for connection in connections { connection.drain() }
    if connections.isEmpty { succeedWhenEmpty() }
    return promise.futureResult
  }

  /// Ends all calls and connections. A client that has not read its last responses after a second is disconnected.
  func stopAll() {
    isStopped = true
    for connection in connections { connection.stop() }
    guard !connections.isEmpty else { return }
    eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) {
      for connection in self.connections { connection.abandon() }
    }
  }

  private func succeedWhenEmpty() {
    let waiting = whenEmpty
    whenEmpty = []
    for promise in waiting { promise.succeed(()) }
  }
}
