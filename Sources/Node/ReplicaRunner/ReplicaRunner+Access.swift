package import ClusterProtocol
package import ReplicaAccess
package import LogAPI
package import Replication

extension ReplicaRunner: ReplicaAccess {
  /// Readers report to it, so that this server learns of commits at once. Any thread.
  package var noticeWaiver: NoticeWaiver { replica.noticeWaiver }

  package func runOnLeader(_ call: ForwardedCall) async -> Result<[UInt8], ErrorReport>? {
    await askLeader(call)?.mapError { ErrorReport($0) }
  }

  /// The members according to `status` or, if that is nil, to the latest status. Any thread.
  package func members(_ status: RaftStatus? = nil) -> [GroupMember] {
    let status = status ?? self.status
    return status.members.map {
      GroupMember(
        name: $0.name, address: $0.address, isLearner: $0.isLearner,
        isLeader: $0.id == status.leader,
        // The leader of a server without contact to it is known from others, which reach it.
        isReachable: $0.id == id || status.reachable.contains($0.id)
          || status.isCutOffFromLeader && $0.id == status.leader,
        isOwn: $0.id == id)
    }
  }
}
