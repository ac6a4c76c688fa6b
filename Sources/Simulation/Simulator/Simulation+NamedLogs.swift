import ClusterProtocol
import CommitLog
import Replication
import LogState
import Raft
import SimulatedDisk

/// The clients of named logs. They have a random stream of their own, and are active in half of all runs: the others test
/// clusters that have only the default log.
struct NamedClients {
  /// An append to one log or, atomically, to several.
  final class Append: AppendCaller {
    /// The values for each log; nil stands for the default log.
    var requests: [(log: String?, values: [UInt64], expected: UInt64?)] = []
    var stamp: ProducerStamp?
    var stream: StreamWrite?
    /// Simulated time of the first attempt.
    var began: UInt64 = 0
    /// The offsets of the first acknowledgement.
    var offsets: [UInt64]?

    let subject = ""
    var cut: LogFailure?
    var hasUnanswered: Bool { false }
    /// The answers that the simulation has not checked yet.
    var answers: [Result<UInt64, LogFailure>] = []

    func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
      answers += requests.map { .success($0.firstOffset) }
    }

    func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
      answers.append(.failure(failure))
    }
  }

  struct Place: Hashable {
    var log: UInt64
    var offset: UInt64
  }

  static let names = ["a", "b", "c", "d", "e"]

  var random: SeededRandom
  /// Appends that wait for their answer.
  var open: [Append] = []
  /// The append of each value.
  var appends: [UInt64: Append] = [:]
  /// The value that clients saw at each place, and the place of each value.
  var values: [Place: UInt64] = [:]
  var places: [UInt64: Place] = [:]
  /// The stamp for the idempotent producer's next request; nil before it has an id.
  var stamp: ProducerStamp?
  /// Its request that is not acknowledged yet, or else its last one.
  var current: Append?
  var streamWriter = StreamWriter()
  /// The consumer of all logs: its position, the node that it reads from, and the next offset of each log.
  var position: OrderPosition?
  var node = 0
  var next: [UInt64: UInt64] = [:]
}

extension Simulation {
  var hasNamedLogs: Bool { draws.has(.namedLogs) }

  /// Lets one client of named logs do something.
  mutating func useNamedLogs() {
    queue.add(.namedLogs, at: now + 5_000_000 + named.random.below(30_000_000 as UInt64))
    let node = named.random.oneIn(5) ? named.random.below(nodes.count) : leader
    guard let node, let replica = nodes[node].replica, nodes[node].pausedUntil <= now
    else { return }
    clock.set(now)
    switch named.random.below(24) {
    case 20...: writeStream(node, replica)
    case 0..<3: changeLog(node, replica)
    case 3..<6: repeatOrAppend(node, replica)
    case 6..<16: send((0...named.random.below(3)).map { _ in newAppend(replica) }, node, replica)
    case 16..<19: return consumeInOrder()
    default: return readLogs(named.random.below(nodes.count))
    }
    endTurn(node)
  }

  private mutating func anyName() -> String {
    NamedClients.names[named.random.below(NamedClients.names.count)]
  }

  private mutating func changeLog(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    let name = anyName()
    let action: LogRequest.Action
    var settings = LogSettings()
    // The last log is kept long, so that it pins segments.
    let isKept = draws.has(.packs) && name == NamedClients.names.last
    if isKept, replica.latest.logs[name] != nil, !named.random.oneIn(30) { return }
    switch (replica.latest.logs[name], named.random.below(8)) {
    case (nil, _) where isKept:
      action = .create(LogSettings(retentionBytes: -1, retentionMs: -1), ifNotExists: true)
    case (nil, let choice):
      settings = LogSettings(
        retentionBytes: choice % 3 == 0 ? 600 : -1, retentionMs: choice % 3 == 1 ? 700 : -1)
      settings.retentionRecords = choice % 3 == 2 ? 7 : -1
      settings.expires = choice == 7 ? WallClock(clock).now + Plan.second : 0
      action = .create(settings, ifNotExists: choice < 4)
    case (_, 0): action = .close
    case (let log?, 1), (let log?, 2):
      settings.readOnly = log.settings.readOnly > 0 ? -1 : 1
      action = .update(settings)
    case (let log?, 3), (let log?, 4), (let log?, 5):
      let offset =
        log.offsets.upperBound - min(log.offsets.upperBound, named.random.below(4 as UInt64))
      oracle.truncations.append((name, offset))
      action = .truncate(before: offset)
    default: action = .delete
    }
    let id = workload.newOperation(.moveStart)
    submit(.changeLog(LogRequest(name, action)), id: id, to: replica)
  }

