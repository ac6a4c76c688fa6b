import AccessGate
import ReplicaAccess
import KafkaWire
import LogOperations
import NIOCore

/// The partitions that a connection fetches. Those at their log's end stay watched between requests, so that a request costs
/// only what has changed.
///
/// A client that asks for a session (KIP-227) sends and gets only the changes. Other clients name all partitions each time.
final class FetchSession: KafkaConnectionState {
  /// What the answer for a partition depends on, besides its log.
  private struct Conditions: Equatable {
    let term: UInt64
    let mayServe: Bool
    let rules: UInt64
    let expiry: Int
    let isolation: IsolationLevel
  }

  /// Partitions that a closed connection gives up in one turn.
  private static let releasedAtOnce: Int = 2_000

  /// 0 unless the client has asked for a session.
  private(set) var id: Int32 = 0
  /// Counts the requests.
  private(set) var request: Int = 0
  /// That of the current request.
  private(set) var isolation: IsolationLevel = .readUncommitted
  /// Called when a partition becomes due.
  var onDue: (() -> Void)?
  private let loop: KafkaLoop
  private let memory: ConnectionMemory
  private var nextEpoch: Int32 = 0
  private var hasTopicIDs: Bool = false
  private var conditions: Conditions?
  private var topics: [SessionTopic.Name: SessionTopic] = [:]
  private var count: Int = 0
  /// Those that a request has to look at.
  private var due: CircularBuffer<SessionPartition> = CircularBuffer()
  private var takenCount: Int = 0

  init(_ loop: KafkaLoop, _ memory: ConnectionMemory) { (self.loop, self.memory) = (loop, memory) }

  var isEmpty: Bool { count == 0 }
  /// Whether partitions remember where their reads have stopped, in memory that is not counted.
  var keepsStops: Bool { count <= 256 }
  var nextDue: SessionPartition? { due.first }
  var hasDue: Bool { !due.isEmpty }

  // MARK: A request's changes

  /// Begins or continues the session. Returns why the client has to begin a new one; nil if it need not.
  func admit(_ new: KafkaFetchRequest, _ isolation: IsolationLevel, hasTopicIDs: Bool)
    -> KafkaErrorCode?
  {
    precondition(takenCount == 0, "the last Fetch has kept \(takenCount) partitions")
    if new.sessionEpoch > 0 {
      guard id != 0, new.sessionId == id, count <= KafkaReader.maxElements else {
        return .fetchSessionIdNotFound
      }
      guard new.sessionEpoch == nextEpoch else { return .invalidFetchSessionEpoch }
      guard hasTopicIDs == self.hasTopicIDs else { return .fetchSessionTopicIdError }
    } else {
      id = new.sessionEpoch == 0 && !new.topics.isEmpty ? Int32.random(in: 1 ... .max) : 0
    }
    nextEpoch = new.sessionEpoch == .max ? 1 : new.sessionEpoch + 1
    (self.hasTopicIDs, self.isolation) = (hasTopicIDs, isolation)
    request += 1
    return nil
  }

  /// - Parameter done: gets the partitions of a request that names all, each once; nil if it names only changes.
  func update(
    by new: KafkaFetchRequest, _ call: AnyKafkaCall,
    then done: @escaping ([SessionPartition]?) -> Void
  ) {
    call.map(new.topics) { [self] asked -> [SessionPartition] in
      let name: SessionTopic.Name = SessionTopic.Name(text: asked.topic, id: asked.topicId)
      let topic: SessionTopic = topics[name] ?? SessionTopic(name)
      return asked.partitions.compactMap { put($0, of: topic, call) }
    } then: { [self] lists in
      let named: [SessionPartition]? = new.sessionEpoch > 0 ? nil : Array(lists.joined())
      call.map(named == nil ? new.forgottenTopicsData : [], forget) { [self] _ in
        call.map(named.map(others) ?? [], remove) { [self] _ in
          checkConditions(mayServe: ReplicaSelector.of(call).mayServe)
          done(named)
        }
      }
    }
  }

