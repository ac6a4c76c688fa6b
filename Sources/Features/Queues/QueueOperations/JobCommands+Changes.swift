import ClusterProtocol
import Jobs
import LogAPI
import LogOperations
import Protobuf
import LogState
import QueueCoordinator

/// The requests about many jobs.
extension JobCommands {
  /// A response takes no further step once it has so many errors.
  private static let maxErrors: Int = 500
  private static let selections: [JobState: JobChangeStep.Selection] = [
    .unspecified: .all, .ready: .ready, .delayed: .delayed, .retrying: .retrying,
    .running: .running, .dead: .dead,
  ]

  func errors(_ request: ListJobErrorsRequest) async throws(OperationError) -> ListJobErrorsResponse
  {
    let scope: JobScope = try await scope(named: request.scope, at: request.position)
    var walk = try JobWalk(self, overNotes: true, from: request.position, in: scope)
    var counts: [String: JobErrorCount] = [:]
    while walk.goesOn, counts.count < Self.maxErrors {
      let (found, next) = try await walk.readNotes { note, _ in
        note.errorLine.map { ($0, note.fate, note.offset) }
      }
      for (line, fate, offset) in found {
        var count: JobErrorCount = counts[line] ?? JobErrorCount()
        if fate == .dead { count.dead += 1 } else { count.retrying += 1 }
        count.line = line
        count.exampleOffset = offset
        counts[line] = count
      }
      walk.advance(to: next)
    }
    var response = ListJobErrorsResponse()
    response.errors = counts.values.sorted { $0.line < $1.line }
    response.more = !walk.rest.isEmpty
    response.position = walk.rest.lowerBound
    response.scope = scope.text
    return response
  }

  /// Whether a text is a line of `errors`. If it is not, this reads all notes.
  func errorMatch(of text: String, in scope: JobScope) async throws(OperationError)
    -> JobScope.ErrorMatch
  {
    var walk = try JobWalk(self, overNotes: true, from: 0, in: scope)
    while !walk.rest.isEmpty {
      let (found, next) = try await walk.readNotes { note, offset in
        note.errorLine == text ? offset : nil
      }
      guard found.isEmpty else { return .line }
      walk.advance(to: next)
    }
    return .part
  }

  func change(_ request: ChangeJobsRequest) async throws(OperationError) -> ChangeJobsResponse {
    let (action, selection): (JobAction, JobChangeStep.Selection) = try validate(request)
    // Only the notes have the errors. Without those, the leader's list of dead jobs needs no read.
    let readsNotes: Bool = action == .retry || !request.error.isEmpty
    let onlyGetsScope: Bool = request.scope == ChangeJobsRequest.newScope
    var scope: JobScope = try await scope(
      named: onlyGetsScope ? "" : request.scope, at: request.position,
      purging: action == .purge ? selection : nil)
    if !request.error.isEmpty, scope.errorMatch == .undecided {
      scope.errorMatch = try await errorMatch(of: request.error, in: scope)
    }
    var walk = try JobWalk(self, overNotes: readsNotes, from: request.position, in: scope)
    let kind: JobChangeStep.Kind =
      switch action {
      case .retry: .retry
      case .redrive: .redrive
      case .discard: .discard
      case .purge: .purge(selection, end: walk.rest.upperBound)
      }
    var response = ChangeJobsResponse()
    response.scope = scope.text
    func submit(_ candidates: [JobChangeStep.Candidate]) async throws(OperationError) {
      var change = JobChangeStep(kind, candidates, isDryRun: request.dryRun)
      if request.all { change.seen = walk.scope.moment }
      guard !candidates.isEmpty, case .changed(let jobs) = try await queue.submit(.change(change))
      else { return }
      response.count += UInt64(jobs)
    }
    guard request.all else {
      // A later job may have an id that the dry run was about.
      let end: UInt64 = request.scope.isEmpty ? .max : scope.moment.jobs
      try await submit(named(in: request, for: action).filter { $0.offset < end })
      return response
    }
    while walk.goesOn, !onlyGetsScope {
      do throws(OperationError) {
        let (candidates, next) = try await step(
          of: walk, for: action, error: request.error)
        try await submit(candidates)
        walk.advance(to: next)
      } catch  where error.reason == .diskFull && walk.step > 1 {
        // A full disk may have room for fewer notes.
        walk.step /= 10
      } catch {
        // The caller learns the count, and meets the error with its next request.
        guard response.count > 0 else { throw error }
        break
      }
    }
    response.more = !walk.rest.isEmpty
    response.position = walk.rest.lowerBound
    return response
  }

