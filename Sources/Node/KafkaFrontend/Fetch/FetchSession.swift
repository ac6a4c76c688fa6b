import AccessGate
import GroupAccess
import KafkaWire
import LogOperations
import LogState
import NIOCore
import Protobuf

/// The partitions that a connection fetches. Those at their log's end stay watched between requests, so that a request costs
/// only what has changed.
///
/// A client that asks for a session (KIP-227) sends and gets only the changes. Other clients name all partitions each time.
final class FetchSession: KafkaConnectionState {
  /// A topic as the client names it: by its name or its id.
  struct Topic: Hashable {
    let name: String
    let id: KafkaUUID

    static func == (left: Topic, right: Topic) -> Bool {
      left.id == right.id && left.name.isExactly(right.name)
    }

    func hash(into hasher: inout Hasher) {
      var name: String = name
      name.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
      hasher.combine(id)
    }
  }

  final class Partition: TailWaiter {
    fileprivate enum State {
      /// In the session's queue.
      case due
      /// A request has taken it from there, and must `watch` it or put it back.
      case taken
      /// At the end of its `watchedLog`, and without an error.
      case watched
    }

    let topic: Topic
    /// What the client has last asked for.
    fileprivate(set) var asked: KafkaFetchRequest.Partition
    /// The start and end that the client has last got.
    var reported: (start: Int64, end: Int64) = (-1, -1)
    /// The last request that has looked at it, and its place among the partitions that this request reads.
    var seen: (request: Int, place: Int?) = (0, nil)
    /// The id of the log whose next record makes it due.
    fileprivate(set) var watchedLog: UInt64?
    fileprivate var state: State = .watched
    fileprivate var lastNamedBy: Int = 0
    /// Nil once it is removed.
    fileprivate weak var session: FetchSession?

    fileprivate init(_ topic: Topic, _ asked: KafkaFetchRequest.Partition, _ session: FetchSession)
    {
      (self.topic, self.asked, self.session) = (topic, asked, session)
    }

    func recordsCommitted() { session?.makeDue(self) }

    /// The error if the client knows another leader epoch than the log has.
    func staleness(in log: LogHandle) -> KafkaErrorCode? {
      guard asked.currentLeaderEpoch >= 0 else { return nil }
      return KafkaErrorCode(
        leaderEpoch: asked.currentLeaderEpoch, current: log.leaderEpochs.current)
    }

    fileprivate var key: Key { Key(topic: topic, index: asked.partition) }
    fileprivate var bytes: Int { 256 + topic.name.utf8.count }
  }

  fileprivate struct Key: Hashable {
    let topic: Topic
    let index: Int32
  }

  /// What the answer for a partition depends on, besides its log.
  private struct Conditions: Equatable {
    let term: UInt64
    let isLeading: Bool
    let rules: UInt64
    let expiry: Int
  }

  /// Partitions that a closed connection gives up in one turn.
  private static let releasedAtOnce: Int = 2_000

  /// 0 unless the client has asked for a session.
  private(set) var id: Int32 = 0
  /// Counts the requests.
  private(set) var request: Int = 0
  /// Called when a partition becomes due.
  var onDue: (() -> Void)?
  private let loop: KafkaLoop
  private let memory: ConnectionMemory
  private var nextEpoch: Int32 = 0
  private var hasTopicIDs: Bool = false
  private var conditions: Conditions?
  private var partitions: [Key: Partition] = [:]
  /// Those that a request has to look at.
  private var due: CircularBuffer<Partition> = CircularBuffer()
  private var takenCount: Int = 0

  init(_ loop: KafkaLoop, _ memory: ConnectionMemory) { (self.loop, self.memory) = (loop, memory) }

  var isEmpty: Bool { partitions.isEmpty }
  var hasDue: Bool { !due.isEmpty }

  // MARK: A request's changes

  /// Begins or continues the session. Returns why the client has to begin a new one; nil if it need not.
  func admit(_ new: KafkaFetchRequest, hasTopicIDs: Bool) -> KafkaErrorCode? {
    precondition(takenCount == 0, "the last Fetch has kept \(takenCount) partitions")
    if new.sessionEpoch > 0 {
      guard id != 0, new.sessionId == id, partitions.count <= KafkaReader.maxElements else {
        return .fetchSessionIdNotFound
      }
      guard new.sessionEpoch == nextEpoch else { return .invalidFetchSessionEpoch }
      guard hasTopicIDs == self.hasTopicIDs else { return .fetchSessionTopicIdError }
    } else {
      id = new.sessionEpoch == 0 && !new.topics.isEmpty ? Int32.random(in: 1 ... .max) : 0
    }
    nextEpoch = new.sessionEpoch == .max ? 1 : new.sessionEpoch + 1
    self.hasTopicIDs = hasTopicIDs
    request += 1
    return nil
  }

