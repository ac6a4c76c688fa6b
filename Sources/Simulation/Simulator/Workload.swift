import ClusterProtocol
import LogState
import Raft
import CommitLog
import Replication
import SimulatedDisk

/// The simulated clients, and all responses that they got from servers.
struct Workload {
  /// A client that appends records. An idempotent producer has one request in flight and retries it until it is
  /// answered. A plain producer pipelines its requests and never retries.
  struct Producer {
    var isIdempotent: Bool
    /// Producer id and epoch of an idempotent producer; nil before InitProducer has succeeded.
    var stamp: ProducerStamp?
    /// The node that the producer takes for the leader.
    var target = 0
    var sequence: UInt64 = 0
    /// The values in the current request of an idempotent producer.
    var values: [UInt64] = []
    /// The last acknowledged request of an idempotent producer.
    var last: Written?
    /// The outcome of the last attempt is unknown, so the next request repeats it.
    var isRetry = false
    /// Number of requests in flight.
    var outstanding = 0
    /// The stream for the producer's requests.
    var call: SimulatedCall?
  }

  /// A request that is in the log.
  struct Written {
    var values: [UInt64]
    var sequence: UInt64
    /// First offset of the request; nil while the client does not know it.
    var offset: UInt64?
  }

  enum Operation {
    case produce(producer: Int, values: [UInt64])
    case initProducer(producer: Int)
    /// A deliberate repeat of a request that is in the log, or that is just before this one in the same batch.
    case again(producer: Int, Written)
    case read(node: Int, acknowledgedBefore: UInt64)
    case change
    /// A command that moves the start of a log, or changes a named log.
    case moveStart
    case initNamedProducer
    /// A command for `SequenceClients`.
    case sequences
    case cursor(CursorChange)
    case users([AccessChange])
    indirect case group(WorkerPool.Message)
    indirect case kafkaGroup(KafkaConsumers.Call)
    /// A command of `TopicClients`, with its number.
    case topics(UInt64)
    case transaction(TransactionCall)
    case queue(QueueCall)
  }

  var producers: [Producer]
  var operations: [UInt64: Operation] = [:]
  var lastOperation: UInt64 = 0
  var lastValue: UInt64 = 0
  /// For each offset, the value that clients saw there in an acknowledgement or a read; 0 = none.
  var acknowledged: [UInt64] = []
  /// For each value, whether an idempotent producer wrote it. The log may contain such a value only once.
  var isIdempotent = [false]
  /// The offset after the highest acknowledged one.
  var acknowledgedEnd: UInt64 = 0
  /// Values whose request failed as certainly not written. They must never appear in the log.
  var refused: Set<UInt64> = []
  let inbox = SimulatedCall.Inbox()
  var calls: [SimulatedCall] = []
  var cursor = CursorClients()
  var consumers = (0..<Simulation.consumers).map { Consumer(node: $0) }
  var timeLookUps: [TimeLookUp] = []
  /// Simulated time until which producers send nothing new, in nanoseconds.
  var idleUntil: UInt64 = 0
  /// The same for the clients of the cursor.
  var silentUntil: UInt64 = 0
  var random: SeededRandom

  init(random: SeededRandom) {
    self.random = random
    producers = (0..<6).map { Producer(isIdempotent: $0 % 2 == 0) }
  }

  mutating func newOperation(_ operation: Operation) -> UInt64 {
    lastOperation += 1
    operations[lastOperation] = operation
    return lastOperation
  }

  /// One to three new values. Values count from 1, and each is used once.
  mutating func newValues(isIdempotent: Bool) -> [UInt64] {
    let count = 1 + random.below(3)
    let values = (0..<count).map { lastValue + UInt64($0) + 1 }
    lastValue += UInt64(count)
    self.isIdempotent += repeatElement(isIdempotent, count: count)
    return values
  }

