package import ClusterProtocol
package import Replication

/// A request about the schedules of a queue.
package enum ScheduleCommand: Sendable {
  /// What a schedule may have besides its times.
  package enum Part: String, CaseIterable, Sendable { case zone, value, headers }

  /// With the number of next times to return. It is refused if the schedule has a part that the request `omits`.
  case set(String, ScheduleDefinition, times: Int, omits: [Part] = [])
  /// Like `set`, but changes nothing.
  case preview(String, ScheduleDefinition, times: Int, omits: [Part], after: UInt64?)
  case delete(String)
  case run(String)
  /// The first schedules from this name on.
  case list(from: String, limit: Int)

  package static let defaultTimes: Int = 3
  package static let nameHeader: String = "distlog-schedule"
  package static let timeHeader: String = "distlog-schedule-time"
}

package struct ScheduleStatus: Equatable, Sendable {
  package let schedule: QueueSchedule
  /// In seconds since 1970.
  package let next: [UInt64]
  /// Whether its last job is waiting or running.
  package let isActive: Bool
  package let hasChanged: Bool
}

package enum ScheduleRefusal: Error, Equatable, Sendable {
  case notFound(String)
  case invalid(field: String, String)
  /// The schedule with this name has parts that the request omits.
  case wouldLose(String, [ScheduleCommand.Part])
  case tooMany(limit: Int, bytes: Int)
  case subjectLimit(String, limit: Int)
  /// The queue takes no job.
  case job(LogFailure)
}
