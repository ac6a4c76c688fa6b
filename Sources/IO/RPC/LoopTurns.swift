package import NIOCore
import Serving

/// Shares an event loop fairly between a server's connections. The loop must poll its sockets often, even if some
/// connections are busy: otherwise small responses and Raft heartbeats would be late. So these things have to wait for
/// their turn:
///
/// - Large output: a connection writes one chunk, then waits until the others have written theirs.
/// - Input from clients, once the loop has spent `inputTime` on input since it last polled. Servers of the cluster are
///   exempt.
/// - Work that many calls start at the same moment, for example when a new record arrives, once the loop has spent
///   `inputTime` on it.
/// - The remaining requests of one read, once that time has passed twice: a few bytes can complete many large requests.
///
/// What takes long for a single request runs on another thread (`runInBackground`).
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
  /// How often work gets a new `inputTime` without proof that the loop has polled. It does not poll while a timer is due, so
  /// thousands of timers that each start a little work could keep it from its sockets.
  static let maxRenewals: Int = 8

  private enum Background {
    case idle
    case running
    /// A job has ended. The next one begins after a poll, so that their results cannot keep the loop busy.
    case ended
  }

  private let eventLoop: any EventLoop
  /// The current time. Only tests replace this.
  var clock = NIODeadline.now
  private var senders = CircularBuffer<ServerConnection>()
  private let receivers = FairQueue<[UInt8], ServerConnection>()
  private let work = FairQueue<[UInt8], () -> Void>()
  private let jobs = FairQueue<[UInt8], BackgroundJob>()
  private var background = Background.idle
  /// Times from which on input and work have to wait. nil: no input, or no work, since the last poll of the sockets.
  private var inputEnd: NIODeadline?
  private var workEnd: NIODeadline?
  /// How often `workEnd` was set since the last turn or input.
  private var renewals: Int = 0
  private lazy var tickQueue: TickQueue = .of(eventLoop)
  private let nextTurn: AfterPoll
  private var isTurnPending = false

  package init(_ eventLoop: any EventLoop) {
    self.eventLoop = eventLoop
    nextTurn = AfterPoll(eventLoop)
  }

  /// Before this, no queued connection or work gets a turn.
  package func start() -> EventLoopFuture<Void> {
    nextTurn.start { [unowned self] in takeTurn() }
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
    if mayRunNow { return body() }
    work.append(body, of: Array((caller + path).utf8))
    requestTurn()
  }

  /// Whether `run` would run its body at once.
  var mayRunNow: Bool { work.isEmpty && !isWorkOver() }

  /// Runs `work` on another thread, then passes its result to `done` on the event loop. Each loop has one job running at a
  /// time, and callers take turns.
  package func runInBackground<Value: Sendable>(
    for caller: String, _ work: @escaping @Sendable () -> Value,
    then done: @escaping (Value) -> Void
  ) -> BackgroundJob {
    let job = BackgroundJob(work, then: done)
    jobs.append(job, of: Array(caller.utf8))
    if background == .idle { startJob() }
    return job
  }

  private func startJob() {
    background = .running
    while let job = jobs.popFirst() {
      let isStarted = job.start(on: eventLoop) {
        self.background = .ended
        self.requestTurn()
      }
      if isStarted { return }
    }
    background = .idle
  }

  /// Whether a connection must stop in the middle of what it has read. Ordinary reads end long before that.
  func isInputOverdue() -> Bool { isInputOver(by: Self.inputTime) }

  /// Whether input from a client may be processed at once. If not, the connection has to wait for its turn.
  func hasTimeForInput() -> Bool {
    notePoll()
    return receivers.isEmpty && !isInputOver()
  }

  /// To be called for input from a socket, which proves that the loop has polled.
  package func notePoll() { renewals = 0 }

  private func isInputOver(by margin: TimeAmount = .zero) -> Bool {
    let now = clock()
    let end = inputEnd ?? newEnd(now)
    inputEnd = end
    return now >= end + margin
  }

  private func isWorkOver() -> Bool {
    let now = clock()
    if let workEnd { return now >= workEnd }
    guard renewals < Self.maxRenewals else { return true }
    renewals += 1
    workEnd = newEnd(now)
    return false
  }

  private func newEnd(_ now: NIODeadline) -> NIODeadline {
    if inputEnd == nil, workEnd == nil {
      // The event loop runs this task after it has read all sockets that have data.
      tickQueue.add { (self.inputEnd, self.workEnd) = (nil, nil) }
    }
    return now + Self.inputTime
  }

  private func requestTurn() {
    guard !isTurnPending,
      !(senders.isEmpty && receivers.isEmpty && work.isEmpty) || background == .ended
    else { return }
    isTurnPending = true
    nextTurn.request()
  }

  /// Runs one turn: some output, some input, some work.
  func takeTurn() {
    notePoll()
    if background == .ended { startJob() }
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