  /// The value that clients saw at `offset`; nil if none did.
  func knownValue(at offset: UInt64) -> UInt64? {
    guard offset < acknowledged.count, acknowledged[Int(offset)] != 0 else { return nil }
    return acknowledged[Int(offset)]
  }

  mutating func acknowledge(_ value: UInt64, at offset: UInt64) {
    // Other checks report offsets that are out of range.
    guard offset <= lastValue else { return }
    while acknowledged.count <= offset { acknowledged.append(0) }
    acknowledged[Int(offset)] = value
  }
}

extension Simulation {
  static let requestTimeout: UInt64 = 2_000_000_000
  /// Delay in nanoseconds after which a client learns that a server refuses connections.
  private static let refusalDelay: UInt64 = 5_000_000
  /// Maximum number of requests in flight of a plain producer. It sends fewer within the request timeout, so this limit
  /// does not slow it down even if no request is answered.
  private static let maxOutstanding = 96

  mutating func produce(_ number: Int) {
    freeSpace()
    if now < workload.idleUntil {
      return queue.add(.producer(number), at: workload.idleUntil + pause(number))
    }
    if workload.producers[number].isIdempotent {
      produceIdempotent(number)
    } else {
      // Sometimes sends two requests in one batch, which may then share a log entry.
      let count = workload.random.oneIn(8) ? 2 : 1
      queue.add(.producer(number), at: now + UInt64(count) * pause(number))
      if workload.producers[number].outstanding < Simulation.maxOutstanding {
        write(number, (0..<count).map { _ in workload.newValues(isIdempotent: false) })
      }
    }
  }

  private mutating func produceIdempotent(_ number: Int) {
    guard workload.producers[number].outstanding == 0 else { return }
    guard var stamp = workload.producers[number].stamp else { return initProducer(number) }
    if !workload.producers[number].isRetry {
      if let last = workload.producers[number].last, workload.random.oneIn(8) {
        return writeDuplicate(number, last, stamp)
      }
      workload.producers[number].values = workload.newValues(isIdempotent: true)
    }
    stamp.sequence = workload.producers[number].sequence
    // Sometimes the batch has the request twice. The server must find the duplicate although neither is committed.
    let twice = workload.random.oneIn(8)
    write(number, [workload.producers[number].values], stamp, twice: twice)
  }

  private mutating func write(
    _ number: Int, _ requests: [[UInt64]], _ stamp: ProducerStamp? = nil, twice: Bool = false
  ) {
    verdict.proposed += requests.count
    var sent = requests.map { values in
      ProduceRequest(
        operation: workload.newOperation(.produce(producer: number, values: values)),
        records: records(values), stamp: stamp)
    }
    if twice, let first = requests.first, let stamp {
      let written = Workload.Written(values: first, sequence: stamp.sequence, offset: nil)
      let id = workload.newOperation(.again(producer: number, written))
      sent.append(ProduceRequest(operation: id, records: records(first), stamp: stamp))
    }
    if let node = reach(number, sent.map(\.operation)) { send(sent, by: number, to: node) }
  }

  /// Repeats an acknowledged request, as after a lost response. The server must return its offset and append nothing.
  private mutating func writeDuplicate(
    _ number: Int, _ last: Workload.Written, _ stamp: ProducerStamp
  ) {
    let id = workload.newOperation(.again(producer: number, last))
    let stamp = ProducerStamp(id: stamp.id, epoch: stamp.epoch, sequence: last.sequence)
    let request = ProduceRequest(operation: id, records: records(last.values), stamp: stamp)
    if let node = reach(number, [id]) { send([request], by: number, to: node) }
  }

  private func records(_ values: [UInt64]) -> [Record] {
    values.map { value in
      let bytes = withUnsafeBytes(of: value.littleEndian) { Array($0) }
      // The size depends only on the value, so that a retry sends identical records.
      var own = SeededRandom(seed: value ^ options.seed)
      guard plan.conditions.largestRecord > 0, own.oneIn(Simulation.largeRecordsOneIn) else {
        return Record(value: bytes + padding(hasFiniteDisks && !beginsBelowFloor ? 64 : 0))
      }
      let more = own.below(plan.conditions.largestRecord)
      return Record(value: bytes + repeatElement(UInt8(truncatingIfNeeded: value), count: more))
    }
  }

