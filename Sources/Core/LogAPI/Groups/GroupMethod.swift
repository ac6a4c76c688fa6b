/// The methods of the service log.v1.Groups, by gRPC path. All are unary.
package enum GroupMethod: String, CaseIterable, Sendable {
  case join = "/log.v1.Groups/JoinGroup"
  case heartbeat = "/log.v1.Groups/HeartbeatGroup"
  case read = "/log.v1.Groups/ReadGroup"
  case commit = "/log.v1.Groups/CommitGroup"
  case leave = "/log.v1.Groups/LeaveGroup"
  case create = "/log.v1.Groups/CreateGroup"
  case describe = "/log.v1.Groups/DescribeGroup"
  case list = "/log.v1.Groups/ListGroups"
  case reset = "/log.v1.Groups/ResetGroup"
  case skip = "/log.v1.Groups/SkipGroupRecord"
  case delete = "/log.v1.Groups/DeleteGroup"
  case update = "/log.v1.Groups/UpdateGroup"
  case redrive = "/log.v1.Groups/RedriveGroup"
  case readRedriven = "/log.v1.Groups/ReadRedriven"

  package var path: String { rawValue }
}
