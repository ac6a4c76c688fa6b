import AccessGate
import GroupAccess
import KafkaWire
import LogOperations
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
    let topic: Topic
    /// What the client has last asked for.
    fileprivate(set) var asked: KafkaFetchRequest.Partition
    /// The start and end that the client was last told.
    var told: (start: Int64, end: Int64) = (-1, -1)
    /// The last request that has looked at it, and its place among the partitions that this request reads.
    var seen: (request: Int, place: Int?) = (0, nil)
    /// The id of the log whose next record makes it due.
    fileprivate(set) var watchedLog: UInt64?
    /// Whether it is in the session's queue, or a request has taken it from there.
    fileprivate var isDue: Bool = false
    fileprivate var lastNamedBy: Int = 0
    /// Nil once it is removed.
    fileprivate weak var session: FetchSession?

    fileprivate init(_ topic: Topic, _ asked: KafkaFetchRequest.Partition, _ session: FetchSession)
    {
      (self.topic, self.asked, self.session) = (topic, asked, session)
    }

    func recordsCommitted() { session?.makeDue(self) }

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
  /// Those that a request has to look at. Invariant: any other one is at the end of its `watchedLog`, and has no error.
  private var due: CircularBuffer<Partition> = CircularBuffer()

  init(_ loop: KafkaLoop, _ memory: ConnectionMemory) { (self.loop, self.memory) = (loop, memory) }

  var isEmpty: Bool { partitions.isEmpty }
  var hasDue: Bool { !due.isEmpty }

  // MARK: A request's changes

  /// Begins or continues the session. Returns why the client has to begin a new one; nil if it need not.
  func admit(_ new: KafkaFetchRequest, hasTopicIDs: Bool) -> KafkaErrorCode? {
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
    while let partition = due.popFirst() { if partition.session != nil { return partition } }
    return nil
  }

  /// Leaves a partition alone until its log gets a record, is closed or deleted.
  func watch(_ partition: Partition, atEndOf log: LogHandle) {
    if partition.watchedLog != log.id { unwatch(partition) }
    (partition.isDue, partition.watchedLog) = (false, log.id)
    loop.service.logWaiters.wait(partition, for: log.id, past: log.offsets.upperBound)
  }

  func putBack(_ partition: Partition) { due.append(partition) }

  func makeDue(_ partition: Partition) {
    guard !exchange(&partition.isDue, with: true) else { return }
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
