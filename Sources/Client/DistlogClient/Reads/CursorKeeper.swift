internal import Diagnostics
internal import Glibc

/// Commits to a cursor how far its consumer has processed the log. Works in the background, and repeats a commit until
/// it succeeds or another consumer has taken over the cursor.
package final class CursorKeeper: Sendable {
  /// How often to commit. Only the records since the last commit are repeated after a crash of the consumer.
  package enum Interval: Sendable, Equatable {
    case time(Duration)
    case records(UInt64)
  }

  private struct State: Sendable {
    /// The offset after the last processed record. For a whole topic, a count of records and batches without any.
    var processed: UInt64
    var committed: UInt64
    var revision: UInt64
    /// The history of the batch that led to `processed`.
    var history: UInt64?
    var topic: TopicProgress?
    /// Whether a task commits, or waits until it may.
    var isRunning = false
    /// Whether that task must not wait.
    var isDue = false
    /// Why the cursor cannot be moved any more.
    var failure: DistlogError?
    /// The error of the last attempt, and since when attempts have failed; nil after a success.
    var outage: (error: DistlogError, since: ContinuousClock.Instant)?

    /// Whether a commit begins now; notes that it does.
    mutating func begins(_ interval: Interval) -> Bool {
      let minimum: UInt64 = if case .records(let count) = interval, !isDue { count } else { 1 }
      guard failure == nil, !isRunning, processed - min(processed, committed) >= minimum else {
        return false
      }
      isRunning = true
      return true
    }
  }

  private let client: DistlogClient
  private let name: String
  private let log: String
  private let interval: Interval
  /// The cursor as the consumer has found it.
  private let opened: Cursor
  /// Says who has committed. The random part makes it unique.
  private let owner =
    "\(hostName) process \(getpid()) \(String(UInt64.random(in: .min ... .max), radix: 16))"
  private let state: Monitor<State>

  package init(
    _ client: DistlogClient, _ name: String, in log: String, at cursor: Cursor,
    every interval: Interval, owesCommit: Bool = false
  ) {
    self.client = client
    self.name = name
    self.log = log
    self.interval = interval
    opened = cursor
    state = Monitor(
      State(
        processed: cursor.nextOffset, committed: cursor.nextOffset, revision: cursor.revision,
        topic: cursor.partitions.isEmpty
          ? nil : TopicProgress(opened: cursor, owesCommit: owesCommit)))
  }

  /// Notes that all records before `offset` are processed. Throws if the cursor cannot be moved any more.
  package func passed(_ offset: UInt64, history: UInt64? = nil) throws(DistlogError) {
    let (failure, begins) = state.read { [interval] state in
      if offset > state.processed { state.history = history }
      state.processed = max(state.processed, offset)
      return (state.failure, state.begins(interval))
    }
    if let failure { throw failure }
    if begins { Task { await run() } }
  }

  /// Notes that `count` more records of a batch are processed.
  ///
  /// - Parameter next: the offset at which to go on inside the batch; nil if all of it is processed.
  package func passed(_ count: Int, of batch: RecordBatch, next: UInt64?) throws(DistlogError) {
    guard !batch.position.isEmpty || !opened.partitions.isEmpty else {
      return try passed(next ?? batch.nextOffset, history: batch.history)
    }
    let processed: UInt64 = state.read { [opened] state in
      // The topic has grown, and the read goes on in all its partitions.
      if state.topic == nil { state.topic = TopicProgress(opened: opened, owesCommit: true) }
      state.topic?.inBatch = next.map { (batch.log, $0, batch.history) }
      if next == nil { state.topic?.position = batch.position }
      return state.processed + UInt64(next == nil ? max(count, 1) : count)
    }
    try passed(processed)
  }

  /// Commits what is processed, and waits for that. Throws if it fails for the client's timeout.
  package func flush() async throws(DistlogError) {
    let (goal, begins) = state.change { [interval] state in
      state.isDue = true
      return (state.processed, state.begins(interval))
    }
    let began = ContinuousClock.now
    let timeout = client.configuration.timeout
    if begins { Task { await run() } }
    let end = await state.wait { state -> Result<Void, DistlogError>? in
      if let failure = state.failure { return .failure(failure) }
      if state.committed >= goal { return .success(()) }
      guard let outage = state.outage, .now - max(began, outage.since) > timeout else { return nil }
      return .failure(outage.error)
    }
    guard let end else { throw .cancelled }
    try end.get()
  }

  /// Waits until the cursor cannot be moved any more, and returns the reason; nil if the task is cancelled.
  package func loss() async -> DistlogError? { await state.wait { $0.failure } }

  private func run() async {
    if case .time(let pause) = interval {
      let timer = Task { [state] in
        try await Task.sleep(for: pause)
        state.change { $0.isDue = true }
      }
      _ = await state.wait { $0.isDue ? true : nil }
      timer.cancel()
    }
    let (offset, history, revision, topic) = state.read { state in
      state.isDue = false
      return (state.processed, state.history, state.revision, state.topic)
    }
    var log: String = log
    while true {
      do throws(DistlogError) {
        if let topic {
          try await topic.commit(with: client, as: owner)
          state.change { state in
            guard !topic.position.isEmpty else { return }
            state.topic?.owesCommit = false
          }
          return committed(offset, revision: revision)
        }
        // If the response is lost, the same commit is repeated. The server recognizes it by `metadata`.
        let cursor = try await client.commit(
          offset, history: history, to: name, in: log, expectedRevision: revision, metadata: owner)
        return committed(cursor.nextOffset, revision: cursor.revision)
      } catch {
        // The offset is from before the topic has grown.
        if error.reason == .partitionNeeded, topic == nil, !log.hasSuffix("@0") {
          log += "@0"
          continue
        }
        guard error.mayRepeatCommit else { return end(error) }
        state.change { state in
          state.outage = (error, state.outage?.since ?? .now)
        }
        guard (try? await Task.sleep(for: .milliseconds(100))) != nil else {
          return end(.cancelled)
        }
      }
    }
  }

  private func committed(_ offset: UInt64, revision: UInt64) {
    let begins = state.change { [interval] state in
      state.committed = offset
      state.revision = revision
      state.isRunning = false
      state.outage = nil
      // Records may have been processed meanwhile, and `flush` may wait for them.
      return state.begins(interval)
    }
    if begins { Task { await run() } }
  }

  private func end(_ failure: DistlogError) {
    state.change { state in
      state.failure = failure
      state.isRunning = false
    }
  }
}

private var hostName: String {
  var name = [CChar](repeating: 0, count: 256)
  gethostname(&name, name.count - 1)
  return String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
}

extension DistlogError {
  /// Whether a commit to a cursor may succeed later.
  fileprivate var mayRepeatCommit: Bool {
    isOutage || code == "ABORTED"
      || [.diskFull, .tooManyFiles].contains(ErrorReason(reason))
  }
}
