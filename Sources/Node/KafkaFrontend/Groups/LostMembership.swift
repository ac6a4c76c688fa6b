import LogGroup

/// Remembers that a connection's client was a member of a group before a restore, until it joins again.
///
/// When aiokafka learns that it is no member, it commits its positions once more as a client without a group. It sends no
/// leader epoch, so only this keeps it from skipping the records that have got the lost offsets.
final class LostMembership: KafkaConnectionState {
  private var group: String?

  /// - Parameter epoch: the cluster's leader epoch.
  func admits(
    _ action: KafkaGroupRequest.Action, in name: String, as claim: KafkaMemberClaim, epoch: Int32
  ) -> Bool {
    if MemberText.epoch(ofID: claim.id).map({ $0 != epoch }) == true { group = name }
    guard group == name else { return true }
    switch action {
    case .commit: return claim.generation >= 0
    case .sync where MemberText.epoch(ofID: claim.id) == epoch: group = nil
    default: break
    }
    return true
  }

  func closed() {}
}
