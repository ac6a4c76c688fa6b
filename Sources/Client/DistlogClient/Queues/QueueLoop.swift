internal import LogAPI

/// One instance of a worker: each request stores the results of its jobs, and takes the next ones. Cancelling its task makes it leave.
struct QueueLoop {
  private static let waitMs: UInt32 = 20_000
  private static let retryPause: Duration = .milliseconds(100)
  private static let fullPause: Duration = .milliseconds(500)

  private let pool: QueuePool
  private let handler: JobLease.Handler
  private let maxJobs: Int
  /// The next request. It has the last receipt, and the results that no response has confirmed.
  private var request: WorkQueueRequest
  /// The lease of those results.
  private var lease: JobLease?

  init(
    _ pool: QueuePool, _ request: WorkQueueRequest, maxJobs: Int,
    _ handler: @escaping JobLease.Handler
  ) {
    (self.pool, self.request, self.maxJobs, self.handler) = (pool, request, maxJobs, handler)
    self.request.instance = Self.newInstance()
    self.request.max = UInt32(maxJobs)
  }

  mutating func run() async {
    do {
      while !Task.isCancelled { try await step() }
    } catch {
      if !Task.isCancelled {
        pool.stop(because: error)
        // Without a first response, a leave would fail in the same way.
        guard !request.receipt.isEmpty else { return }
      }
    }
    // In a task that is not cancelled.
    await Task { [self] in
      var loop: QueueLoop = self
      await loop.leave()
    }.value
  }

  private static func newInstance() -> [UInt8] { (0..<16).map { _ in .random(in: 0 ... .max) } }

  private mutating func step() async throws(DistlogError) {
    guard let gate = pool.gate, !gate.isOpen else {
      let jobs: [Job] = try await next()
      if pool.gate?.isOpen != false { try await handle(jobs) }
      return
    }
    try await giveBack()
    guard await gate.beginTrial() else { return }
    defer { gate.endTrial() }
    try await handle(next())
  }

  /// Stores the results, gives back the other jobs, and goes on as a new instance.
  private mutating func giveBack() async throws(DistlogError) {
    guard !request.receipt.isEmpty else { return }
    request.leave = true
    request.waitMs = 0
    _ = try await next()
    request.leave = false
    request.receipt = []
    request.instance = Self.newInstance()
  }

  private var renewal: WorkQueueRequest {
    var renewal: WorkQueueRequest = request
    (renewal.extend, renewal.results, renewal.max, renewal.waitMs) = (true, [], 0, 0)
    return renewal
  }

  /// Repeats the request until it has a response. Each repeat renews the lease.
  private mutating func next() async throws(DistlogError) -> [Job] {
    var reported: String?
    while true {
      do {
        let response: WorkQueueResponse = try await send()
        (request.receipt, request.results, request.waitMs) = (response.receipt, [], Self.waitMs)
        lease = nil
        return response.jobs
      } catch {
        let isFull: Bool = error.reason == .diskFull || error.reason == .queueFull
        guard isFull || error.isOutage, pool.isEstablished,
          !Task.isCancelled
        else { throw error }
        if exchange(&reported, with: error.reason) != error.reason { pool.report(.retrying(error)) }
        let pause: Duration = isFull ? Self.fullPause : Self.retryPause
        try? await Task.sleep(for: error.isTokenExpired ? CurrentToken.maxAge : pause)
      }
    }
  }

  private mutating func handle(_ jobs: [Job]) async throws(DistlogError) {
    guard !jobs.isEmpty else { return }
    let taken: [(record: Record, attempt: Int)] = try jobs.map { job throws(DistlogError) in
      guard let record = job.record else { throw .unexpectedResponse("a job without a record") }
      return (Record(record), Int(job.attempt))
    }
    let lease = JobLease(
      taken, of: pool.queue, addsTraceHeaders: pool.client.configuration.addsTraceHeaders,
      report: pool.report)
    guard pool.start(lease, handler, renewal: renewal) else { return }
    self.lease = lease
    let (results, nextCount) = JobOutcome.results(of: await lease.outcomes())
    (request.results, request.max) = (results, UInt32(min(nextCount, maxJobs)))
  }

  /// Stores the last results, and gives back all other jobs: also those of a response that has not arrived.
  private mutating func leave() async {
    (request.leave, request.waitMs) = (true, 0)
    do {
      _ = try await send()
    } catch {
      guard !request.results.isEmpty else { return }
      pool.stop(because: error)
      guard !error.isTransient || error.reason == .rateLimited else { return }
      // The refusal is not the jobs' fault, and the end of the lease would cost an attempt. Even a full disk takes plain ends.
      request.results.removeAll { !$0.outputs.isEmpty || !$0.error.isEmpty }
      _ = try? await send()
    }
  }

  /// Tries any server for the client's timeout.
  private func send() async throws(DistlogError) -> WorkQueueResponse {
    let wait: Duration = .milliseconds(request.waitMs)
    let response: WorkQueueResponse = try await pool.client.callQueues(
      .workQueue, request, isRepeatable: true,
      longPoll: wait == .zero ? nil : wait + pool.client.configuration.timeout / 2)
    pool.received(response, after: lease)
    return response
  }
}
