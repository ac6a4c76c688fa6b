internal import LogAPI

/// The jobs of one response, from the handler's first call until their results are known.
final class JobLease: Sendable {
  typealias Handler = @Sendable ([QueueWork]) async throws -> Void
  typealias Reporter = @Sendable (QueueWorker.Event, _ jobID: String?) -> Void

  private struct State {
    /// One for each job.
    var outcomes: [JobOutcome]
    /// Identifies the running call of the handler.
    var serial: Int = 0
    var terminator: (serial: Int, body: @Sendable () -> String)?
    /// Whether the handler has ended, or is given up.
    var isOver: Bool = false
    var isGivenUp: Bool = false
    /// The outcomes of the calls that have ended.
    var settled: [(offset: UInt64, outcome: JobOutcome)] = []
  }

  private let queue: String
  private let addsTraceHeaders: Bool
  private let report: Reporter
  private let jobs: [(record: Record, attempt: Int)]
  private let state: Monitor<State>

  init(
    _ jobs: [(record: Record, attempt: Int)], of queue: String, addsTraceHeaders: Bool,
    report: @escaping Reporter
  ) {
    self.jobs = jobs
    self.queue = queue
    self.addsTraceHeaders = addsTraceHeaders
    self.report = report
    state = Monitor(State(outcomes: Array(repeating: JobOutcome(), count: jobs.count)))
  }

  var offsets: [UInt64] { jobs.map(\.record.offset) }
  /// Nil for a batch of several jobs.
  var jobID: String? { jobs.count == 1 ? jobs[0].record.jobID : nil }

  /// The id of the job that a server's note is about. Servers know only the hashes of ids.
  func jobID(in note: String) -> String? {
    let offset: UInt64? = UInt64(note.trimmingPrefix("the job at offset ").prefix { $0 != " " })
    return jobs.first { $0.record.offset == offset }?.record.jobID
  }

  /// Calls the handler with all jobs, and with halves of those for which it throws: only a job that was alone can be blamed.
  func run(_ handler: Handler) async {
    var parts: [[Int]] = [Array(jobs.indices)]
    while !Task.isCancelled, let part = parts.popLast() {
      let serial: Int = state.read { $0.serial }
      var failure: RecordFailure?
      do {
        try await handler(part.map { work($0, serial: serial) })
      } catch {
        failure = RecordFailure(error)
      }
      let isInterrupted: Bool = Task.isCancelled && failure?.retry == .afterBackOff
      let rest: [Int] = settle(part, failure, isInterrupted: isInterrupted)
      guard let failure, !rest.isEmpty, !isInterrupted else { continue }
      report(.batchFailed(count: part.count, error: failure.text), nil)
      let half: Int = (rest.count + 1) / 2
      parts += [Array(rest[half...]), Array(rest[..<half])].filter { !$0.isEmpty }
    }
    state.change { if !$0.isGivenUp { $0.isOver = true } }
  }

  /// Waits for the handler's end or for `giveUp`, also in a cancelled task. A job without an outcome comes again.
  func outcomes() async -> [(offset: UInt64, outcome: JobOutcome)] {
    if let outcomes = await state.wait(for: { $0.isOver ? $0.settled : nil }) { return outcomes }
    return await Task { await outcomes() }.value
  }

  /// Stops waiting for the handler, unless it has ended or was given up before.
  /// - Parameter cancel: runs before the loop goes on.
  func giveUp(_ cancel: () -> Void) {
    let before: State? = state.read { state in
      guard !state.isOver, !exchange(&state.isGivenUp, with: true) else { return nil }
      return state
    }
    guard let before else { return }
    cancel()
    if let terminator = before.terminator, terminator.serial == before.serial {
      _ = terminator.body()
    }
    state.change { $0.isOver = true }
  }

  private func work(_ number: Int, serial: Int) -> QueueWork {
    QueueWork(
      record: jobs[number].record, log: queue, attempt: jobs[number].attempt, lease: self,
      number: number, serial: serial)
  }

  /// Ends a call of the handler, and returns the jobs that it has left without an outcome.
  private func settle(_ part: [Int], _ thrown: RecordFailure?, isInterrupted: Bool) -> [Int] {
    var errors: [(number: Int, text: String)] = []
    let rest: [Int] = state.read { state in
      guard !state.isGivenUp else { return [] }
      state.serial += 1
      return part.filter { number in
        var outcome: JobOutcome = exchange(&state.outcomes[number], with: JobOutcome())
        if let thrown {
          let applies: Bool = part.count == 1 || !(thrown.countsAttempt || outcome.isDone)
          if applies, !isInterrupted { outcome.fail(thrown) }
          guard outcome.isSettled else { return true }
        }
        state.settled.append((jobs[number].record.offset, outcome))
        if let failure = outcome.failure, failure.countsAttempt {
          errors.append((number, failure.text))
        }
        return false
      }
    }
    for (number, text) in errors {
      let (record, attempt) = jobs[number]
      report(.jobFailed(offset: record.offset, attempt: attempt, error: text), record.jobID)
    }
    return rest
  }

  // MARK: - The handler's calls

  func produce(_ record: Record, to log: String, partitioner: Partitioner?, for work: QueueWork) {
    let output: Record =
      addsTraceHeaders ? record.withTraceContext() : record
    change(work) { $0.outcomes[work.number].produce(output, to: log, partitioner: partitioner) }
  }

  func done(_ work: QueueWork) { change(work) { $0.outcomes[work.number].isDone = true } }

  func fail(_ work: QueueWork, _ failure: RecordFailure) {
    change(work) { $0.outcomes[work.number].fail(failure) }
  }

  func whenOverdue(_ work: QueueWork, _ body: @escaping @Sendable () -> String) {
    if !change(work, { $0.terminator = (work.serial, body) }) { _ = body() }
  }

  /// Returns false if the handler was given up.
  @discardableResult
  private func change(
    _ work: QueueWork, caller: StaticString = #function, _ body: (inout State) -> Void
  ) -> Bool {
    state.read { state in
      guard !state.isGivenUp else { return false }
      precondition(
        work.serial == state.serial,
        "\(caller) after the end of the work on offset \(work.record.offset)")
      body(&state)
      return true
    }
  }
}
