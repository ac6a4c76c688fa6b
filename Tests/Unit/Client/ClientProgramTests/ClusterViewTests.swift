import LogAPI
import Testing

@testable import ClientProgram
@testable import DistlogClient

/// Tests what operators read about a cluster of node1 to node3. Node2 is the leader,
/// and the server that answers.
struct ClusterViewTests {
  private var status = StatusResponse()

  init() {
    status.serverID = "node2"
    status.leaderID = "node2"
    status.raftState = "leader"
    status.version = "0.5.0"
    status.featureLevel = 1
    for id in ["node1", "node2", "node3"] {
      var replica = ReplicaStatus()
      replica.serverID = id
      replica.featureLevel = 1
      status.replicas.append(replica)
    }
  }

  private func view(_ change: (inout StatusResponse) -> Void) -> ClusterView {
    var status = status
    change(&status)
    var list = GetServersResponse()
    list.servers = ["node1", "node2", "node3"].map { id in
      var server = Server()
      server.id = id
      server.role = .voter
      return server
    }
    return ClusterView(status: ClusterStatus(status), servers: ServerList(list))
  }

  private func alarm(_ server: String, _ kind: String) -> Alarm {
    Alarm(server, kind, "", since: 0)
  }

  private func silent(_ server: String, milliseconds: UInt64) -> PeerProgress {
    var progress = PeerProgress()
    progress.serverID = server
    progress.lastContactMs = milliseconds
    return progress
  }

  @Test func `servers that now belong to another cluster do not count, and are named`() {
    let old = view {
      $0.leaderID = ""
      $0.replicas = [$0.replicas[1]]
      $0.alarms = [alarm("node1", "OTHER_CLUSTER"), alarm("node3", "OTHER_CLUSTER")]
    }
    #expect(
      old.stallReason
        == "Writes stopped in this cluster: node1 and node3 belong to another one")
    #expect(old.problems(lag: 0).count == 3)
  }

  @Test func `writes do not count as stopped while a majority can store them`() {
    #expect(view { _ in }.stallReason == nil)
    #expect(view { $0.replicas.removeLast() }.stallReason == nil)
    #expect(view { $0.alarms = [alarm("node1", "STORAGE_FAILED")] }.stallReason == nil)
    #expect(view { $0.alarms = [alarm("node1", "DISK_FULL")] }.stallReason == nil)
  }

  @Test func `a server that still fetches old records stores new ones`() {
    let fetching = view {
      $0.replicas.removeLast()
      $0.replicas[0].unfit = "still fetches old records"
    }
    #expect(fetching.stallReason == nil)
  }

  @Test func `if writes have stopped, the reason names the servers that cannot store them`() {
    let full = view {
      $0.replicas.removeLast()
      $0.alarms = [alarm("node1", "DISK_FULL")]
    }
    #expect(full.stallReason == "Writes stopped: the disk of node1 is full, node3 is down")
    let failed = view {
      $0.leaderID = ""
      $0.alarms = [alarm("node1", "STORAGE_FAILED"), alarm("node3", "OLD_VERSION")]
    }
    #expect(
      failed.stallReason
        == "Writes stopped: node1 cannot write to its disk, node3 runs an older version than the leader"
    )
    #expect(
      view { $0.alarms = [alarm("node2", "DISK_FULL")] }.stallReason
        == "Writes stopped: the disk of node2, the leader, is full")
    let allFull = view {
      $0.alarms = ["node1", "node2", "node3"].map { alarm($0, "DISK_FULL") }
    }
    #expect(
      allFull.stallReason
        == "Writes stopped: the disk of node1 is full, the disk of node2, the leader, is full, the disk of node3 is full"
    )
    #expect(
      view { $0.replicas.removeLast(2) }.stallReason
        == "Writes stopped: 1 of 3 servers up, 2 needed")
  }

  @Test func `a server that answers clients but not the leader is a problem`() {
    #expect(view { $0.peers = [silent("node1", milliseconds: 900)] }.problems(lag: 0) == [])
    let problems = view { $0.peers = [silent("node1", milliseconds: 12_300)] }.problems(lag: 0)
    #expect(
      problems == [
        "node1 is up, but has not answered the leader for 12 s: see the log of node1"
      ])
  }
}