  // MARK: Appending

  private mutating func newAppend(_ replica: Replica<SimulatedDisk>) -> NamedClients.Append {
    let append = NamedClients.Append()
    append.began = now
    for _ in 0..<(named.random.oneIn(3) ? 3 : 1) {
      let log = !append.requests.isEmpty && named.random.oneIn(3) ? nil : anyName()
      guard !append.requests.contains(where: { $0.log == log }) else { continue }
      let values = (0...named.random.below(3)).map { _ in
        workload.lastValue += 1
        workload.isIdempotent.append(false)
        named.appends[workload.lastValue] = append
        return workload.lastValue
      }
      let end =
        log.map { replica.latest.logs[$0]?.offsets.upperBound ?? 0 }
        ?? replica.latest.tail.nextOffset
      append.requests.append(
        (log, values, named.random.oneIn(8) ? end + named.random.below(2 as UInt64) : nil))
    }
    return append
  }

  /// The idempotent producer repeats its request until it is answered, and sometimes afterwards.
  private mutating func repeatOrAppend(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    guard let stamp = named.stamp else {
      let id = workload.newOperation(.initNamedProducer)
      return carryOut(
        node, replica.request(.initProducer(subject: "", name: ""), id: id, at: instant))
    }
    let append = NamedClients.Append()
    if let last = named.current, last.stamp == stamp || named.random.oneIn(3) {
      (append.requests, append.stamp, append.began) = (last.requests, last.stamp, last.began)
      return send([append], node, replica)
    }
    let new = newAppend(replica)
    new.stamp = stamp
    named.current = new
    send([new], node, replica)
  }

  mutating func send(
    _ appends: [NamedClients.Append], _ node: Int, _ replica: Replica<SimulatedDisk>
  ) {
    let batch = AppendBatch()
    for append in appends {
      for (place, request) in append.requests.enumerated() {
        if let stream = append.stream, let log = request.log {
          batch.begin()
          for value in request.values {
            Record(value: withUnsafeBytes(of: value) { Array($0) }).withFields(batch.add)
          }
          batch.keep(stream, bytes: 0, log: log, for: append)
          continue
        }
        let isBusy =
          draws.has(.busyLogs) && request.log != nil && request.log != NamedClients.names.last
        if isBusy { verdict.count("large appends to named logs") }
        let padding: [UInt8] = self.padding(isBusy ? 2_000 : 0)
        batch.add(
          request.values.map { value in
            Record(value: withUnsafeBytes(of: value) { Array($0) } + padding)
          },
          log: request.log, isAtomic: append.requests.count > 1,
          condition: .init(
            producer: place == 0 ? append.stamp : nil, expectedOffset: request.expected),
          for: append)
      }
    }
    named.open += appends
    carryOut(node, replica.append(batch, at: instant))
  }

  /// Checks the answers that have arrived: the same for all requests of an append, with committed offsets.
  mutating func checkNamedAnswers(_ node: Int) {
    let answered = named.open.filter { !$0.answers.isEmpty }
    named.open.removeAll { !$0.answers.isEmpty || $0.began + 20 * Plan.second < now }
    for attempt in answered {
      guard let append = named.appends[attempt.requests[0].values[0]] else { continue }
      let offsets = attempt.answers.compactMap { try? $0.get() }
      guard attempt.answers.count == append.requests.count,
        offsets.isEmpty || offsets.count == append.requests.count
      else {
        return oracle.fail("n\(node + 1) answers an atomic append by half: \(attempt.answers)")
      }
      if append.stream != nil {
        streamAnswered(append, attempt.answers[0], by: node)
      } else if case .failure(let failure) = attempt.answers[0] {
        refused(append, failure)
      } else {
        acknowledged(append, at: offsets, by: node)
      }
    }
  }

