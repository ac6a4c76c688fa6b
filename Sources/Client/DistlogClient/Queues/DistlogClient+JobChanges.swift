internal import LogAPI

/// A change of many jobs of a queue.
public enum JobChange: Sendable, Equatable {
  /// The jobs that a change takes, if they are in its state.
  public enum Jobs: Sendable, Equatable {
    /// Each of them.
    case all
    /// Up to 10,000.
    case named([JobDescription.Name])
    /// Those of this line of `jobErrors(in:)`. If the text is no such line, those whose last error contains it.
    case withError(String)
  }

  /// The jobs that a purge takes.
  public enum State: String, Sendable, CaseIterable {
    /// As `QueueDescription` counts them.
    case ready, running, dead
    /// Those whose first attempt is not due yet.
    case delayed
    /// Those that have run before, and wait for another attempt.
    case retrying
  }

  /// Makes retrying jobs due now, and by name also delayed ones. They keep their attempts.
  case retry(Jobs)
  /// Gives dead jobs a new set of attempts. If a named job is not dead, nothing is done.
  case redrive(Jobs)
  /// Like `redrive`, but permanently removes the jobs.
  case discard(Jobs)
  /// Permanently removes the unfinished jobs, or those in one state, and frees their ids. Outputs of running ones are not stored.
  case purge(State? = nil)
}

/// The dead and retrying jobs of a queue whose last errors begin alike.
public struct JobErrorSummary: Sendable, Equatable {
  /// The errors' first line, with `#` for each number.
  public var line: String
  /// The offset of one of the jobs.
  public var exampleOffset: UInt64
  /// Number of dead jobs.
  public var dead: UInt64 = 0
  /// Number of those that get another attempt.
  public var retrying: UInt64 = 0
}

extension DistlogClient {
  /// Changes jobs in short steps, and returns their number. It may be too low if the leader changes meanwhile.
  ///
  /// - Parameters:
  ///   - change: leaves the jobs alone that are added, or come into its state, after it has begun.
  ///   - queue: the queue's name.
  ///   - dryRun: only counts, and throws where the change would.
  ///   - progress: gets the number so far after each step.
  @discardableResult
  public func changeJobs(
    _ change: JobChange, in queue: String, dryRun: Bool = false,
    progress: @Sendable (UInt64) async -> Void = { _ in }
  ) async throws(DistlogError) -> UInt64 {
    try await changeJobs(change, in: queue, dryRun: dryRun, scope: "", progress: progress).count
  }

  /// Counts the dead and retrying jobs by their errors, the most frequent first.
  public func jobErrors(in queue: String) async throws(DistlogError) -> [JobErrorSummary] {
    var request = ListJobErrorsRequest()
    request.queue = queue
    var found: [String: JobErrorSummary] = [:]
    var part: ListJobErrorsResponse
    repeat {
      part = try await callQueues(.listJobErrors, request, isRepeatable: true)
      for error in part.errors {
        var sum: JobErrorSummary =
          found[error.line] ?? JobErrorSummary(line: error.line, exampleOffset: error.exampleOffset)
        sum.dead &+= error.dead
        sum.retrying &+= error.retrying
        found[error.line] = sum
      }
      request.position = part.position
      request.scope = part.scope
    } while part.more
    return found.values.sorted {
      ($1.dead &+ $1.retrying, $0.line) < ($0.dead &+ $0.retrying, $1.line)
    }
  }

  /// - Parameter scope: from a dry run, to take only the jobs that it has counted; or empty.
  package func changeJobs(
    _ change: JobChange, in queue: String, dryRun: Bool, scope: String,
    progress: @Sendable (UInt64) async -> Void
  ) async throws(DistlogError) -> (count: UInt64, scope: String) {
    var request = try ChangeJobsRequest(change)
    guard request.all || !request.ids.isEmpty || !request.offsets.isEmpty else { return (0, "") }
    request.queue = queue
    request.dryRun = dryRun
    request.scope = scope.isEmpty && request.all && !dryRun ? ChangeJobsRequest.newScope : scope
    var count: UInt64 = 0
    var part: ChangeJobsResponse
    repeat {
      part = try await callQueues(.changeJobs, request, isRepeatable: request.all || dryRun)
      count &+= part.count
      await progress(count)
      request.position = part.position
      request.scope = part.scope
    } while part.more
    return (count, request.scope)
  }
}

extension ChangeJobsRequest {
  init(_ change: JobChange) throws(DistlogError) {
    self.init()
    let (action, jobs): (JobAction, JobChange.Jobs) =
      switch change {
      case .retry(let jobs): (.retry, jobs)
      case .redrive(let jobs): (.redrive, jobs)
      case .discard(let jobs): (.discard, jobs)
      case .purge: (.purge, .all)
      }
    self.action = action.rawValue
    if case .purge(let wanted?) = change {
      state =
        switch wanted {
        case .ready: .ready
        case .delayed: .delayed
        case .retrying: .retrying
        case .running: .running
        case .dead: .dead
        }
    }
    if case .withError(let text) = jobs {
      error = try JobRequest.checked(text, as: "the error's text")
    }
    guard case .named(let names) = jobs else {
      all = true
      return
    }
    for name in names {
      switch name {
      case .id(let id): ids.append(try JobRequest.checked(id))
      case .offset(let offset): offsets.append(offset)
      }
    }
  }
}
