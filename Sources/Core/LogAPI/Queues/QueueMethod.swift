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

  package var path: String { rawValue }
}
