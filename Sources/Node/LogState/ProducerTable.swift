import ClusterProtocol
import Protobuf

/// The latest requests of each idempotent producer. Part of the replicated state. The leader uses this table to reject
/// invalid or repeated requests before it appends them. An entry in the log is never rejected (rule 24).
package struct ProducerTable: Equatable, Sendable {
  /// Consecutive requests of a producer that are in the same log entry.
  package struct Appended: Equatable, Sendable {
    package var sequence: UInt64
    package var count: UInt64
    package var baseOffset: UInt64
    package var index: UInt64
    /// Id of a named log, 0 for the default log, or `severalLogs`.
    package var log: UInt64

    package init(
      sequence: UInt64, count: UInt64, baseOffset: UInt64, index: UInt64, log: UInt64 = 0
    ) {
      self.log = log
      self.sequence = sequence
      self.count = count
      self.baseOffset = baseOffset
      self.index = index
    }
  }

  package struct Producer: Equatable, Sendable {
    /// The client identity that obtained the producer id. Only this identity may use the id.
    package var subject: String
    package var name: String
    package var epoch: UInt32
    /// The latest requests, in log order.
    package var appended: [Appended] = []
    /// Index of the last entry with requests of this producer, or else of the entry that assigned its epoch.
    package var lastIndex: UInt64

    /// Records a request in the entry at `index`, which may already hold earlier requests.
    package mutating func append(
      _ sequence: UInt64, count: UInt64, baseOffset: UInt64, index: UInt64, log: UInt64
    ) {
      lastIndex = index
      if let last = appended.last, last.index == index {
        appended[appended.count - 1].count += count
        return
      }
      appended.append(
        Appended(sequence: sequence, count: count, baseOffset: baseOffset, index: index, log: log))
      if appended.count > ProducerTable.remembered { appended.removeFirst() }
    }

    /// Number of this producer's remembered entries whose log index is higher than `index`.
    package func entries(after index: UInt64) -> Int {
      appended.reversed().prefix { $0.index > index }.count
    }

    package var nextSequence: UInt64 {
      appended.last.map { $0.sequence + $0.count } ?? 0
    }
  }

  /// The result of validating a request.
  package enum Verdict: Equatable, Sendable {
    case append
    /// The request is already in the log, starting at this offset.
    case duplicate(offset: UInt64)
    case refuse(ProducerRefusal)
  }

  /// Stands for the logs of an atomic append.
  package static let severalLogs = UInt64.max
  /// Number of log entries remembered per producer, to recognize repeated requests.
  package static let remembered = 64
  /// Maximum number of producers. Above it, the one that has been idle for longest is removed.
  package static let limit = 100_000
  /// Maximum number of producers per client identity (`subject`).
  package static let maxPerSubject = 1_000

  package private(set) var producers: [UInt64: Producer] = [:]
  private var subjects = WireMap<Subject>()
  private var seen = SeenQueue()

  /// The producers of one client identity.
  private struct Subject: Sendable {
    var count = 0
    var seen = SeenQueue()
    /// The producer ids by producer name.
    var names = NumberMap()
  }

  package init() {}

  /// Compares only `producers`, from which all other fields are derived.
  package static func == (left: ProducerTable, right: ProducerTable) -> Bool {
    left.producers == right.producers
  }

  init(_ states: [ProducerState]) {
    for state in states {
      guard let entry = state.producer else { continue }
      begin(
        id: entry.id, epoch: entry.epoch, subject: entry.subject, name: entry.name,
        index: state.lastIndex)
      producers[entry.id]?.appended = state.requestsAppended
    }
  }

  /// Visits the producers in the order of their ids, so that equal tables are serialized to the same bytes.
  func forEachState(_ body: (ProducerState) -> Void) {
    for id in producers.keys.sorted() {
      guard let producer = producers[id] else { continue }
      var state = ProducerState()
      state.producer = ProducerEntry(
        id: id, epoch: producer.epoch, subject: producer.subject, name: producer.name)
      state.lastIndex = producer.lastIndex
      state.requestsAppended = producer.appended
      body(state)
    }
  }

  /// Validates a request of `count` records against the state of its producer.
  package static func validate(
    _ stamp: ProducerStamp, count: UInt64, subject: String, log: UInt64, of producer: Producer?
  ) -> Verdict {
    guard let producer else { return .refuse(.unknown) }
    guard producer.subject.isExactly(subject) else { return .refuse(.notYours) }
    if stamp.epoch < producer.epoch {
      return .refuse(.fenced(epoch: producer.epoch))
    }
    guard stamp.epoch == producer.epoch else { return .refuse(.unknown) }
    let expected = producer.nextSequence
    if stamp.sequence == expected { return .append }
    if stamp.sequence > expected {
      return .refuse(.gap(expected: expected))
    }
    let holding = producer.appended.last { $0.sequence <= stamp.sequence }
    guard let holding, holding.log == log,
      stamp.sequence + count <= holding.sequence + holding.count
    else {
      return .refuse(.tooOld)
    }
    return .duplicate(offset: holding.baseOffset + stamp.sequence - holding.sequence)
  }

  /// Records the requests of an entry that is being applied.
  package mutating func note(
    _ stamp: ProducerStamp, count: UInt64, baseOffset: UInt64, index: UInt64, log: UInt64 = 0
  ) {
    producers[stamp.id]?.append(
      stamp.sequence, count: count, baseOffset: baseOffset, index: index, log: log)
  }

  /// The id and epoch for a producer that registers: the next epoch if its name exists, otherwise a new id.
  package func next(
    subject: String, name: String, index: UInt64, in histories: Histories = Histories()
  ) -> (id: UInt64, epoch: UInt32) {
    // An abandoned history may have given out the next epochs of an older id.
    if !name.isEmpty, let id = subjects[subject]?.names[name], id >= histories.current,
      let producer = producers[id], producer.epoch < .max
    {
      return (id, producer.epoch + 1)
    }
    return (histories.number(of: index), 0)
  }

  /// Applies an entry that assigned an id or a new epoch to a producer.
  package mutating func begin(
    id: UInt64, epoch: UInt32, subject: String, name: String, index: UInt64
  ) {
    // If a name gets a new id, the old id is removed.
    if !name.isEmpty, let before = subjects[subject]?.names[name], before != id {
      remove(before)
    }
    let isNew = producers[id] == nil
    producers[id] = Producer(subject: subject, name: name, epoch: epoch, lastIndex: index)
    if isNew { seen.add(id, at: index) }
    // The value is taken out of the map, so that it is changed in place and not copied.
    var own = subjects[subject].take() ?? Subject()
    if !name.isEmpty { own.names[name] = id }
    if isNew {
      own.count += 1
      own.seen.add(id, at: index)
    }
    // Which producer is removed depends only on the log, so that all servers remove the same one.
    let oldest = own.count > Self.maxPerSubject ? own.seen.oldest(in: producers) : nil
    subjects[subject] = own
    if let oldest { remove(oldest) }
    if producers.count > Self.limit, let oldest = seen.oldest(in: producers) { remove(oldest) }
  }

  private mutating func remove(_ id: UInt64) {
    guard let producer = producers.removeValue(forKey: id) else { return }
    seen.compact(producers.count, in: producers)
    guard var own = subjects[producer.subject].take() else { return }
    own.count -= 1
    guard own.count > 0 else { return }
    if !producer.name.isEmpty { own.names[producer.name] = nil }
    own.seen.compact(own.count, in: producers)
    subjects[producer.subject] = own
  }
}

