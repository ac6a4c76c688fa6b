package import ClusterProtocol
package import CommitLog
package import Jobs
package import LogState
package import Protobuf
package import Raft

/// Turns one kind of requests, and its own timers, into entries on the leader. It does no I/O and reads no clock.
/// Requests that arrive during a disk write share the write after it.
package protocol Coordinator: AnyObject {
  associatedtype Request: Sendable

  /// Whether requests wait for `write`.
  var hasRequests: Bool { get }
  /// The most disk space that the records of the first one take.
  var nextBytes: UInt64 { get }
  /// When `write` must be called even without requests.
  var due: Instant { get }
  /// Until then it waits for more requests, unless the replica writes anyway.
  var gathersUntil: Instant { get }

  /// Queues a request, or answers it at once.
  func begin(_ request: Request, id: UInt64, on host: any CoordinatorHost) throws(CommandRefusal)
  /// Whether `write` would take a request. Others may wait for disk space.
  func isReady(on host: any CoordinatorHost) -> Bool
  /// Removes the queued requests, which the replica refuses, and returns their ids.
  func takeAll() -> [UInt64]
  /// Starts or stops timers. Called before `write`, in the turn of an election, and then regularly.
  func updateTimers(on host: any CoordinatorHost)
  /// Appends the entries for expired timers and the next requests. The log is writable, and the disk is free, or lags behind a majority.
  func write(on host: any CoordinatorHost)
  /// Drops all that rests on the log's end: the role has changed, or entries were withdrawn.
  func stop(on host: any CoordinatorHost)
  /// Called on the leader with the named logs that newly applied entries have changed; for appends, only if there are queues.
  func applied(changing logs: [UInt64], on host: any CoordinatorHost)
  /// Takes back a read. It may be another coordinator's, or from before `stop`.
  func finish(_ read: any CoordinatorRead, on host: any CoordinatorHost)
}

/// Committed records that a coordinator needs. One thread at a time uses it.
package protocol CoordinatorRead: AnyObject, Sendable {
  /// What has stopped it.
  var failure: CommitLogError? { get }

  /// Reads a bounded amount. Returns false if it should go on with a longer reach.
  func perform(_ reader: LogReader<some Disk>, reach: Reach) -> Bool
}

extension Coordinator {
  package var nextBytes: UInt64 { 0 }
  package var due: Instant { .never }
  package var gathersUntil: Instant { .zero }
  package func isReady(on host: any CoordinatorHost) -> Bool { hasRequests }
  package func updateTimers(on host: any CoordinatorHost) {}
  package func stop(on host: any CoordinatorHost) {}
  package func applied(changing logs: [UInt64], on host: any CoordinatorHost) {}
  package func finish(_ read: any CoordinatorRead, on host: any CoordinatorHost) {}

  /// Returns false if the request is of another kind.
  func accept(_ request: any Sendable, id: UInt64, on host: any CoordinatorHost)
    throws(CommandRefusal) -> Bool
  {
    // A cast that fails is slow.
    let kind: Any.Type = type(of: request)
    guard kind == Request.self, let own = request as? Request else { return false }
    try begin(own, id: id, on: host)
    return true
  }
}

/// What a coordinator may ask of its `Replica`, which documents the members.
package protocol CoordinatorHost: AnyObject {
  // A use can copy the whole state in spite of the attribute, so regular checks ask the properties after these.
  @_borrowed var latest: ReplicatedState { get }
  @_borrowed var applied: ReplicatedState { get }
  var hasGroups: Bool { get }
  var hasKafkaGroups: Bool { get }
  var hasKafkaProducers: Bool { get }
  var hasOpenTransactions: Bool { get }
  var hasQueues: Bool { get }
  var hasCommittedInTerm: Bool { get }
  var retention: RetentionDefaults { get }

  var now: Instant { get }
  var logTime: UInt64 { get }
  var idleTime: UInt64 { get }
  var jobClock: JobClock { get }

  var takesCommands: Bool { get }
  var window: UInt64 { get }
  func requireWritable() throws(CommandRefusal)
  func answer(to request: SpaceRequest, besides earlier: UInt64) -> SpaceAnswer
  func admit(_ need: SpaceRequest, for request: any Sendable, id: UInt64) throws(CommandRefusal)
    -> Bool

  func propose(_ kind: FrameKind, _ body: some ProtobufMessage)
  func proposeEntries(_ build: (EntryBuilder) -> [PendingEntry])
  func answerWhenCommitted(_ outcomes: [(id: UInt64, outcome: CommandOutcome)])
  func emit(_ effect: ReplicaEffect?)
  func forgetErasedTerms(through entry: UInt64)
}

extension CoordinatorHost {
  package func answer(to request: SpaceRequest) -> SpaceAnswer { answer(to: request, besides: 0) }

  /// The largest count up to `limit` whose request gets *now*; 0 if none does.
  package func most(upTo limit: Int, besides earlier: UInt64 = 0, _ request: (Int) -> SpaceRequest)
    -> Int
  {
    var (low, high): (Int, Int) = (0, limit)
    while low < high {
      // Nearly always, all fit.
      let count: Int = high == limit ? limit : high - (high - low) / 2
      if answer(to: request(count), besides: earlier) == .now {
        low = count
      } else {
        high = count - 1
      }
    }
    return low
  }
}

/// An outcome or refusal whose type only a coordinator and its callers know.
package struct CoordinatorAnswer: Equatable, Sendable {
  package let value: any Equatable & Sendable

  package init(_ value: any Equatable & Sendable) { self.value = value }

  package static func == (left: Self, right: Self) -> Bool { right.has(left.value) }

  private func has<Value: Equatable>(_ other: Value) -> Bool { (value as? Value) == other }
}
