/// The methods of the service log.v1.Queues, by gRPC path. All are unary.
package enum QueueMethod: String, CaseIterable, Sendable {
  case create = "/log.v1.Queues/CreateQueue"
  case update = "/log.v1.Queues/UpdateQueue"
  case describe = "/log.v1.Queues/DescribeQueue"
  case list = "/log.v1.Queues/ListQueues"
  case work = "/log.v1.Queues/WorkQueue"
  case getJob = "/log.v1.Queues/GetJob"
  case listJobs = "/log.v1.Queues/ListJobs"
  case cancel = "/log.v1.Queues/CancelJob"
  case redrive = "/log.v1.Queues/RedriveJobs"
  case change = "/log.v1.Queues/ChangeJobs"
  case listErrors = "/log.v1.Queues/ListJobErrors"
  case setSchedule = "/log.v1.Queues/SetSchedule"
  case deleteSchedule = "/log.v1.Queues/DeleteSchedule"
  case runSchedule = "/log.v1.Queues/RunSchedule"
  case listSchedules = "/log.v1.Queues/ListSchedules"

  package var path: String { rawValue }

  /// The access rules must allow one of these on the queue. For a change of jobs, `JobAction` says which.
  package var actions: [String] {
    switch self {
    case .create: ["create"]
    case .update, .setSchedule, .deleteSchedule: ["configure"]
    case .runSchedule: ["produce"]
    case .describe, .list, .listSchedules: ["describe"]
    case .work: ["work"]
    case .getJob, .listJobs, .listErrors: ["consume", "work"]
    case .cancel: ["truncate"]
    case .redrive, .change: ["work", "truncate"]
    }
  }
}
