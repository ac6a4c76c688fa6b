import GroupCoordinator

/// Remembers that a connection's client was a member of a group before a restore, until it joins again.
///
/// When aiokafka learns that it is no member, it commits its positions once more as a client without a group. It sends no
/// leader epoch, so only this keeps it from skipping the records that have got the lost offsets.
final class LostMembership: KafkaConnectionState {
  private var group: String?

  /// - Parameter history: the cluster's current one.
  func admits(
    _ action: KafkaGroupRequest.Action, in name: String, as claim: KafkaMemberClaim, history: UInt64
  ) -> Bool {
    if MemberText.history(ofID: claim.id).map({ $0 != history }) == true { group = name }
    guard group == name else { return true }
    switch action {
    case .commit: return claim.generation >= 0
    case .sync where MemberText.history(ofID: claim.id) == history: group = nil
    // Its member has chosen its id, whatever that looks like.
    case .consumerHeartbeat: group = nil
    default: break
    }
    return true
  }

  func closed() {}
}
