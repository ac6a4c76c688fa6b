import ClusterProtocol
import CommitLog
import Jobs
import LogOperations
import QueueCoordinator
import ReplicaAccess
import LogAPI
import LogState
import Protobuf

extension MethodRouter {
  mutating func addJobs() {
    add(.getJob, JobCommands.get)
    add(.listJobs, JobCommands.list)
    add(.listJobErrors, JobCommands.errors)
    add(.cancelJob, JobCommands.cancel)
    add(.redriveJobs, JobCommands.redrive)
    add(.changeJobs, JobCommands.change)
  }
}

/// One request about the jobs of a queue, on the leader, which has applied all acknowledged changes.
struct JobCommands: MethodTarget {
  typealias Described = (info: JobInfo, job: WaitingJob?, note: UInt64?)
  private typealias Stored = (
    record: LogAPI.Record, content: [UInt8], bytes: UInt32, logTime: UInt64
  )

  /// Default and maximum number of jobs in a response, which takes no further ones after so many bytes.
  private static let page: (jobs: Int, bytes: Int) = (100, 2 << 20)
  /// A request looks for an error among so many jobs.
  private static let maxSearched: Int = 2_000
  /// How often a job is looked up that keeps changing before it is read.
  private static let maxLookups: Int = 8
  private static let lists: [JobState: JobList] = [
    .dead: .dead, .running: .running, .delayed: .retrying,
  ]

  let queue: QueueHandle
  let caller: Requester

  init(_ call: MethodCall) async throws(OperationError) {
    (queue, caller) = try await (QueueCommands(call).queue(call.name), call.caller)
  }

  func get(_ request: JobRequest) async throws(OperationError) -> JobInfo {
    try await lookUp(request).info
  }

  func list(_ request: ListJobsRequest) async throws(OperationError) -> ListJobsResponse {
    guard let list = Self.lists[request.state] else {
      throw .invalid(
        "state", "must be JOB_DEAD, JOB_RUNNING or JOB_DELAYED; to see all jobs, read the queue")
    }
    guard !request.upcoming || list == .retrying && request.error.isEmpty && request.fromOffset == 0
    else {
      throw .invalid(
        "upcoming", "needs the state JOB_DELAYED, and neither `error` nor `from_offset`")
    }
    let limit: Int = min(Self.page.jobs, request.limit == 0 ? .max : Int(request.limit))
    let searched: Int = request.error.isEmpty ? limit : Self.maxSearched
    var response = ListJobsResponse()
    response.nextOffset = request.fromOffset
    response.filtered = request.upcoming || !request.error.isEmpty
    var bytes: Int = 0
    var match: JobScope.ErrorMatch = .undecided
    // Jobs can change before they are read, and clients of 1.5 need a last one to go on from.
    repeat {
      let found: [FoundJob] = try await find(
        request.upcoming
          ? .upcoming(limit: limit + 1)
          : .list(list, from: response.nextOffset, limit: searched + 1))
      response.more = found.count > searched
      for job in found.prefix(searched) {
        if let info = try await describe(job, withError: request.error)?.info,
          try await chooses(info, byError: request.error, &match)
        {
          bytes += info.serialized().count
          guard response.jobs.isEmpty || bytes <= Self.page.bytes && response.jobs.count < limit
          else {
            response.more = true
            break
          }
          response.jobs.append(info)
        }
        response.nextOffset = job.offset.map { $0 + 1 } ?? response.nextOffset
      }
    } while response.more && response.jobs.isEmpty && !response.filtered
    return response
  }

  /// Whether a text chooses a job that `describe` has found by it. Only a job of another line needs a look at all lines.
  private func chooses(_ job: JobInfo, byError text: String, _ match: inout JobScope.ErrorMatch)
    async throws(OperationError) -> Bool
  {
    guard !text.isEmpty, JobError(job.error).line != text else { return true }
    if match == .undecided { match = try await errorMatch(of: text, in: JobScope(queue)) }
    return match == .part
  }

  /// A job that has ended already is only described, but for a discarded one that is named by its id: that id becomes free.
  func cancel(_ request: JobRequest) async throws(OperationError) -> JobInfo {
    var (info, job, note): Described = try await lookUp(request)
    if info.state == .discarded, let note, case .id(let id) = try name(request.id, 0) {
      _ = try await queue.submit(.freeID(id, note: note, job: info.offset))
      info.state = .cancelled
    }
    guard let job else { return info }
    if try await queue.submit(.cancel(job)) == .changed(jobs: 1) {
      info.state = .cancelled
    } else {
      if let newer = try? await get(request), newer.offset == info.offset { return newer }
      info.state = .finished
    }
    (info.record, info.worker, info.dueUnixNano) = (nil, "", 0)
    return info
  }

  // MARK: Finding jobs

  func jobs(_ chosen: [(id: String, offset: UInt64)], mustBeDead: Bool) async throws(OperationError)
    -> [FoundJob]
  {
    var names: [JobName] = []
    for (id, offset) in chosen { names.append(try name(id, offset)) }
    let found: [FoundJob] = try await find(.find(names))
    guard found.count == names.count else {
      let (id, offset): (String, UInt64) = chosen[try await firstMissing(of: names)]
      throw missing(id, offset)
    }
    guard mustBeDead, let place = found.firstIndex(where: { $0.state != .dead }) else {
      return found
    }
    throw OperationError(
      reason: .jobNotDead,
      "the job \(Self.text(chosen[place].id, chosen[place].offset)) is not dead: nothing was changed",
      metadata: [("log", queue.name)])
  }

