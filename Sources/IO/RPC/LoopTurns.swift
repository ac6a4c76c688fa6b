package import NIOCore

/// Shares an event loop fairly between a server's connections. The loop must poll its sockets often, even if some
/// connections are busy: otherwise small responses and Raft heartbeats would be late. So these things have to wait for
/// their turn:
///
/// - Large output: a connection writes one chunk, then waits until the others have written theirs.
/// - Input from clients, once the loop has spent `inputTime` on input since it last polled. Servers of the cluster are
///   exempt.
/// - Work that many calls start at the same moment, for example when a new record arrives, once the loop has spent
///   `inputTime` on it.
///
/// Input and work are queued by caller, so that many connections of one caller get no more turns than one.
package final class LoopTurns {
  /// Number of chunks (`ServerLoop.turnBytes`) written per turn: some 100 KiB, or 0.1 ms. An append needs three polls, and
  /// waits for a turn before each.
  static let chunksPerTurn = 2
  /// The same if only one connection waits. More polls would slow down a client that reads the whole log.
  static let chunksPerTurnAlone = 10
  /// Maximum time for client input between two polls of the sockets: about 1% of the election timeout.
  static let inputTime = TimeAmount.milliseconds(4)

  private let eventLoop: any EventLoop
  /// The current time. Only tests replace this.
  var clock = NIODeadline.now
  private var senders = CircularBuffer<ServerConnection>()
  private var receivers = FairQueue<[UInt8], ServerConnection>()
  private var work = FairQueue<[UInt8], () -> Void>()
  /// Times from which on input and work have to wait. nil: no input, or no work, since the last poll of the sockets.
  private var inputEnd: NIODeadline?
  private var workEnd: NIODeadline?
  private let nextTurn: AfterPoll
  private var isTurnPending = false

  package init(_ eventLoop: any EventLoop) {
    self.eventLoop = eventLoop
    nextTurn = AfterPoll(eventLoop)
  }

  /// Before this, no queued connection or work gets a turn.
  package func start() -> EventLoopFuture<Void> {
    nextTurn.start { [weak self] in self?.takeTurn() }
  }

  /// Queues a connection that has output. Its `sendChunk()` is called when its turn comes.
  func waitToSend(_ connection: ServerConnection) {
    senders.append(connection)
    requestTurn()
  }

  /// Queues a connection that has received input. Its `receiveWaiting()` is called when its turn comes.
  func waitToReceive(_ connection: ServerConnection) {
    receivers.append(connection, of: Array(connection.info.caller.utf8))
    requestTurn()
  }

  /// Runs `body` at once or, if the event loop is busy, when the caller's turn comes.
  /// - Parameter path: the gRPC method. Each method has its own queue, so that a write does not wait for a thousand
  ///   reads by clients with the same certificate.
  package func run(for caller: String, at path: String = "", _ body: @escaping () -> Void) {
    guard !work.isEmpty || isWorkOver() else { return body() }
    work.append(body, of: Array((caller + path).utf8))
    requestTurn()
  }

  /// Whether input from a client may be processed at once. If not, the connection has to wait for its turn.
  func hasTimeForInput() -> Bool { receivers.isEmpty && !isInputOver() }

  private func isInputOver() -> Bool {
    let now = clock()
    let end = inputEnd ?? newEnd(now)
    inputEnd = end
    return now >= end
  }

  private func isWorkOver() -> Bool {
    let now = clock()
    let end = workEnd ?? newEnd(now)
    workEnd = end
    return now >= end
  }

  private func newEnd(_ now: NIODeadline) -> NIODeadline {
    if inputEnd == nil, workEnd == nil {
      // The event loop runs this task after it has read all sockets that have data. Then it polls again.
      eventLoop.assumeIsolated().execute { (self.inputEnd, self.workEnd) = (nil, nil) }
    }
    return now + Self.inputTime
  }

  private func requestTurn() {
    guard !isTurnPending, !(senders.isEmpty && receivers.isEmpty && work.isEmpty) else { return }
    isTurnPending = true
    nextTurn.request()
  }

  /// Runs one turn: some output, some input, some work.
  func takeTurn() {
    for _ in 0..<(senders.count > 1 ? Self.chunksPerTurn : Self.chunksPerTurnAlone) {
      senders.popFirst()?.sendChunk()
    }
    // Serves at least one connection, even if `inputTime` is already used up.
    while let connection = receivers.popFirst() {
      connection.receiveWaiting()
      if isInputOver() { break }
    }
    let end = clock() + Self.inputTime
    while let body = work.popFirst() {
      body()
      if clock() >= end { break }
    }
    isTurnPending = false
    requestTurn()
  }
}
