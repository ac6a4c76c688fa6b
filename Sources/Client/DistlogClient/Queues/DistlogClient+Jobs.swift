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
    var request = ListJobsRequest()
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
      guard page.more, let last = page.jobs.last?.offset,
        (request.fromOffset ..< .max).contains(last)
      else { break }
      request.fromOffset = last + 1
    }
    return jobs
  }

  /// Removes an unfinished job, and frees its id. If it is running, its outputs are not stored.
  ///
  /// - Returns: the job afterwards. If it had ended before, its state says so.
  @discardableResult
  public func cancelJob(
    _ name: JobDescription.Name, in queue: String
  ) async throws(DistlogError) -> JobDescription {
    // A repeat could hit the next job with this id.
    JobDescription(try await callQueues(.cancel, JobRequest(name, in: queue), isRepeatable: false))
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

  /// Counts the jobs that a redrive or a discard would take, and throws where it would. Servers before 1.5 check nothing.
  package func previewRedrive(_ names: [JobDescription.Name]?, in queue: String, discards: Bool)
    async throws(DistlogError) -> UInt64
  {
    let request: RedriveJobsRequest = try redriveRequest(names, in: queue, discards: discards)
    do {
      let preview: RedrivePreview = try await callQueues(
        .previewRedrive, request, isRepeatable: true)
      return preview.count
    } catch {
      guard error.reason == .unimplemented else { throw error }
      guard let names else { return try await describeQueue(queue).dead }
      warnings.say("the servers are older than 1.5, so the named jobs were not checked")
      return UInt64(Set(names).count)
    }
  }

  private func redrive(
    _ names: [JobDescription.Name]?, in queue: String, discards: Bool
  ) async throws(DistlogError) -> UInt64 {
    guard names != [] else { return 0 }
    let request: RedriveJobsRequest = try redriveRequest(names, in: queue, discards: discards)
    let response: RedriveJobsResponse = try await callQueues(.redrive, request, isRepeatable: false)
    return response.count
  }

  private func redriveRequest(
    _ names: [JobDescription.Name]?, in queue: String, discards: Bool
  ) throws(DistlogError) -> RedriveJobsRequest {
    var request = RedriveJobsRequest()
    (request.queue, request.all, request.discard) = (queue, names == nil, discards)
    for name in names ?? [] {
      switch name {
      case .id(let id): request.ids.append(try JobRequest.checked(id))
      case .offset(let offset): request.offsets.append(offset)
      }
    }
    return request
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

  /// A server takes an empty id for the job at offset 0.
  fileprivate static func checked(_ id: String) throws(DistlogError) -> String {
    guard !id.isEmpty else { throw .invalidArgument("the job's id is empty; nothing was done") }
    return id
  }
}