  /// Bisects: an answer does not say which names it has left out, and each waits for a write.
  private func firstMissing(of names: [JobName]) async throws(OperationError) -> Int {
    var rest: ArraySlice<JobName> = names[...]
    while rest.count > 1 {
      let half: [JobName] = Array(rest.prefix(rest.count / 2))
      let isComplete: Bool = try await find(.find(half)).count == half.count
      rest = isComplete ? rest.dropFirst(half.count) : rest.prefix(half.count)
    }
    return rest.startIndex
  }

  private func lookUp(_ request: JobRequest) async throws(OperationError) -> Described {
    guard request.id.isEmpty || request.offset == 0 else {
      throw .invalid("offset", "cannot be combined with `id`")
    }
    let name: JobName = try name(request.id, request.offset)
    for _ in 0..<Self.maxLookups {
      guard let found = try await find(.find([name])).first else {
        throw missing(request.id, request.offset)
      }
      guard var described = try await describe(found) else { continue }
      if !request.id.isEmpty { described.info.id = request.id }
      return described
    }
    throw OperationError(
      reason: .notReady, "the job changes faster than it can be read",
      retryAfter: .milliseconds(200))
  }

  private func name(_ id: String, _ offset: UInt64) throws(OperationError) -> JobName {
    guard !id.isEmpty else { return .offset(offset) }
    guard id.utf8.count <= JobHeaders.maxIDBytes else {
      throw .invalid("id", "a job's id has at most \(JobHeaders.maxIDBytes) bytes")
    }
    let settings: QueueSettings = try queue.log().settings.queue ?? QueueSettings()
    return .id(Array(id.utf8).withUnsafeBytes(settings.id))
  }

  func find(_ action: QueueRequest.Action) async throws(OperationError) -> [FoundJob] {
    guard case .found(let jobs) = try await queue.submit(action) else { throw .notReady }
    return jobs
  }

  private func missing(_ id: String, _ offset: UInt64) -> OperationError {
    let why: String = id.isEmpty ? "" : ": it was never added, or has ended before the id window"
    return OperationError(
      reason: .jobNotFound, "the queue \"\(queue.name)\" has no job \(Self.text(id, offset))\(why)",
      metadata: [("log", queue.name)])
  }

  private static func text(_ id: String, _ offset: UInt64) -> String {
    id.isEmpty ? "at offset \(offset)" : "with the id \(id.debugDescription)"
  }

  // MARK: Reading them

  /// Nil if the job's record or note has been removed since it was found, or if its error neither has the text nor that line.
  func describe(_ found: FoundJob, withError text: String = "") async throws(OperationError)
    -> Described?
  {
    var (info, note): (JobInfo, JobNote) = (JobInfo(), JobNote())
    func start(of stored: Stored) -> UInt64 {
      let stamp: UInt64 = stored.record.timestampUnixNano
      guard case .waiting(let clock) = found.state else { return min(stamp, stored.logTime) }
      return clock.start(stamp: stamp, logTime: stored.logTime).time
    }
    if let offset = found.note {
      guard let stored = try await read(offset, of: LogTable.notesID(of: queue.id)),
        let decoded = try? JobNote(serialized: stored.record.value)
      else { return nil }
      note = decoded
      info.changedUnixNano = start(of: stored)
      note.move(from: stored.record.timestampUnixNano, to: info.changedUnixNano)
    }
    (info.offset, info.attempts) = (found.offset ?? note.offset, note.attempts)
    guard text.isEmpty || note.errorLine == text || JobError(note.error).has(Array(text.utf8))
    else { return nil }
    // Errors often quote their job.
    let mayRead: Bool = caller.mayCall(.getJob, on: queue.name)
    if mayRead { info.error = note.error }
    guard found.state != .finished else {
      let ends: [JobNote.Fate: JobState] = [
        .handled: .handled, .cancelled: .cancelled, .discarded: .discarded,
      ]
      info.state = ends[note.fate] ?? .finished
      return (info, nil, found.note)
    }
    guard let stored = try await read(info.offset, of: queue.id) else { return nil }
    let settings: QueueSettings = try queue.log().settings.queue ?? QueueSettings()
    let job: WaitingJob = stored.content.withUnsafeBytes { content in
      let headers = JobHeaders(content)
      if mayRead, let id = headers.id { info.id = String(decoding: id, as: UTF8.self) }
      let place = RecordPlace(offset: info.offset, bytes: stored.bytes)
      return settings.job(headers, at: place, start: start(of: stored))
    }
    if mayRead { info.record = stored.record }
    switch found.state {
    case .waiting(let clock):
      let isAtOnce: Bool = found.note == nil && job.kind == .immediate
      info.dueUnixNano = found.note == nil ? job.due : note.until
      info.state = isAtOnce || info.dueUnixNano <= clock.earliest ? .ready : .delayed
    case .running(let worker): (info.state, info.worker) = (.running, worker)
    case .dead, .finished: info.state = .dead
    }
    return (info, job, found.note)
  }

  private func read(_ offset: UInt64, of log: UInt64) async throws(OperationError)
    -> Stored?
  {
    let found: ([UInt8], UInt64, UInt64)? = try await queue.core.queueFeature.jobReaders.read(
      log, on: queue.core, upTo: offset, for: caller.subject
    ) { (reader, log) throws(JobReader.Failure) in
      var found: ([UInt8], UInt64)?
      try reader.read(offset..<offset + 1, of: log) { found = (Array($0.content), $1) }
      return found.map { ($0, $1, reader.lastLogTime) }
    }.mapError { queue.core.failure(of: $0.error) }.get()
    guard let (content, bytes, logTime) = found,
      let record = try? LogAPI.Record(serialized: content)
    else {
      return nil
    }
    return (record, content, UInt32(clamping: bytes), logTime)
  }
}
