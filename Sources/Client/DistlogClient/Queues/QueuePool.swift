internal import JSON
internal import LogAPI

/// The tasks of a queue's worker: a loop for each job at a time, their handlers, and a watchdog that renews the leases.
///
/// They are not child tasks: a stop cancels only the loops, and nothing waits for a handler that ignores its cancellation.
final class QueuePool: Sendable {
  private struct Running {
    let lease: JobLease
    let task: Task<Void, Never>
    let renewal: WorkQueueRequest
    /// nil during a renewal, and once the handler is given up.
    var renewAt: ContinuousClock.Instant?
    var givenUpAt: ContinuousClock.Instant?
  }

  private struct State {
    var isStarted: Bool = false
    /// Whether a server has answered. Until then, an outage is more likely a wrong address.
    var isEstablished: Bool = false
    var isStopping: Bool = false
    var stopDeadline: ContinuousClock.Instant?
    var failure: DistlogError?
    var loops: [Task<Void, Never>] = []
    /// The handlers that have not returned.
    var running: [ObjectIdentifier: Running] = [:]
    /// Those of the last response. Each response of a paused queue has the same.
    var notes: [String] = []
    var hasAbandoned: Bool = false
  }

  static let maxJobs: Int = 1_000
  /// One for all workers of the process: servers know by the name which jobs a crash has hit together.
  private static let defaultName: String = MemberDriver.newName()
  private static let maxConcurrency: Int = 1_024
  /// A renewal also finds out that a job was cancelled, or has exceeded the processing limit.
  private static let maxRenewalInterval: Duration = .seconds(2)

  let client: DistlogClient
  let queue: String
  private let options: QueueWorker.Options
  /// The fields that all requests share.
  private let request: WorkQueueRequest
  private let renewalInterval: Duration
  private let state: Monitor<State> = Monitor(State())

  init(_ client: DistlogClient, queue: String, _ options: QueueWorker.Options) throws(DistlogError)
  {
    var request = WorkQueueRequest()
    (request.queue, request.worker) = (queue, options.name ?? Self.defaultName)
    request.leaseMs = try .setting(options.lease, "the lease")
    (self.client, self.queue, self.options, self.request) = (client, queue, options, request)
    renewalInterval = min(options.lease / 4, Self.maxRenewalInterval)
  }

  var gate: (any JobGate)? { options.gate }
  var isEstablished: Bool { state.read { $0.isEstablished } }

  func run(
    maxJobs: Int, concurrency: Int, maxAbandoned: Int, _ handler: @escaping JobLease.Handler
  ) async throws(DistlogError) {
    for (name, value, range) in [
      ("maxJobs", maxJobs, 1...Self.maxJobs), ("concurrency", concurrency, 1...Self.maxConcurrency),
      ("maxAbandoned", maxAbandoned, 0...Int.max),
    ] where !range.contains(value) {
      throw .invalidArgument("\(name) is too \(value > 0 ? "large" : "small"): \(value)")
    }
    let loops: [Task<Void, Never>]? = state.read { state in
      guard !exchange(&state.isStarted, with: true) else { return nil }
      guard !state.isStopping, !Task.isCancelled else { return [] }
      state.loops = (0..<concurrency).map { _ in
        Task { [self] in
          var loop = QueueLoop(self, request, maxJobs: maxJobs, handler)
          await loop.run()
        }
      }
      return state.loops
    }
    guard let loops else { throw .invalidArgument("a queue's worker can be run only once") }
    let watchdog: Task<Void, Never> = Task {
      while (try? await Task.sleep(for: WorkerPool.checkInterval)) != nil { check(maxAbandoned) }
    }
    await withTaskCancellationHandler {
      for loop in loops { await loop.value }
    } onCancel: {
      cancel()
    }
    watchdog.cancel()
    if let failure = state.read({ $0.failure }) { throw failure }
    guard !Task.isCancelled else { throw .cancelled }
  }

  /// - Parameter failure: what `run` throws, unless there is an earlier one.
  func stop(timeout: Duration? = nil, because failure: DistlogError? = nil) {
    let loops: [Task<Void, Never>] = state.read { state in
      (state.isStopping, state.failure) = (true, state.failure ?? failure)
      if let deadline = timeout.map({ ContinuousClock.now + $0 }) {
        state.stopDeadline = min(state.stopDeadline ?? deadline, deadline)
      }
      return exchange(&state.loops, with: [])
    }
    for loop in loops { loop.cancel() }
  }

