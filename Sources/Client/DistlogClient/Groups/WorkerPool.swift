internal import Dispatch
internal import NIOCore
internal import Synchronization

/// The tasks that run a member's handler. One whose handler hangs is cancelled and replaced.
///
/// They are not child tasks, because a task group would wait for a handler that ignores its cancellation.
final class WorkerPool: Sendable {
  enum Handler: Sendable {
    case record(@Sendable (GroupWork) async throws -> Void)
    case batch(@Sendable ([GroupWork]) async throws -> Void)
  }

  private struct State {
    var running: [ObjectIdentifier: (worker: GroupWorker, task: Task<Void, Never>)] = [:]
    var abandoned: [ObjectIdentifier: GroupWorker.Overdue] = [:]
    var isCancelled: Bool = false
  }

  /// Runs jobs outside Swift's fixed number of threads: Dispatch starts a thread for a serial queue if none is free.
  final class SpareThreads: TaskExecutor {
    static let shared: SpareThreads = SpareThreads()

    func enqueue(_ job: consuming ExecutorJob) {
      let job: UnownedJob = UnownedJob(job)
      DispatchQueue(label: "distlog.handler").async {
        job.runSynchronously(on: self.asUnownedTaskExecutor())
      }
    }
  }

  static let checkInterval: Duration = .milliseconds(200)
  /// A cancelled handler counts as abandoned after this time.
  static let cancellationGrace: Duration = .seconds(1)

  private let driver: MemberDriver
  private let handler: Handler
  private let maxAbandoned: Int
  private let state: Monitor<State> = Monitor(State())
  /// An abandoned handler may block its thread. Its retries must not block the others, which the heartbeats need.
  private let usesSpareThreads: Atomic<Bool> = Atomic(false)

  init(_ driver: MemberDriver, maxAbandoned: Int, _ handler: Handler) {
    (self.driver, self.maxAbandoned, self.handler) = (driver, maxAbandoned, handler)
  }

  func run(concurrency: Int, batchSize: Int?) async throws(DistlogError) {
    guard maxAbandoned >= 0 else {
      throw .invalidArgument("maxAbandoned must not be negative: \(maxAbandoned)")
    }
    let count: Int = try driver.start(workers: concurrency, batchSize: batchSize)
    let watchdog: Task<Void, Never> = Task {
      while (try? await Task.sleep(for: Self.checkInterval)) != nil { check() }
    }
    await withTaskCancellationHandler {
      for _ in 0..<count { addWorker() }
      try? await driver.end()
      _ = await Task { await state.wait { $0.running.isEmpty ? true : nil } }.value
    } onCancel: {
      cancel()
    }
    watchdog.cancel()
    try await driver.end()
    guard !Task.isCancelled else { throw .cancelled }
  }

  private func cancel() {
    let tasks: [Task<Void, Never>] = state.read { state in
      state.isCancelled = true
      return state.running.values.map(\.task)
    }
    for task in tasks { task.cancel() }
    driver.send(.stop(awaitsTurns: true, nil))
  }

  private func addWorker() {
    let worker: GroupWorker = GroupWorker(driver, isReplaceable: true)
    let id: ObjectIdentifier = ObjectIdentifier(worker)
    state.read { state in
      guard !state.isCancelled else { return }
      let task: Task<Void, Never> = Task { [self] in
        // An error ends all workers, and `run` throws it.
        try? await work(as: worker)
        self.state.change { state in
          state.running[id] = nil
          state.abandoned[id] = nil
        }
      }
      state.running[id] = (worker, task)
    }
  }

  private func work(as worker: GroupWorker) async throws(DistlogError) {
    switch handler {
    case .record(let body):
      while let work = try await worker.next(isolation: nil) { await call(body, work, as: worker) }
    case .batch(let body):
      while let batch = try await worker.nextTurn(isBatch: true, isolation: nil) {
        await call(body, batch, as: worker)
      }
    }
  }

  @inline(__always)
  private func call<Work: Sendable>(
    _ body: @Sendable (Work) async throws -> Void, _ work: Work, as worker: GroupWorker
  ) async {
    do {
      guard usesSpareThreads.load(ordering: .relaxed) else { return try await body(work) }
      try await withTaskExecutorPreference(SpareThreads.shared) { try await body(work) }
    } catch {
      let failure: RecordFailure = RecordFailure(error)
      worker.endTurn(
        Task.isCancelled && failure.retry == .afterBackOff ? .interrupted : .threw(failure))
    }
  }

  private func check() {
    let (limits, now): (MemberDriver.Limits, NIODeadline) = (driver.limits, .now())
    for (id, (worker, task)) in state.read({ $0.running }) {
      guard let overdue = worker.takeTurnIfOverdue(limits, at: now) else { continue }
      usesSpareThreads.store(true, ordering: .relaxed)
      task.cancel()
      state.change { if $0.running.removeValue(forKey: id) != nil { $0.abandoned[id] = overdue } }
      addWorker()
    }
    let abandoned: [GroupWorker.Overdue] = state.read { Array($0.abandoned.values) }
    if abandoned.isEmpty { usesSpareThreads.store(false, ordering: .relaxed) }
    let stuck: [GroupWorker.Overdue] = abandoned.filter {
      now - $0.since >= TimeAmount(Self.cancellationGrace)
    }
    guard stuck.count > maxAbandoned, now < limits.stop else { return }
    driver.endStuck(
      "more than \(maxAbandoned) handlers have exceeded the processing limit, and ignore their cancellation",
      at: stuck.max { $0.since < $1.since }?.record)
  }
}
