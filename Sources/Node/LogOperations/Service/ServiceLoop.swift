import ClusterProtocol
package import CommitLog
import ReplicaAccess
package import NIOCore

/// The log service's state for one event loop: produce requests, the log reader, and consumers that wait for records.
///
/// Confined to its event loop, except for methods marked "any thread".
package final class ServiceLoop: @unchecked Sendable {
  package let eventLoop: any EventLoop
  package let executor: LoopExecutor

  package let logWaiters: LogWaiters
  private(set) lazy var readReports = ReadReports(self, core)
  var termWatches: [TermWatch.Key: TermWatch] = [:]
  package var sharedRecords = SharedRecords()
  let bucketLoads: BucketLoads = BucketLoads()
  package let appender: Appender
  let barrier: ReadBarrier
  package let answers: AnswerBarrier
  /// Whether the server is stopping. New streams then end at once.
  package private(set) var isDraining = false
  package let core: LogServiceCore
  /// Reads the log for all consumers of this event loop, which share its cache of verified data.
  package let logReader: LogReader<LinuxDisk>
  package let reader: RunBatcher
  private var calls: [ObjectIdentifier: any OpenCall] = [:]
  /// Those of `calls` that have had to wait for their client to read.
  private var blockedCalls: [ObjectIdentifier: any OpenCall] = [:]
  private var sweep: RepeatedTask?
  /// `ReplicaRunner.expiryVersion` at the last check of open calls.
  private var expiryVersion = 0
  /// Whether this server got no new records at the last check of open calls, and whether at the one before, too.
  private var wasStalled = false
  package private(set) var isStalled = false

  init(_ eventLoop: any EventLoop, _ core: LogServiceCore) {
    self.eventLoop = eventLoop
    self.core = core
    executor = LoopExecutor(eventLoop)
    logWaiters = LogWaiters(eventLoop, core.runner)
    barrier = ReadBarrier(eventLoop, core.runner)
    answers = AnswerBarrier(eventLoop, core.runner)
    appender = Appender(eventLoop, core)
    logReader = LogReader(log: core.runner.log, reach: .disk)
    reader = RunBatcher(logReader)
    appender.loop = self
  }

  /// See `ReadBarrier.catchUp`.
  package func catchUp(_ done: @escaping (OperationError?) -> Void) { barrier.catchUp(done) }

  /// Answers a question on the reader thread, because that may have to wait for the disk.
  /// - Parameter log: the log that it is about, if any. If this server does not know it, it catches up first.
  /// - Returns: a function that cancels the work.
  package func query<Value>(
    _ log: String?, for subject: String,
    _ body: @escaping @Sendable (ReaderThread.Attempt) throws(OperationError) -> Value,
    then done: @escaping (Result<Value, OperationError>) -> Void
  ) -> () -> Void {
    var job: ReaderThread.Job?
    var isOver = false
    func begin(_ refusal: OperationError? = nil) {
      guard !isOver else { return }
      if let refusal { return done(.failure(refusal)) }
      job = core.coldReads.run(
        for: subject, on: eventLoop,
        { attempt in Result { () throws(OperationError) in try body(attempt) } }, then: done
      )
    }
    if let log, core.mayBeNew(log) { catchUp(begin) } else { barrier.awaitWaivedCommit { begin() } }
    return {
      isOver = true
      job?.cancel()
    }
  }

  // MARK: - Streams that must be ended when the server stops, or when their reader stalls

  package func opened(_ call: any OpenCall) {
    let id = ObjectIdentifier(call)
    calls[id] = call
    // It has missed `drain`. Not at once, because the caller is still setting it up.
    if isDraining { eventLoop.execute { [self] in calls[id]?.drain() } }
    guard sweep == nil else { return }
    sweep = eventLoop.scheduleRepeatedTask(initialDelay: .seconds(1), delay: .seconds(1)) {
      [weak self] _ in
      guard let self else { return }
      let now = NIODeadline.now()
      let wasStalled = exchange(&self.wasStalled, with: self.core.runner.status.isStalled)
      self.isStalled = wasStalled && self.wasStalled
      let calls = self.core.memberRefusal == nil ? self.blockedCalls : self.calls
      for call in calls.values { call.check(now) }
      let version = self.core.runner.expiryVersion
      if exchange(&self.expiryVersion, with: version) != version {
        for call in Array(self.calls.values) { call.keepLogs() }
      }
    }
  }

  /// Has an open call checked every second, as when it waits for its client to read.
  /// Other calls are visited only after a log has begun to expire, or while this server is not fit for reads.
  package func blocked(_ call: any OpenCall) {
    blockedCalls[ObjectIdentifier(call)] = calls[ObjectIdentifier(call)]
  }

  package func closed(_ call: any OpenCall) {
    blockedCalls[ObjectIdentifier(call)] = nil
    calls[ObjectIdentifier(call)] = nil
    guard calls.isEmpty else { return }
    sweep?.cancel()
    sweep = nil
  }

  /// Notifies the clients that watch the list of servers. Call on the event loop.
  func serversChanged() {
    for call in Array(calls.values) { call.serversChanged() }
  }

  /// Ends all streams of this event loop. Accepted requests are still answered. Call on the event loop.
  package func drain() {
    isDraining = true
    for call in Array(calls.values) { call.drain() }
  }
}

/// A call that can stay open for long, such as a stream or a Consume call that waits for a record.
package protocol OpenCall: AnyObject {
  /// Called when the server stops. The call answers accepted requests, then ends with DRAINING.
  func drain()
  /// Ends the call if it must not go on. Called every second once it was blocked, and while this server is not fit for reads.
  func check(_ now: NIODeadline)
  /// Keeps the logs that the call reads from expiring. Called within a second after any log has begun to expire when idle.
  func keepLogs()
  /// Called when the list of servers has changed.
  func serversChanged()
}

extension OpenCall {
  package func keepLogs() {}
  package func serversChanged() {}
}