  private mutating func refused(_ append: NamedClients.Append, _ failure: LogFailure) {
    guard let stamp = append.stamp else {
      if failure.isNotWritten {
        for value in append.requests.flatMap(\.values) { workload.refused.insert(value) }
      }
      return
    }
    // An earlier attempt may still arrive, so the sequence cannot be used for other records: the producer gets a new id.
    switch failure {
    case .log, .offsetMismatch, .producer:
      if named.stamp == stamp { (named.stamp, named.current) = (nil, nil) }
    default: break
    }
  }

  mutating func acknowledged(
    _ append: NamedClients.Append, at offsets: [UInt64], by node: Int
  ) {
    guard append.offsets ?? offsets == offsets else {
      return oracle.fail(
        "a repeated append is acknowledged at \(offsets), before at \(append.offsets ?? [])")
    }
    guard append.offsets == nil else { return verdict.repeats += 1 }
    append.offsets = offsets
    verdict.namedAppends += 1
    if append.stamp != nil, append.stamp == named.stamp {
      named.stamp?.sequence += UInt64(append.requests.flatMap(\.values).count)
    }
    for (request, offset) in zip(append.requests, offsets) {
      mix(offset)
      if offset != request.expected ?? offset {
        oracle.fail("n\(node + 1) ignores an expected offset")
      }
      guard let name = request.log else {
        for (place, value) in request.values.enumerated() {
          workload.acknowledge(value, at: offset + UInt64(place))
        }
        continue
      }
      // The answer does not say which log of this name has the records.
      let end = offset + UInt64(request.values.count)
      let logs = oracle.created.filter {
        $0.name == name && oracle.deleted[$0.id] ?? .max >= append.began
          && oracle.partsOfLog[$0.id]?.last?.part.endOffset ?? 0 >= end
      }
      if logs.isEmpty {
        oracle.fail("n\(node + 1) acknowledges offset \(offset) of \(name), which is not committed")
      }
      guard logs.count == 1 else { continue }
      for (place, value) in request.values.enumerated() {
        note(value, at: .init(log: logs[0].id, offset: offset + UInt64(place)))
      }
    }
  }

  /// Checks that a value has one place, and a place one value.
  private mutating func note(_ value: UInt64, at place: NamedClients.Place) {
    if named.values.updateValue(value, forKey: place) ?? value != value {
      oracle.fail("offset \(place.offset) of log \(place.log) has had two values")
    }
    let before = named.places.updateValue(place, forKey: value) ?? place
    // A request to create a stream that arrives after its deletion creates it again. Other late requests then go to the new log.
    let mayBeAgain = named.appends[value]?.stream != nil && before.log != place.log
    if before != place, !mayBeAgain {
      oracle.fail("the value \(value) is at two places, \(before) and \(place)")
    }
    if workload.refused.contains(value) {
      oracle.fail("the value \(value) was reported as not written")
    }
  }

  // MARK: Reading

  mutating func check(_ records: [Record], from offset: UInt64, of log: NamedLog) {
    if SequenceClients.logs.contains(log.name) { return checkSequences(records, of: log.id) }
    if TopicClients.owns(log.name) { return checkTopics(records, of: log.id) }
    guard !GroupJob.owns(log.name), !JobBook.owns(log.name), log.name != StateKind.log,
      log.name != GuardClients.log, !HoldClients.logs.contains(log.name)
    else {
      return
    }
    for (place, record) in records.enumerated() {
      let value = record.value.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
      guard record.offset == offset + UInt64(place),
        named.appends[value]?.requests.contains(where: {
          $0.log == log.name && $0.values.contains(value)
        }) == true
      else {
        return oracle.fail(
          "offset \(offset + UInt64(place)) of \(log.name) has a record from elsewhere")
      }
      note(value, at: .init(log: log.id, offset: record.offset))
    }
  }