  private static let largeRecordsOneIn = 500

  private mutating func initProducer(_ number: Int) {
    let id = workload.newOperation(.initProducer(producer: number))
    guard let node = reach(number, [id]), let replica = nodes[node].replica else { return }
    clock.set(now)
    carryOut(
      node, replica.request(.initProducer(subject: "", name: "p\(number)"), id: id, at: instant))
    endTurn(node)
  }

  /// Records requests as sent, and returns the node that receives them; nil if that node is down or stopped.
  private mutating func reach(_ number: Int, _ ids: [UInt64]) -> Int? {
    workload.producers[number].outstanding += ids.count
    let node = workload.producers[number].target
    let wait = nodes[node].isUp ? Simulation.requestTimeout : Simulation.refusalDelay
    for id in ids { queue.add(.timeout(operation: id), at: now + wait) }
    return nodes[node].isUp && nodes[node].pausedUntil <= now ? node : nil
  }

  /// Handles the response to an append request. Returns whether it acknowledges new records.
  mutating func resolved(_ node: Int, _ id: UInt64, _ outcome: ProduceOutcome) -> Bool {
    // The client ignores responses to requests that have timed out.
    switch workload.operations.removeValue(forKey: id) {
    case .produce(let producer, let values)?:
      produced(node, producer, values, outcome)
      if case .appended = outcome { return true }
    case .again(let producer, let written)?: repeated(node, producer, written, outcome)
    case let other?: oracle.fail("\(other) got the response of an append request: \(outcome)")
    case nil: break
    }
    return false
  }

  mutating func resolved(_ id: UInt64, _ outcome: CommandOutcome) {
    switch workload.operations.removeValue(forKey: id) {
    case .initProducer(let producer)?:
      if case .producer(let id, let epoch) = outcome {
        workload.producers[producer].stamp = ProducerStamp(id: id, epoch: epoch, sequence: 0)
        workload.producers[producer].sequence = 0
        workload.producers[producer].last = nil
        workload.producers[producer].isRetry = false
      } else {
        changeTarget(producer)
      }
      answered(producer)
    case .initNamedProducer?:
      guard case .producer(let id, let epoch) = outcome, named.stamp == nil else { return }
      named.stamp = ProducerStamp(id: id, epoch: epoch, sequence: 0)
    case .sequences?: if case .producer(let id, _) = outcome { sequences?.addClient(id: id) }
    case .cursor(let change)?: committedCursor(change, outcome)
    case .users(let changes)?: changedUsers(changes, outcome)
    case .group(let message)?: group?.answered(message, outcome, at: now)
    case .kafkaGroup(let call)?: answered(call, outcome)
    case .transaction(let call)?: answered(call, outcome)
    case .queue(let call)?: answered(call, outcome)
    case .topics(let number)?: topics?.answered(number, outcome, at: now)
    case .change?: if outcome == .done { verdict.changes += 1 }
    case .moveStart?, nil: break
    case let other?: oracle.fail("\(other) got the response of a command: \(outcome)")
    }
  }

