import Mutants
import Replication
import Raft

/// Kafka's producers and their connections. They come and go, so that the small table of the servers is often full. Some
/// sleep until they are forgotten, with batches on their way.
struct SequenceClients {
  /// The place of one client at a time.
  private struct Seat {
    var client: SequenceClient?
    var node = 0
    /// The unanswered requests on the current connection.
    var inFlight: [SequenceAttempt] = []
    var filter = SequenceErrorFilter()
    var resends: ResendWatch = ResendWatch()
    /// The unanswered requests on the connection to a former leader, which the Java client keeps open.
    var former: [SequenceAttempt] = []
    var sleepsUntil: UInt64 = 0
  }

  static let logs = ["kafka-a", "kafka-b"]
  /// Time between two turns of the clients, in nanoseconds.
  private static let interval: UInt64 = 10_000_000
  private static let requestTimeout: UInt64 = 400_000_000

  static var limits: SequenceLimits {
    var limits = SequenceLimits()
    (limits.producers, limits.producersOfSubject) = (6, 4)
    (limits.window, limits.lifetime) = (Simulation.clockTolerance + Plan.second, 8 * Plan.second)
    return limits
  }

  var checker = SequenceChecker()
  var random: SeededRandom
  /// Whether the clients only complete their open batches.
  var isEnding = false
  private var seats = [Seat](repeating: Seat(), count: 3)
  /// Requests that have not arrived. Those of closed connections still do.
  private var travelling: [SequenceAttempt] = []
  private var unchecked: [SequenceAttempt] = []
  private var lastBatch: UInt64 = 0
  private var nextTurn: UInt64 = 0

  init(seed: UInt64) {
    random = SeededRandom(seed: ~seed &+ 1)
  }

  /// When `step` has something to do. Requests arrive between the turns, so that some find earlier ones uncommitted.
  var nextStep: UInt64 { travelling.reduce(nextTurn) { min($0, $1.arrival) } }
  var hasFreeSeat: Bool { seats.contains { $0.client == nil } }
  var isDone: Bool {
    checker.storedBatches > 0 && seats.allSatisfy { $0.client?.open.isEmpty ?? true }
  }

  mutating func addClient(id: UInt64) {
    let client = SequenceClient(
      id: id, random.oneIn(2) ? .java : .librdkafka, log: Self.logs[random.below(Self.logs.count)],
      subject: random.oneIn(3) ? "alice" : "bob")
    checker.add(client, id: id)
    if let place = seats.firstIndex(where: { $0.client == nil }) {
      seats[place] = Seat(client: client)
    }
  }

  mutating func checkAnswers() {
    for attempt in unchecked where attempt.answer != nil { checker.check(attempt) }
    unchecked.removeAll { $0.answer != nil }
  }

  /// Returns the requests that arrive now.
  /// - Parameter targets: the nodes that clients may take for the leader; not empty.
  mutating func step(at now: UInt64, targets: [Int]) -> [SequenceAttempt] {
    for place in seats.indices where now >= nextTurn {
      var seat = seats[place]
      guard let client = seat.client, isEnding || now >= seat.sleepsUntil else { continue }
      if client.isMisled || client.open.isEmpty && random.oneIn(40) {
        seat = Seat()
      } else if !isEnding, random.oneIn(600) {
        seat.sleepsUntil = now + Self.limits.window + random.below(2 * Plan.second)
      } else {
        receive(&seat, client, at: now, targets)
        send(&seat, client, at: now)
      }
      seats[place] = seat
    }
    if now >= nextTurn { nextTurn = now + Self.interval }
    let arrived = travelling.filter { $0.arrival <= now }
    travelling.removeAll { $0.arrival <= now }
    unchecked += arrived
    return arrived
  }

  private mutating func receive(
    _ seat: inout Seat, _ client: SequenceClient, at now: UInt64, _ targets: [Int]
  ) {
    let hasTimedOut = seat.inFlight.first.map { now > $0.arrival + Self.requestTimeout } ?? false
    if hasTimedOut || random.oneIn(targets.contains(seat.node) ? 40 : 5) {
      let node: Int = targets[random.below(targets.count)]
      let staysOpen: Bool = client.style == .java && !hasTimedOut && node != seat.node
      for attempt in seat.inFlight where !staysOpen { client.answered(attempt.batch, .retried) }
      seat = Seat(
        client: client, node: node, former: seat.former + (staysOpen ? seat.inFlight : []))
    }
    while !seat.former.isEmpty, random.oneIn(10) {
      let attempt: SequenceAttempt = seat.former.removeFirst()
      client.answered(attempt.batch, attempt.outcome == .other ? .other : .retried)
    }
    while var outcome = seat.inFlight.first?.outcome, !random.oneIn(4) {
      let attempt = seat.inFlight.removeFirst()
      if outcome == .other { seat.resends.settled(attempt.stamp, for: client.log, isStored: true) }
      if seat.filter.hides(outcome, in: client.log), !Mutant.sequenceErrorAfterRefusal.isOn {
        outcome = .retried
      }
      if outcome == .sequenceError { checker.checkSequenceError(attempt) }
      client.answered(attempt.batch, outcome)
    }
  }

  private mutating func send(_ seat: inout Seat, _ client: SequenceClient, at now: UInt64) {
    if !isEnding || checker.storedBatches == 0, random.oneIn(12) {
      for _ in 0...random.below(5) {
        lastBatch += 1
        client.addBatch(lastBatch, at: now, &random)
      }
    }
    for batch in client.takeBatchesToSend() {
      let delay = random.below(random.oneIn(50) ? Plan.second : Self.interval / 3)
      let attempt = SequenceAttempt(
        batch, of: client, to: seat.node, at: max(now, seat.inFlight.last?.arrival ?? 0) + delay)
      attempt.isOldest = seat.resends.arrived(
        attempt.stamp, count: UInt32(batch.count), for: client.log)
      attempt.mayOvertake = !seat.former.isEmpty || seat.inFlight.last?.mayOvertake == true
      checker.noteSent(batch)
      seat.inFlight.append(attempt)
      travelling.append(attempt)
    }
  }
}