  /// Takes all steps in one request.
  func redrive(_ whole: RedriveJobsRequest) async throws(OperationError) -> RedriveJobsResponse {
    var request = ChangeJobsRequest()
    request.action = (whole.discard ? JobAction.discard : .redrive).rawValue
    request.offsets = whole.offsets
    request.ids = whole.ids
    request.all = whole.all
    var response = RedriveJobsResponse()
    do throws(OperationError) {
      var part: ChangeJobsResponse
      repeat {
        part = try await change(request)
        response.count += part.count
        request.position = part.position
        request.scope = part.scope
      } while part.more
    } catch {
      guard response.count > 0 else { throw error }
      throw OperationError(
        reason: .outcomeUnknown, "stopped after \(response.count) jobs: \(error.message)")
    }
    response.queue = try await queue.infoAfterChange()
    return response
  }

  /// - Parameter text: empty to begin a pass.
  private func scope(
    named text: String, at position: UInt64, purging selection: JobChangeStep.Selection? = nil
  ) async throws(OperationError) -> JobScope {
    guard text.isEmpty else { return try JobScope(queue, text: text) }
    guard position == 0 else { throw JobWalk.wrongPosition }
    guard let selection else { return try JobScope(queue) }
    guard case .moment(let present) = try await queue.submit(.moment(selection)) else {
      throw .notReady
    }
    return try JobScope(queue, at: present)
  }

  private func validate(_ request: ChangeJobsRequest) throws(OperationError) -> (
    JobAction, JobChangeStep.Selection
  ) {
    guard let action = JobAction(rawValue: request.action) else {
      throw .invalid("action", "must be JOB_RETRY, JOB_REDRIVE, JOB_DISCARD or JOB_PURGE")
    }
    let names: Int = request.offsets.count + request.ids.count
    guard request.all == (names == 0), names <= QueueRequest.maxChosen else {
      throw .invalid(
        "offsets", "give either `all`, or 1 to \(QueueRequest.maxChosen) offsets and ids")
    }
    guard !request.ids.contains("") else { throw .invalid("ids", "one of them is empty") }
    guard request.all || action != .purge else {
      throw .invalid("all", "a purge needs it; to remove one job, cancel it")
    }
    guard let selection = Self.selections[request.state], selection == .all || action == .purge
    else {
      throw .invalid("state", "is only for a purge, and must be a state of unfinished jobs")
    }
    guard request.error.isEmpty || request.all && action != .purge else {
      throw .invalid("error", "needs `all`, and is not for a purge")
    }
    return (action, selection)
  }

  private func step(of walk: JobWalk, for action: JobAction, error text: String)
    async throws(OperationError)
    -> (values: [JobChangeStep.Candidate], next: UInt64)
  {
    if action == .purge {
      let settings: QueueSettings = try queue.log().settings.queue ?? QueueSettings()
      return try await walk.read { record, place, logTime in
        let headers = JobHeaders(record)
        return .init(
          place.offset, job: settings.job(headers, at: place, start: min(headers.written, logTime)))
      }
    }
    guard action == .retry || !text.isEmpty else {
      let dead: [UInt64] = try await find(
        .list(.dead, from: walk.rest.lowerBound, limit: walk.step)
      ).compactMap(\.offset)
      return (
        dead.filter(walk.rest.contains).map { .init($0) },
        dead.count < walk.step ? .max : dead[walk.step - 1] + 1
      )
    }
    let isLine: Bool = walk.scope.errorMatch == .line
    let part: [UInt8] = Array(text.utf8)
    return try await walk.readNotes { note, offset in
      guard (note.fate == .waiting) == (action == .retry),
        text.isEmpty || (isLine ? note.errorLine == text : JobError(note.error).has(part))
      else { return nil }
      return .init(note.offset, note: offset, error: note.error)
    }
  }

  private func named(in request: ChangeJobsRequest, for action: JobAction)
    async throws(OperationError)
    -> [JobChangeStep.Candidate]
  {
    let found: [FoundJob] = try await jobs(
      request.offsets.map { ("", $0) } + request.ids.map { ($0, 0) }, mustBeDead: action != .retry)
    var candidates: [JobChangeStep.Candidate] = []
    var seen: Set<UInt64> = []
    for job in found {
      guard let offset = job.offset, seen.insert(offset).inserted else { continue }
      if action != .retry {
        candidates.append(.init(offset))
      } else if let (info, waiting, note) = try await describe(job) {
        candidates.append(.init(offset, note: note, error: info.error, job: waiting))
      }
    }
    return candidates
  }
}

extension JobNote {
  /// Its line of `ListJobErrors`; nil if the job waits without an error.
  var errorLine: String? { fate == .waiting && error.isEmpty ? nil : JobError(error).line }
}

extension RedriveJobsRequest: DetailedRequest {
  var actions: [String]? { [(discard ? JobAction.discard : JobAction.redrive).right] }
}

extension ChangeJobsRequest: DetailedRequest {
  var actions: [String]? { JobAction(rawValue: action).map { [$0.right] } }
  /// A count would tell what the errors say.
  var impliedMethod: LogMethod? { error.isEmpty ? nil : .listJobErrors }
  var audited: [UInt8]? { dryRun || all && scope == Self.newScope ? nil : serialized() }
}
