internal import LogAPI
internal import Protobuf

extension DistlogClient {
  /// Creates or replaces a schedule. With the same arguments it changes nothing, so every process may call it at every start.
  /// It fails if the schedule has a zone, a value or headers that the call leaves out.
  ///
  /// - Parameters:
  ///   - name: the schedule's name within the queue.
  ///   - queue: must exist.
  ///   - timing: when to add a job. A time is skipped while the last job is waiting or running.
  ///   - value: of each job; empty to remove it.
  ///   - headers: of each job, but none for an id or a delay; empty to remove them.
  ///   - dryRun: only checks the schedule, and computes its next times.
  @discardableResult
  public func setSchedule(
    _ name: String, in queue: String, _ timing: ScheduleTiming, value: [UInt8]? = nil,
    headers: [String: String]? = nil, dryRun: Bool = false
  ) async throws(DistlogError) -> ScheduleDescription {
    var schedule = Schedule()
    schedule.name = name
    schedule.value = value ?? []
    schedule.headers = StringMap((headers ?? [:]).map { ($0.key, $0.value) })
    switch timing {
    case .cron(let expression, let zone):
      schedule.cron = expression
      schedule.zone = zone
    case .every(let interval):
      guard interval.components.attoseconds == 0 else {
        throw .invalidArgument("a schedule's interval has whole seconds, not \(interval)")
      }
      schedule.everySeconds = try .setting(
        Int(interval.components.seconds), "the interval in seconds")
    }
    var request = SetScheduleRequest()
    request.queue = queue
    request.schedule = schedule
    request.dryRun = dryRun
    request.mayClearValue = value != nil
    request.mayClearHeaders = headers != nil
    return ScheduleDescription(try await callQueues(.setSchedule, request, isRepeatable: true))
  }

  /// Returns the schedules of a queue, by name.
  public func schedules(in queue: String) async throws(DistlogError) -> [ScheduleDescription] {
    var request = ListSchedulesRequest()
    request.queue = queue
    var schedules: [ScheduleDescription] = []
    while true {
      let page: ListSchedulesResponse = try await callQueues(
        .listSchedules, request, isRepeatable: true)
      schedules += page.schedules.map { ScheduleDescription($0) }
      guard page.more, let last = schedules.last?.name, last > request.after else {
        return schedules
      }
      request.after = last
    }
  }

  /// Deletes a schedule. The jobs that it has added stay. Throws an error with the reason SCHEDULE_NOT_FOUND if there is none.
  public func deleteSchedule(_ name: String, in queue: String) async throws(DistlogError) {
    _ = try await callSchedule(.deleteSchedule, name, in: queue)
  }

  /// Adds a schedule's job now, unless its last job is waiting or running. `hasChanged` says which.
  @discardableResult
  public func runSchedule(
    _ name: String, in queue: String
  ) async throws(DistlogError) -> ScheduleDescription {
    ScheduleDescription(try await callSchedule(.runSchedule, name, in: queue))
  }

  private func callSchedule(
    _ method: LogMethod, _ name: String, in queue: String
  ) async throws(DistlogError) -> ScheduleInfo {
    var request = ScheduleRequest()
    request.queue = queue
    request.name = name
    return try await callQueues(method, request, isRepeatable: false)
  }
}
