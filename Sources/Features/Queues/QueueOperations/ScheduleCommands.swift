import ClusterProtocol
import JSON
import Jobs
import LogAPI
import LogOperations
import LogState
import Protobuf
import QueueCoordinator
import ReplicaAccess

extension MethodRouter {
  mutating func addSchedules() {
    add(.setSchedule, ScheduleCommands.set)
    add(.deleteSchedule, ScheduleCommands.delete)
    add(.runSchedule, ScheduleCommands.run)
    add(.listSchedules, ScheduleCommands.list)
  }
}

extension SetScheduleRequest: DetailedRequest {
  /// Without the value and the headers, which are records.
  var audited: [UInt8]? {
    var shown: SetScheduleRequest = self
    shown.schedule?.value = []
    shown.schedule?.headers = StringMap()
    return dryRun ? nil : shown.serialized()
  }
}

/// One request about the schedules of a queue, on the leader.
struct ScheduleCommands: MethodTarget {
  /// So a page fits in a response of gRPC's default size.
  private static let maxBytes: Int = 32 << 10
  private static let schedulesPerPage: Int = 100
  private static let maxTimes: Int = 1_000
  private static let reservedHeaders: Set<String> = [
    JobHeaders.idName, JobHeaders.delayName, JobHeaders.atName, ScheduleCommand.nameHeader,
    ScheduleCommand.timeHeader,
  ]

  let queue: QueueHandle
  let caller: Requester

  init(_ call: MethodCall) async throws(OperationError) {
    (queue, caller) = try await (QueueCommands(call).queue(call.name), call.caller)
  }

  func set(_ request: SetScheduleRequest) async throws(OperationError) -> ScheduleInfo {
    let schedule: Schedule = request.schedule ?? Schedule()
    let name: String = try checked(schedule.name, field: "schedule.name")
    try requireProduce()
    var definition: ScheduleDefinition = try definition(of: schedule)
    definition.creator = caller.subject
    let omitted: [ScheduleCommand.Part] = ScheduleCommand.Part.allCases.filter(request.omits)
    let times: Int = request.times == 0 ? ScheduleCommand.defaultTimes : Int(request.times)
    guard times <= Self.maxTimes else {
      throw .invalid("times", "must be at most \(Self.maxTimes)")
    }
    guard request.dryRun else {
      return try await one(.set(name, definition, times: times, omits: omitted))
    }
    let after: UInt64 = request.afterUnixSeconds
    guard after < 1 << 34 else {
      throw .invalid("after_unix_seconds", "must be before the year 2514")
    }
    return try await one(
      .preview(name, definition, times: times, omits: omitted, after: after > 0 ? after : nil))
  }

  func delete(_ request: ScheduleRequest) async throws(OperationError) -> ScheduleInfo {
    let name: String = try checked(request.name, field: "name")
    try requireProduce()
    return try await one(.delete(name))
  }

  func run(_ request: ScheduleRequest) async throws(OperationError) -> ScheduleInfo {
    try await one(.run(checked(request.name, field: "name")))
  }

  func list(_ request: ListSchedulesRequest) async throws(OperationError) -> ListSchedulesResponse {
    let after: String = request.after.isEmpty ? "" : try checked(request.after, field: "after")
    let found: [ScheduleInfo] = try await submit(
      .list(from: after + " ", limit: Self.schedulesPerPage + 1))
    var response: ListSchedulesResponse = .init()
    response.schedules = Array(found.prefix(Self.schedulesPerPage))
    response.more = found.count > Self.schedulesPerPage
    return response
  }

  /// A schedule adds jobs after its author has lost all rights.
  private func requireProduce() throws(OperationError) {
    try caller.rights(.produce, on: queue.name).check()
  }

  private func checked(_ name: String, field: String) throws(OperationError) -> String {
    guard ShortName.isValid(name) else {
      throw .invalid(field, "a schedule's name has \(ShortName.rule)")
    }
    return name
  }