  private mutating func produced(
    _ node: Int, _ producer: Int, _ values: [UInt64], _ outcome: ProduceOutcome
  ) {
    switch outcome {
    case .appended(let offset, let isDuplicate):
      acknowledge(node, offset, values, isDuplicate: isDuplicate)
      if workload.producers[producer].isIdempotent {
        let sequence = workload.producers[producer].sequence
        workload.producers[producer].last = Workload.Written(
          values: values, sequence: sequence, offset: offset)
      }
      workload.producers[producer].sequence += UInt64(values.count)
      workload.producers[producer].isRetry = false
    case .refused(.producer(let why)):
      if why == .unknown { checkUnknown(node, producer) }
      // The producer id was fenced by a newer epoch or has expired. The producer gets a new one, and the outcome of its
      // last request stays unknown.
      workload.producers[producer].stamp = nil
      workload.producers[producer].isRetry = false
    case .refused(let failure):
      if case .diskFull = failure { verdict.count("writes refused for space") }
      if failure.isNotWritten, !workload.producers[producer].isIdempotent {
        workload.refused.formUnion(values)
      }
      workload.producers[producer].isRetry = true
      changeTarget(producer)
    }
    answered(producer)
  }

  private mutating func repeated(
    _ node: Int, _ producer: Int, _ written: Workload.Written, _ outcome: ProduceOutcome
  ) {
    // A duplicate within one batch must get the offset of the request before it.
    var expected = written.offset
    if expected == nil, let last = workload.producers[producer].last,
      last.sequence == written.sequence
    {
      expected = last.offset
    }
    switch outcome {
    case .appended(let offset, true) where offset == expected: verdict.repeats += 1
    // The first request timed out, so its offset is not known.
    case .appended(_, true) where expected == nil: break
    case .appended(let offset, _):
      let known = expected.map { "was acknowledged at \($0)" } ?? "is earlier in the same batch"
      oracle.fail("n\(node + 1) appends a duplicate at offset \(offset), the request \(known)")
    case .refused(.producer(.unknown)): checkUnknown(node, producer)
    case .refused: changeTarget(producer)
    }
    answered(producer)
  }

  /// Checks that a server rejects a producer as unknown only if its log does not contain the producer.
  private mutating func checkUnknown(_ node: Int, _ producer: Int) {
    guard let stamp = workload.producers[producer].stamp, let replica = nodes[node].replica else {
      return
    }
    let known = oracle.state(at: min(oracle.lastCommitted, replica.applied.tail.nextIndex - 1))
    if known.producers.contains(where: { $0.id == stamp.id && $0.epoch == stamp.epoch }) {
      oracle.fail("n\(node + 1) does not know producer \(stamp.id), which is in its log")
    }
  }

  /// Producers from this number on stay with a server that does not lead: it passes on their requests.
  private static let firstLoyal = 4

  private mutating func changeTarget(_ producer: Int) {
    guard producer < Simulation.firstLoyal else {
      return workload.producers[producer].target = workload.random.below(nodes.count)
    }
    let target = workload.producers[producer].target
    let leader = nodes[target].replica?.core.leader.map(number)
    let other = workload.random.below(nodes.count)
    workload.producers[producer].target = leader == target ? other : leader ?? other
  }

  /// Random time until a producer's next request. The plain producers together send about 103 requests per second,
  /// enough load for a run to count whatever fails. The idempotent ones test ordering, which needs fewer.
  private mutating func pause(_ producer: Int) -> UInt64 {
    let most: UInt64 = workload.producers[producer].isIdempotent ? 215_000_000 : 48_000_000
    return 5_000_000 + workload.random.below(most)
  }

  private mutating func answered(_ producer: Int) {
    workload.producers[producer].outstanding -= 1
    guard workload.producers[producer].isIdempotent, workload.producers[producer].outstanding == 0
    else { return }
    queue.add(.producer(producer), at: now + pause(producer))
  }

  mutating func timeOut(_ id: UInt64) {
    guard let operation = workload.operations.removeValue(forKey: id) else { return }
    switch operation {
    case .produce(let producer, _):
      workload.producers[producer].isRetry = true
      changeTarget(producer)
      answered(producer)
    case .initProducer(let producer), .again(let producer, _):
      changeTarget(producer)
      answered(producer)
    case .read, .change, .moveStart, .cursor, .users, .initNamedProducer, .sequences, .group,
      .kafkaGroup,
      .topics, .transaction, .queue:
      break
    }
  }
}
