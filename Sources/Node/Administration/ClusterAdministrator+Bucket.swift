import ClusterProtocol
import CommitLog
import ReplicaAccess
import ReplicaRunner
import LogAPI
import LogOperations
import Protobuf
import Raft

extension ClusterAdministrator {
  /// The leader's view of the bucket, with what each server has evicted. Nil if no server reports a bucket.
  func bucketInfo(_ status: RaftStatus, _ reports: [NodeID: ServerReport]) -> BucketInfo? {
    var views: [NodeID: BucketInfo] = [:]
    for (id, report) in reports where !report.bucket.isEmpty {
      views[id] = try? BucketInfo(serialized: report.bucket)
    }
    let ofLeader: BucketInfo? = status.leader.flatMap { views[$0] }
    guard var info = ofLeader ?? views[runner.id] ?? views.values.first else { return nil }
    info.servers = status.members.compactMap { (member) -> BucketServer? in
      var server: BucketServer? = views[member.id]?.servers.first
      server?.serverID = member.name
      return server
    }
    info.silentServers = status.members.filter { reports[$0.id] == nil }.map(\.name)
    if info.state.isEmpty {
      let lacksSetting: Bool = ofLeader == nil && status.leader.flatMap { reports[$0] } != nil
      (info.state, info.commitIndex) = ("waiting", status.commitIndex)
      info.detail =
        lacksSetting ? "the leader has no bucket.url: set it on all servers" : "no leader answers"
    }
    return info
  }

  package func checkBucket() async { await runner.bucket?.check() }
}
