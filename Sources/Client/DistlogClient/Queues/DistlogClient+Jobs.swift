internal import LogAPI

extension DistlogClient {
  /// Says what became of a job. Throws an error with the reason JOB_NOT_FOUND if the queue does not know it.
  public func describeJob(
    _ name: JobDescription.Name, in queue: String
  ) async throws(DistlogError) -> JobDescription {
    JobDescription(try await callQueues(.getJob, JobRequest(name, in: queue), isRepeatable: true))
  }

  /// Returns the first `limit` jobs of a list from `offset` on, by offset.
  public func jobs(
    _ list: JobDescription.List, in queue: String, from offset: UInt64 = 0, limit: Int = 100
  ) async throws(DistlogError) -> [JobDescription] {
    try await jobs(list, in: queue, withError: nil, from: offset, limit: limit)
  }

  /// Like `jobs(_:in:from:limit:)`, for the jobs that `JobChange.Jobs.withError` chooses.
  public func jobs(
    _ list: JobDescription.List, in queue: String, withError text: String?, from offset: UInt64 = 0,
    limit: Int = 100
  ) async throws(DistlogError) -> [JobDescription] {
    var request = ListJobsRequest()
    if let text { request.error = try JobRequest.checked(text, as: "the error's text") }
    (request.queue, request.fromOffset) = (queue, offset)
    request.state =
      switch list {
      case .dead: .dead
      case .running: .running
      case .retrying: .delayed
      }
    var jobs: [JobDescription] = []
    while jobs.count < limit {
      request.limit = UInt32(min(limit - jobs.count, 100))
      let page: ListJobsResponse = try await callQueues(.listJobs, request, isRepeatable: true)
      jobs += page.jobs.map { JobDescription($0) }
      guard page.more, page.nextOffset > request.fromOffset else { break }
      request.fromOffset = page.nextOffset
    }
    return jobs
  }

  /// Returns the next delayed and retrying jobs by due time, at most 100.
  public func upcomingJobs(in queue: String, limit: Int = 100) async throws(DistlogError)
    -> [JobDescription]
  {
    var request = ListJobsRequest()
    request.queue = queue
    request.state = .delayed
    request.upcoming = true
    request.limit = UInt32(clamping: limit)
    guard limit > 0 else { return [] }
    let page: ListJobsResponse = try await callQueues(.listJobs, request, isRepeatable: true)
    return page.jobs.map { JobDescription($0) }
  }

  /// Removes an unfinished job, and frees its id. If it is running, its outputs are not stored.
  ///
  /// - Returns: the job afterwards. If it had ended before, its state says so.
  @discardableResult
  public func cancelJob(
    _ name: JobDescription.Name, in queue: String
  ) async throws(DistlogError) -> JobDescription {
    // A repeat could hit the next job with this id.
    JobDescription(
      try await callQueues(.cancelJob, JobRequest(name, in: queue), isRepeatable: false))
  }

  /// Gives dead jobs a new set of attempts, and returns their number.
  ///
  /// - Parameters:
  ///   - names: up to 10,000; nil for all dead jobs. If one is no dead job, nothing is done.
  ///   - queue: the queue's name.
  @discardableResult
  public func redriveJobs(
    _ names: [JobDescription.Name]?, in queue: String
  ) async throws(DistlogError) -> UInt64 {
    try await redrive(names, in: queue, discards: false)
  }

  /// Like `redriveJobs`, but permanently removes the jobs.
  @discardableResult
  public func discardJobs(
    _ names: [JobDescription.Name]?, in queue: String
  ) async throws(DistlogError) -> UInt64 {
    try await redrive(names, in: queue, discards: true)
  }

  private func redrive(
    _ names: [JobDescription.Name]?, in queue: String, discards: Bool
  ) async throws(DistlogError) -> UInt64 {
    guard names != [] else { return 0 }
    let chosen = try ChangeJobsRequest(.redrive(names.map { .named($0) } ?? .all))
    var request = RedriveJobsRequest()
    (request.queue, request.all, request.discard) = (queue, names == nil, discards)
    request.ids = chosen.ids
    request.offsets = chosen.offsets
    let response: RedriveJobsResponse = try await callQueues(
      .redriveJobs, request, isRepeatable: false)
    return response.count
  }
}

extension JobRequest {
  fileprivate init(_ name: JobDescription.Name, in queue: String) throws(DistlogError) {
    self.init()
    self.queue = queue
    switch name {
    case .id(let text): id = try Self.checked(text)
    case .offset(let number): offset = number
    }
  }

  /// A server takes an empty id for the job at offset 0, and an empty error for any.
  static func checked(_ text: String, as what: String = "the job's id") throws(DistlogError)
    -> String
  {
    guard !text.isEmpty else { throw .invalidArgument("\(what) is empty; nothing was done") }
    return text
  }
}
