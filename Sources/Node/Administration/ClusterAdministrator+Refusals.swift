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
        reason: .changeOutcomeUnknown,
        "this server lost its leadership before the change was committed: the change may or may not take effect",
        metadata: [("term", "\(term)"), ("index", "\(index)")])
    case .refused(.membership(let why)): return refusal(why, id)
    case .refused(.raft(.notLeader)), .refused(.diskFull), .refused(.disk), .refused(.caller):
      return runner.failure(of: outcome).map { OperationError($0) }
    case .refused(.raft(.changeInProgress)), .refused(.raft(.notReady)),
      .refused(.raft(.transferring)):
      return OperationError(
        reason: .changeInProgress, "another change is in progress: try again",
        retryAfter: .milliseconds(500))
    case .refused(let why):
      return OperationError(
        reason: .changeRefused, "the change is refused: \(why)")
    }
  }

  func refusal(_ why: MembershipRefusal, _ id: String) -> OperationError {
    switch why {
    case .notMember: notFound(id)
    case .isAlready:
      OperationError(
        reason: .serverExists, "\(id) is already a member",
        metadata: [("id", id)])
    case .nameTaken:
      OperationError(
        reason: .serverExists,
        "\(id) is a member with another data folder, at \(address(of: id)): remove that member if its disk is lost, or give "
          + "this server another node.id", metadata: [("id", id)])
    case .notCaughtUp:
      OperationError(
        reason: .notCaughtUp,
        "\(id) has not caught up yet: `cluster status` shows its progress", metadata: [("id", id)],
        retryAfter: .seconds(1))
    case .tooOld(let level):
      OperationError(
        reason: .featureLevel,
        "the version of \(id) is too old for this cluster, which has feature level \(level): upgrade the server, then add it again",
        metadata: [("need", "\(level)")])
    case .lastVoter:
      OperationError(
        reason: .quorumAtRisk, "\(id) is the last voter, which cannot be removed")
    case .leads:
      OperationError(
        reason: .changeRefused, "\(id) is the leader: transfer the leadership first")
    case .majorityAtRisk(let up, let voters, let down):
      OperationError(
        reason: .quorumAtRisk,
        "without \(id), \(up) of \(voters) voters would be up, which is no majority: "
          + down.map { "\($0.name) \($0.why)" }.joined(separator: ", "),
        metadata: [
          ("alive", "\(up)"), ("voters", "\(voters)"),
          ("down", down.map(\.name).joined(separator: ",")),
        ])
    }
  }
}