  /// Reads all records of all named logs on a node.
  mutating func readLogs(_ node: Int, mustBeComplete: Bool = false) {
    guard let replica = nodes[node].replica else { return }
    let reader = LogReader(replica.engine, reach: .bucket)
    readKeyedLogs(node, mustBeComplete: mustBeComplete)
    readQueues(node, mustBeComplete: mustBeComplete)
    for log in replica.applied.logs.all where !KeyedClients.owns(log.name) && !log.belongsToQueue {
      var cursor = LogCursor(nextOffset: log.offsets.lowerBound)
      while cursor.nextOffset < log.offsets.upperBound {
        let offset = cursor.nextOffset
        var records: [Record] = []
        do throws(CommitLogError) {
          _ = try reader.read(
            &cursor, of: log.parts, limit: .max, maxRecords: 2, maxBytes: .max
          ) {
            records = $0.decoded
          }
          check(records, from: offset, of: log)
        } catch .offsetTruncated(_, let start)
          where isDeleted(offset, of: log) && mayLack(offset, of: log, replica) || hasLateSnapshots
        {
          cursor = LogCursor(nextOffset: start)
        } catch .incomplete where mustBeComplete {
          return oracle.fail(
            "n\(node + 1) cannot read offset \(offset) of \(log.name) at the end of the run")
        } catch {
          return failedToRead(node, error)
        }
      }
    }
  }

  /// Whether a committed entry has deleted a record. A node that has installed a snapshot may not have that entry yet.
  private func isDeleted(_ offset: UInt64, of log: NamedLog) -> Bool {
    oracle.newest.logs[log.id].map { offset < $0.offsets.lowerBound } ?? true
  }

  mutating func failedToRead(_ node: Int, _ error: CommitLogError) {
    if case .incomplete = error { return }
    if isStoreFailure(error) { return }
    if case .corrupt = error, mayRot(node) { return foundDamage(node, error) }
    oracle.fail("n\(node + 1) cannot read a named log: \(error)")
  }

  /// Lets the consumer of all logs read some records. It must see each once, in order, and atomic appends in one entry.
  private mutating func consumeInOrder() {
    if named.random.oneIn(10) { named.node = named.random.below(nodes.count) }
    let node = named.node
    guard let replica = nodes[node].replica, nodes[node].pausedUntil <= now else { return }
    let (reader, start) = (
      OrderReader(replica.engine, reach: .bucket),
      max(replica.applied.start.offset, replica.engine.offsets.lowerBound)
    )
    let logs = OrderReader<SimulatedDisk>.Logs(
      replica.applied.logs, index: replica.applied.position.index,
      default: start..<max(start, replica.committedEnd))
    // Logs with gaps have their own readers, and no prefix matches a queue.
    func isWanted(_ log: LogLabel) -> Bool {
      !KeyedClients.owns(log.name) && !JobBook.owns(log.name) && log.name != GuardClients.log
    }
    var found: [(log: LogLabel, lost: UInt64, first: UInt64, records: [Record], index: UInt64)] =
      []
    do throws(CommitLogError) {
      var position =
        if let position = named.position { position } else {
          try reader.earliest(logs, isWanted)
        }
      if try reader.skipRemoved(&position, logs, isWanted) { named.next = [:] }
      var left = 1 + named.random.below(400)
      defer { named.position = position }
      try reader.read(&position, through: .max, logs, isWanted) {
        guard left > 0 else { return nil }
        let run = $0.run.prefix(maxRecords: left, maxBytes: .max)
        found.append(($0.log, $0.lost, run.firstOffset, run.decoded, $0.position(after: 0).index))
        left -= run.count
        return run.count
      }
    } catch {
      failedToRead(node, error)
    }
    for each in found {
      let id = each.log.id
      if let next = named.next[id], next + each.lost != each.first {
        oracle.fail(
          "the consumer of all logs gets offset \(each.first) of log \(id) after \(each.lost) lost, not \(next)"
        )
      }
      named.next[id] = each.first + UInt64(each.records.count)
      verdict.consumed += each.records.count
      guard let log = logs.named[id: id], let record = each.records.first else { continue }
      check(each.records, from: each.first, of: log)
      let append = named.appends[record.value.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }]
      let stored =
        (oracle.parts[each.index]?.count ?? 0)
        + (oracle.committed[Int(each.index - 1)].count > 0 ? 1 : 0)
      if let count = append?.requests.count, count > 1, stored != count {
        oracle.fail("entry \(each.index) has \(stored) of the \(count) logs of an atomic append")
      }
    }
  }
}