extension ProducerState {
  fileprivate var requestsAppended: [ProducerTable.Appended] {
    get {
      var appended = appended.map {
        ProducerTable.Appended(
          sequence: $0.sequence, count: $0.count, baseOffset: $0.baseOffset, index: $0.index)
      }
      var last = ProducerTable.Appended(sequence: 0, count: 0, baseOffset: 0, index: 0)
      for place in stride(from: 0, to: requests.count - 3, by: 4) {
        last.sequence &+= last.count &+ requests[place]
        last.baseOffset &+= last.count &+ requests[place + 2]
        last.count = requests[place + 1]
        last.index &+= requests[place + 3]
        appended.append(last)
      }
      for (place, log) in zip(appended.indices, logs) { appended[place].log = log }
      return appended
    }
    set {
      if newValue.contains(where: { $0.log != 0 }) { logs = newValue.map(\.log) }
      requests.reserveCapacity(4 * newValue.count)
      var last = ProducerTable.Appended(sequence: 0, count: 0, baseOffset: 0, index: 0)
      for request in newValue {
        requests.append(request.sequence &- last.sequence &- last.count)
        requests.append(request.count)
        requests.append(request.baseOffset &- last.baseOffset &- last.count)
        requests.append(request.index &- last.index)
        last = request
      }
    }
  }
}
