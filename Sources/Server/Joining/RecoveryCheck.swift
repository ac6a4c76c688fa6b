import ClusterProtocol
import Logging
import Raft
import RPC
import ReplicaRunner

/// Keeps a server of a lost majority from voting after `distlogd recover` has replaced its cluster. Two of them could otherwise
/// elect a leader, and acknowledge the same offsets as the recovered cluster.
///
/// Before its replica starts, the server asks all other members at their addresses:
///
/// 1. If one of its own cluster knows a leader, or all are in that cluster, the server starts.
/// 2. Otherwise it looks for a member that answers with its old data folder, but in another cluster that lacks this server. Only
///    `recover` does that. A rehearsal on a copy has another address, and so is not asked.
/// 3. It repeats that for a limited time, because after a power cut the recovered server boots, too. Then the server starts, so a
///    recovered server that cannot be reached goes unnoticed.
/// 4. If it has found one, it goes on asking, and starts only as in step 1: the recovered server may merely be restarting.
struct RecoveryCheck: Sendable {
  private enum Finding: Sendable {
    case leader
    /// A member of the same cluster that knows no leader.
    case peer
    case recovered(Member, cluster: String)
  }

  private static let pause: Duration = .milliseconds(20)

  let own: NodeID
  let cluster: String
  let members: [Member]
  let timeout: Duration
  let client: PeerClient

  /// Returns when the server may start. Throws only if the task is cancelled.
  func run(_ logger: Logger) async throws {
    let end: ContinuousClock.Instant = .now + timeout
    var found: Finding? = await ask(within: timeout)
    while found == nil, case let rest = ContinuousClock.now.duration(to: end), rest > Self.pause {
      try await Task.sleep(for: Self.pause)
      found = await ask(within: rest)
    }
    guard case .recovered(let member, let other)? = found else { return }
    logger.error(
      """
      a member was recovered as a new cluster, so this server does not vote or serve: stop it, move its data folder aside, and \
      start it again to join that cluster. If the recovery was a mistake, set join.ignoreRecovery
      """,
      metadata: ["member": "\(member.name)", "address": "\(member.address)", "cluster": "\(other)"])
    while true {
      try await Task.sleep(for: .seconds(1))
      switch await ask(within: timeout) {
      case .leader?, .peer?: return
      case .recovered?, nil: continue
      }
    }
  }

  /// Returns `peer` only if all other members are, and nil if some do not answer.
  private func ask(within timeout: Duration) async -> Finding? {
    let others: [Member] = members.filter { $0.id != own }
    return await withTaskGroup(of: Finding?.self) { group in
      for member in others { group.addTask { await ask(member, within: timeout) } }
      var (recovered, peers): (Finding?, Int) = (nil, 0)
      for await case let finding? in group {
        switch finding {
        case .leader:
          group.cancelAll()
          return finding
        case .peer: peers += 1
        case .recovered: recovered = finding
        }
      }
      return peers == others.count ? .peer : recovered
    }
  }

  private func ask(_ member: Member, within timeout: Duration) async -> Finding? {
    guard let address = PeerAddress(member.address),
      let answer = try? await client.meet(Introduction(), at: address, timeout: timeout),
      answer.isFormed, let other = answer.initialCluster?.clusterID
    else { return nil }
    // An introduction lists members only if its server knows a leader.
    guard other != cluster else { return answer.members.isEmpty ? .peer : .leader }
    let hasReplaced: Bool =
      answer.sender?.id == member.id && !answer.members.contains { $0.id == own }
    return hasReplaced ? .recovered(member, cluster: other) : nil
  }
}
