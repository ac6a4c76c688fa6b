package import ClusterProtocol
import ReplicaAccess
import LogState
import CommitLog
import NIOCore
import Replication

/// What a server does while it knows no leader: it asks the other members for one, and reports the result.
extension ReplicaRunner {
  func askForLeader(_ others: [Member]) {
    // A server that is just joining knows the others only from their calls.
    let addresses = others.compactMap { PeerAddress($0.address) } + links.reportedAddresses
    Task {
      let members = await membersOfCluster(asking: addresses)
      eventLoop.execute { [self] in step { replica.heard(of: members, at: $0) } }
    }
  }

  /// Asks other servers for the cluster's members. Returns the answer of the first one that knows a leader, or nil.
  private func membersOfCluster(asking others: [PeerAddress]) async -> [Member]? {
    await withTaskGroup(of: [Member]?.self) { group in
      for address in others {
        group.addTask { [self] in
          guard let answer = try? await meet(at: address), answer.isFormed,
            answer.initialCluster?.clusterID == "\(identity.clusterID)",
            answer.initialCluster?.logID == "\(identity.logInstanceID)"
          else { return nil }
          return answer.members.isEmpty ? nil : answer.members
        }
      }
      for await case let members? in group { return members }
      return nil
    }
  }

  func reportLeaderAbsence(_ new: LeaderAbsence?, before old: LeaderAbsence?) {
    publish()
    switch new {
    case .writesStopped:
      let voters = replica.latest.members.filter { !$0.isLearner }
      let reached = voters.count { $0.id == id || links.isConnected($0.id) }
      notice(.writesStopped(reached: reached, voters: voters.count))
    case .cutOffFromLeader where replica.latest.members.isEmpty:
      break  // This server has not joined yet.
    case .cutOffFromLeader(let members):
      notice(.cutOffFromLeader(leader: members[0], isMember: members.contains { $0.id == id }))
    case nil: if old == .writesStopped { notice(.writesResumed) }
    }
  }

  /// The response to a server that introduces itself, for example to join: this server's name, cluster and members, the
  /// leader first; no members while this server knows no leader. Any thread.
  package func answer(_: Introduction) -> Introduction {
    let status = status
    var answer = introduction
    if !status.isCutOffFromLeader { answer.members = status.members.led(by: status.leader) }
    return answer
  }
}