  /// - Parameter done: gets the partitions of a request that names all, each once; nil if it names only changes.
  func update(
    by new: KafkaFetchRequest, _ call: AnyKafkaCall, then done: @escaping ([Partition]?) -> Void
  ) {
    call.map(new.topics) { topic -> [Partition] in
      let key: Topic = Topic(name: topic.topic, id: topic.topicId)
      return topic.partitions.compactMap { self.put($0, of: key, call) }
    } then: { [self] topics in
      let named: [Partition]? = new.sessionEpoch > 0 ? nil : Array(topics.joined())
      call.map(named.map(others) ?? forgotten(by: new), remove) { [self] _ in
        checkConditions()
        done(named)
      }
    }
  }

  /// Returns nil if the request has named the partition before.
  private func put(_ asked: KafkaFetchRequest.Partition, of topic: Topic, _ call: AnyKafkaCall)
    -> Partition?
  {
    guard !call.isOver else { return nil }
    let known: Partition? = partitions[Key(topic: topic, index: asked.partition)]
    let partition: Partition = known ?? Partition(topic, asked, self)
    guard exchange(&partition.lastNamedBy, with: request) != request else { return nil }
    if known == nil {
      guard memory.reserve(partition.bytes) else {
        loop.core.limitReports.note("limits.memoryBytes", reachedBy: call.subject)
        call.closeConnection("the server has no memory for the partitions of a Fetch")
        return nil
      }
      partitions[partition.key] = partition
    }
    let old: KafkaFetchRequest.Partition = exchange(&partition.asked, with: asked)
    if known == nil || old.fetchOffset != asked.fetchOffset
      || old.currentLeaderEpoch != asked.currentLeaderEpoch
    {
      makeDue(partition)
    }
    return partition
  }

  private func others(than named: [Partition]) -> [Partition] {
    named.count == partitions.count ? [] : partitions.values.filter { $0.lastNamedBy != request }
  }

  private func forgotten(by new: KafkaFetchRequest) -> [Partition] {
    new.forgottenTopicsData.flatMap { topic -> [Partition] in
      let key: Topic = Topic(name: topic.topic, id: topic.topicId)
      return topic.partitions.compactMap { partitions[Key(topic: key, index: $0)] }
    }
  }

  private func remove(_ partition: Partition) {
    guard partition.session.take() != nil else { return }
    unwatch(partition)
    partitions[partition.key] = nil
    memory.count(-partition.bytes)
  }

  private func checkConditions() {
    let now: Conditions = Conditions(
      term: loop.core.runner.status.term, isLeading: loop.isLeading,
      rules: loop.configuration.gate.rulesHash, expiry: loop.core.runner.expiryVersion)
    guard exchange(&conditions, with: now) != now else { return }
    for partition in partitions.values { makeDue(partition) }
  }

  // MARK: What a request looks at

  /// The partition that is due for longest, so that none starves. Pass it to `watch` or `putBack` afterwards.
  func takeDue() -> Partition? {
    while let partition = due.popFirst() {
      guard partition.session != nil else { continue }
      (partition.state, takenCount) = (.taken, takenCount + 1)
      return partition
    }
    return nil
  }

  /// Leaves a partition alone until its log gets a record, is closed or deleted.
  func watch(_ partition: Partition, atEndOf log: LogHandle) {
    if partition.watchedLog != log.id { unwatch(partition) }
    (partition.state, partition.watchedLog, takenCount) = (.watched, log.id, takenCount - 1)
    loop.service.logWaiters.wait(partition, for: log.id, past: log.offsets.upperBound)
  }

  func putBack(_ partition: Partition) {
    (partition.state, takenCount) = (.due, takenCount - 1)
    due.append(partition)
  }

  func makeDue(_ partition: Partition) {
    guard partition.state == .watched else { return }
    partition.state = .due
    due.append(partition)
    onDue?()
  }

  private func unwatch(_ partition: Partition) {
    guard let log = partition.watchedLog.take() else { return }
    loop.service.logWaiters.stopWaiting(partition, for: log)
  }

  func closed() {
    release(Array(exchange(&partitions, with: [:]).values)[...])
  }

  private func release(_ all: ArraySlice<Partition>) {
    for partition in all.prefix(Self.releasedAtOnce) { remove(partition) }
    guard all.count > Self.releasedAtOnce else { return due.removeAll() }
    loop.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(1)) {
      self.release(all.dropFirst(Self.releasedAtOnce))
    }
  }
}