  /// Starts the handler of a lease. Returns false if the worker is stopping.
  func start(_ lease: JobLease, _ handler: @escaping JobLease.Handler, renewal: WorkQueueRequest)
    -> Bool
  {
    state.read { state in
      guard !state.isStopping else { return false }
      let id = ObjectIdentifier(lease)
      // An abandoned handler may block its thread.
      let executor: (any TaskExecutor)? = state.hasAbandoned ? WorkerPool.SpareThreads.shared : nil
      let task: Task<Void, Never> = Task(executorPreference: executor) { [self] in
        await lease.run(handler)
        self.state.read { $0.running[id] = nil }
      }
      state.running[id] = Running(
        lease: lease, task: task, renewal: renewal, renewAt: .now + renewalInterval)
      return true
    }
  }

  /// - Parameter lease: the one whose results the request had.
  func received(_ response: WorkQueueResponse, after lease: JobLease?) {
    let known: [String] = state.read { state in
      state.isEstablished = true
      return exchange(&state.notes, with: response.notes)
    }
    for note in response.notes where !known.contains(note) {
      report(.note(note), jobID: lease?.jobID(in: note))
    }
  }

  func report(_ event: QueueWorker.Event, jobID: String? = nil) {
    if let onEvent = options.onEvent { return onEvent(event) }
    let prefix: String = "queue \(queue): " + (jobID.map { "job \(JSONText.quoted($0)), " } ?? "")
    guard case .leaseEnded(let offsets) = event, offsets.count == 1 else {
      return client.warnings.say(prefix + event.description)
    }
    Task { [self] in
      let cause: String? = await causeOfLoss(of: offsets[0])
      let text: String? = cause.map { "offset \(offsets[0]): the lease has ended: \($0)" }
      client.warnings.say(prefix + (text ?? event.description))
    }
  }

  private func causeOfLoss(of offset: UInt64) async -> String? {
    guard let job = try? await client.describeJob(.offset(offset), in: queue) else { return nil }
    switch job.state {
    case .cancelled: return "the job was cancelled"
    case .finished: return "the job was cancelled, or another worker has finished it"
    default: return job.error.isEmpty ? nil : job.error
    }
  }

  /// Returns whether the worker still has its jobs, as far as it knows.
  private func renew(_ renewal: WorkQueueRequest) async -> Bool {
    do {
      let response: WorkQueueResponse = try await client.callQueues(
        .workQueue, renewal, isRepeatable: true,
        longPoll: max(.seconds(1), min(options.lease / 3, client.configuration.timeout / 2)))
      return !response.leaseEnded
    } catch {
      if error.isOutage { return true }
      stop(because: error)
      return false
    }
  }

  private func cancel() {
    stop()
    for running in state.read({ Array($0.running.values) }) { running.task.cancel() }
  }

  private func check(_ maxAbandoned: Int) {
    let now: ContinuousClock.Instant = .now
    let (all, deadline) = state.read { ($0.running, $0.stopDeadline) }
    for (id, running) in all where running.givenUpAt == nil {
      if let deadline, now >= deadline {
        giveUp(running, .interrupted(offsets: running.lease.offsets))
      } else if let due = running.renewAt, now >= due {
        state.read { $0.running[id]?.renewAt = nil }
        Task { [self] in
          guard await renew(running.renewal) else {
            return giveUp(running, .leaseEnded(offsets: running.lease.offsets))
          }
          state.read { $0.running[id]?.renewAt = now + renewalInterval }
        }
      }
    }
    let abandoned: [ContinuousClock.Instant] = all.values.compactMap(\.givenUpAt)
    if abandoned.isEmpty { state.read { $0.hasAbandoned = false } }
    let stuck: Int = abandoned.count { now - $0 >= WorkerPool.cancellationGrace }
    guard stuck > maxAbandoned, now < deadline ?? now + .seconds(1) else { return }
    stop(
      because: .handlerStuck(
        "more than \(maxAbandoned) handlers have lost their jobs, and ignore their cancellation"))
  }

  private func giveUp(_ running: Running, _ event: QueueWorker.Event) {
    running.lease.giveUp {
      running.task.cancel()
      state.read { state in
        state.running[ObjectIdentifier(running.lease)]?.givenUpAt = .now
        state.hasAbandoned = true
      }
      report(event, jobID: running.lease.jobID)
    }
  }
}