  private func definition(of schedule: Schedule) throws(OperationError) -> ScheduleDefinition {
    guard schedule.cron.isEmpty != (schedule.everySeconds == 0) else {
      throw .invalid("schedule", "give either `cron` or `every_seconds`")
    }
    guard schedule.zone.isEmpty || !schedule.cron.isEmpty else {
      throw .invalid("schedule.zone", "only `cron` has a zone; an interval counts from 1970")
    }
    guard schedule.zone.utf8.count <= 64 else {
      throw .invalid("schedule.zone", "has at most 64 bytes")
    }
    let maxHeaders: Int = queue.core.limits.headers - 2
    guard schedule.headers.pairs.count <= maxHeaders else {
      throw .invalid("schedule.headers", "at most \(maxHeaders), because each job gets two more")
    }
    var definition: ScheduleDefinition = .init()
    definition.cron = schedule.cron
    definition.zone = schedule.zone == "UTC" ? "" : schedule.zone
    definition.everySeconds = schedule.everySeconds
    definition.value = schedule.value
    definition.headers = schedule.headers
    var job: Record = .init()
    job.value = schedule.value
    for pair in schedule.headers.pairs {
      guard !Self.reservedHeaders.contains(pair.key.lowercased()) else {
        throw .invalid("schedule.headers", "a schedule's jobs cannot have their own \(pair.key)")
      }
      var header: Header = .init()
      header.name = pair.key
      header.value = Array(pair.value.utf8)
      job.headers.append(header)
    }
    guard definition.serialized().count <= Self.maxBytes else {
      throw .invalid("schedule", "a schedule has at most \(Self.maxBytes) bytes")
    }
    guard
      queue.core.log(id: queue.id)?.settings.holdsJSON != true || job.value.isEmpty
        || job.value.withUnsafeBytes(JSONSyntax.isValid)
    else {
      throw .invalid(
        "schedule.value", "the queue is for JSON, and this value is none: a string needs quotes")
    }
    var records: CheckedRecords = .init(queue.core.validator)
    try records.add(job)
    return definition
  }

  private func one(_ command: ScheduleCommand) async throws(OperationError) -> ScheduleInfo {
    guard let info = try await submit(command).first else { throw .notReady }
    return info
  }

  private func submit(_ command: ScheduleCommand) async throws(OperationError) -> [ScheduleInfo] {
    guard case .schedules(let found) = try await queue.submit(.schedule(command)) else {
      throw .notReady
    }
    let mayRead: Bool = caller.mayCall(.getJob, on: queue.name)
    return found.map { ScheduleInfo($0, withJob: mayRead) }
  }
}

extension SetScheduleRequest {
  /// Whether the request says nothing about a part. An interval has no zone.
  fileprivate func omits(_ part: ScheduleCommand.Part) -> Bool {
    let given: Schedule = schedule ?? Schedule()
    return switch part {
    case .zone: given.zone.isEmpty && !given.cron.isEmpty
    case .value: given.value.isEmpty && !mayClearValue
    case .headers: given.headers.pairs.isEmpty && !mayClearHeaders
    }
  }
}

extension ScheduleCommand.Part {
  /// How a request removes the part.
  fileprivate var removal: String {
    switch self {
    case .zone: "the zone UTC"
    case .value: "an empty value (in the API, `may_clear_value`)"
    case .headers: "empty headers (`--no-headers`; in the API, `may_clear_headers`)"
    }
  }
}

extension ScheduleInfo {
  fileprivate init(_ status: ScheduleStatus, withJob: Bool) {
    self.init()
    let stored: QueueSchedule = status.schedule
    let definition: ScheduleDefinition = stored.definition ?? .init()
    var shown: Schedule = .init()
    shown.name = stored.name
    shown.cron = definition.cron
    shown.zone = definition.zone
    shown.everySeconds = definition.everySeconds
    if withJob {
      shown.value = definition.value
      shown.headers = definition.headers
    }
    schedule = shown
    nextUnixSeconds = status.next
    added = stored.added
    skipped = stored.skipped
    lastOffset = stored.lastJob > 0 ? stored.lastJob - 1 : nil
    lastIsActive = status.isActive
    changed = status.hasChanged
  }
}

extension OperationError {
  init(_ refusal: ScheduleRefusal, of queue: String) {
    switch refusal {
    case .notFound(let name):
      self.init(
        reason: .scheduleNotFound, "the queue \"\(queue)\" has no schedule \"\(name)\"",
        metadata: [("log", queue)])
    case .invalid(let field, let why): self = .invalid("schedule.\(field)", why)
    case .wouldLose(let name, let parts):
      self = .invalid(
        "schedule",
        "\"\(name)\" would lose its \(parts.map(\.rawValue).joined(separator: " and ")): "
          + "give the whole schedule again, or else \(parts.map(\.removal).joined(separator: " and "))"
      )
    case .subjectLimit(let subject, let limit):
      self.init(
        reason: .subjectLimit,
        "\"\(subject)\" would have more schedules than its limit of \(limit), where one counts for each "
          + "\(QueueSchedule.bytesPerWeight) bytes: delete some, or raise limits.schedulesPerSubject",
        metadata: [("subject", subject), ("resource", "schedules"), ("limit", "\(limit)")])
    case .tooMany(let limit, let bytes):
      self.init(
        reason: .tooManySchedules,
        "all queues together can have \(limit) schedules, with \(bytes) bytes in all")
    case .job(let failure): self.init(failure)
    }
  }
}
