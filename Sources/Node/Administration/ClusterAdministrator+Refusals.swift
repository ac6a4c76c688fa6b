import GRPCWire
import ReplicaAccess
import ReplicaRunner
import LogAPI
import Replication
import LogOperations
import Raft

extension ClusterAdministrator {
  /// Returns the status for the outcome of a membership change or upgrade; nil if it succeeded.
  /// - Parameter id: the server that was to be changed.
  func refusal(_ outcome: CommandOutcome, _ id: String) -> OperationError? {
    switch outcome {
    case .done, .producer, .cursor, .log, .coordinated: return nil
    case .unknown(let term, let index):
      return OperationError(
        .aborted,
        "this server lost its leadership before the change was committed: the change may or may not take effect",
        reason: "CHANGE_OUTCOME_UNKNOWN", metadata: [("term", "\(term)"), ("index", "\(index)")])
    case .refused(.membership(let why)): return refusal(why, id)
    case .refused(.raft(.notLeader)), .refused(.diskFull), .refused(.disk), .refused(.caller):
      return runner.failure(of: outcome).map { OperationError($0) }
    case .refused(.raft(.changeInProgress)), .refused(.raft(.notReady)),
      .refused(.raft(.transferring)):
      return OperationError(
        .unavailable, "another change is in progress: try again", reason: "CHANGE_IN_PROGRESS",
        retryAfter: .milliseconds(500))
    case .refused(let why):
      return OperationError(
        .failedPrecondition, "the change is refused: \(why)", reason: "CHANGE_REFUSED")
    }
  }

  func refusal(_ why: MembershipRefusal, _ id: String) -> OperationError {
    switch why {
    case .notMember: notFound(id)
    case .isAlready:
      OperationError(
        .alreadyExists, "\(id) is already a member", reason: "SERVER_EXISTS",
        metadata: [("id", id)])
    case .nameTaken:
      OperationError(
        .alreadyExists,
        "\(id) is a member with another data folder, at \(address(of: id)): remove that member if its disk is lost, or give "
          + "this server another node.id",
        reason: "SERVER_EXISTS", metadata: [("id", id)])
    case .notCaughtUp:
      OperationError(
        .failedPrecondition,
        "\(id) has not caught up yet: `cluster status` shows its progress",
        reason: "NOT_CAUGHT_UP", metadata: [("id", id)], retryAfter: .seconds(1))
    case .tooOld(let level):
      OperationError(
        .failedPrecondition,
        "the version of \(id) is too old for this cluster, which has feature level \(level): upgrade the server, then add it again",
        reason: "FEATURE_LEVEL", metadata: [("need", "\(level)")])
    case .lastVoter:
      OperationError(
        .failedPrecondition, "\(id) is the last voter, which cannot be removed",
        reason: "QUORUM_AT_RISK")
    case .leads:
      OperationError(
        .failedPrecondition, "\(id) is the leader: transfer the leadership first",
        reason: "CHANGE_REFUSED")
    case .majorityAtRisk(let up, let voters, let down):
      OperationError(
        .failedPrecondition,
        "without \(id), \(up) of \(voters) voters would be up, which is no majority: "
          + down.map { "\($0.name) \($0.why)" }.joined(separator: ", "),
        reason: "QUORUM_AT_RISK",
        metadata: [
          ("alive", "\(up)"), ("voters", "\(voters)"),
          ("down", down.map(\.name).joined(separator: ",")),
        ])
    }
  }
}