  /// Returns nil if the request has named the partition before.
  private func put(
    _ asked: KafkaFetchRequest.Partition, of topic: SessionTopic, _ call: AnyKafkaCall
  ) -> SessionPartition? {
    guard !call.isOver else { return nil }
    let known: SessionPartition? = topic.partitions[asked.partition]
    let partition: SessionPartition = known ?? SessionPartition(topic, asked, self)
    guard exchange(&partition.lastNamedBy, with: request) != request else { return nil }
    if known == nil {
      guard memory.reserve(partition.bytes) else {
        loop.core.limitReports.note("limits.memoryBytes", reachedBy: call.subject)
        call.closeConnection("the server has no memory for the partitions of a Fetch")
        return nil
      }
      if topic.partitions.isEmpty { topics[topic.name] = topic }
      (topic.partitions[asked.partition], count) = (partition, count + 1)
    }
    let old: KafkaFetchRequest.Partition = exchange(&partition.asked, with: asked)
    if known == nil || old.fetchOffset != asked.fetchOffset
      || old.currentLeaderEpoch != asked.currentLeaderEpoch
    {
      makeDue(partition)
    }
    return partition
  }

  private var all: [SessionPartition] { topics.values.flatMap(\.partitions.values) }

  private func others(than named: [SessionPartition]) -> [SessionPartition] {
    named.count == count ? [] : all.filter { $0.lastNamedBy != request }
  }

  private func forget(_ asked: KafkaFetchTopic<Int32>) {
    guard let topic = topics[SessionTopic.Name(text: asked.topic, id: asked.topicId)] else {
      return
    }
    for index in asked.partitions {
      if let partition = topic.partitions[index] { remove(partition) }
    }
  }

  private func remove(_ partition: SessionPartition) {
    guard partition.session.take() != nil else { return }
    unwatch(partition)
    (partition.topic.partitions[partition.asked.partition], count) = (nil, count - 1)
    if partition.topic.partitions.isEmpty { topics[partition.topic.name] = nil }
    // One that is due stays in memory until `takeDue` gets to it.
    if partition.state != .due { memory.count(-partition.bytes) }
  }

  private func checkConditions(mayServe: Bool) {
    let now: Conditions = Conditions(
      term: loop.core.runner.status.term, mayServe: mayServe,
      rules: UInt64(loop.configuration.gate.generation), expiry: loop.core.runner.expiryVersion,
      isolation: isolation)
    guard exchange(&conditions, with: now) != now else { return }
    for partition in all { makeDue(partition) }
  }

  // MARK: What a request looks at

  /// The partition that is due for longest, so that none starves. Pass it to `watch` or `putBack` afterwards.
  func takeDue() -> SessionPartition? {
    while let partition = due.popFirst() {
      guard partition.session != nil else {
        memory.count(-partition.bytes)
        continue
      }
      (partition.state, takenCount) = (.taken, takenCount + 1)
      return partition
    }
    return nil
  }

  /// Leaves a partition alone until the client may read at `offset`, or the log is closed or deleted.
  func watch(_ partition: SessionPartition, of log: LogHandle, at offset: UInt64) {
    if partition.watchedLog != log.id { unwatch(partition) }
    (partition.state, partition.watchedLog, takenCount) = (.watched, log.id, takenCount - 1)
    loop.service.logWaiters.wait(
      partition, for: log.id, past: offset, includesOpen: isolation == .readUncommitted)
  }

  /// - Parameter isNext: whether it keeps its turn, because the response had no room for its records.
  func putBack(_ partition: SessionPartition, isNext: Bool) {
    (partition.state, takenCount) = (.due, takenCount - 1)
    if isNext { due.prepend(partition) } else { due.append(partition) }
  }

  func makeDue(_ partition: SessionPartition) {
    guard partition.state == .watched else { return }
    partition.state = .due
    due.append(partition)
    onDue?()
  }

  private func unwatch(_ partition: SessionPartition) {
    guard let log = partition.watchedLog.take() else { return }
    loop.service.logWaiters.stopWaiting(partition, for: log)
  }

  func closed() {
    release(all[...])
  }

  /// Keeps the session alive until it is done, since its partitions and topics refer to each other.
  private func release(_ rest: ArraySlice<SessionPartition>) {
    for partition in rest.prefix(Self.releasedAtOnce) { remove(partition) }
    guard rest.count > Self.releasedAtOnce else { return due.removeAll() }
    loop.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(1)) {
      self.release(rest.dropFirst(Self.releasedAtOnce))
    }
  }
}
