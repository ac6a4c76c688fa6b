import ClusterProtocol
import CommitLog
import LogState
import Raft

/// Routes the events about the voters' speeds to `PaceWatch`.
extension Replica {
  /// Empty unless this server leads.
  package var slowServers: [SlowServer] { pace?.slowServers ?? [] }

  func checkPace(lateness: UInt64) {
    guard let pace, core.role == .leader,
      pace.beat(lateness: lateness, interval: settings.raft.heartbeatInterval, at: now)
    else { return }
    if pace.wantsEchoes { sendEchoes() }
    let verdict = pace.judge(core.membership, at: now) {
      core.canPropose && core.mayLead($0)
        && space.successors(nextBytes: appends.nextBytes).contains($0)
    }
    guard let (successor, reason) = verdict else { return }
    let fields: [String: String] = [
      "to": latest.members.first { $0.id == successor }?.name ?? "", "cause": reason.cause.rawValue,
      "own_ms": String(reason.time / 1_000_000), "majority_ms": String(reason.usual / 1_000_000),
    ]
    effects.append(
      .warning("this leader is much slower than a majority, and hands over", fields: fields))
    perform(core.handle(.transfer(to: successor), at: now))
  }

  /// A follower measures its own round trips whenever its leader does.
  func receive(_ echo: Echo, from node: NodeID) {
    guard let pace, core.membership.isVoter(node) else { return }
    if let reach = echo.reach {
      pace.roundTrips.add(echo, from: node, at: now)
      return pace.heard(reach: reach, withoutLeader: echo.reachWithoutAsker, from: node)
    }
    let reply = Echo(
      sent: echo.sent, reach: pace.roundTrips.reach(core.membership, at: now) ?? 0,
      reachWithoutAsker: pace.roundTrips.reach(core.membership, without: node, at: now)
        ?? Echo.unreachable)
    effects.append(.send(Packet(.echo(reply)), to: node))
    // At most once a beat: two servers may take each other for the leader.
    if core.leader == node,
      pace.beat(lateness: nil, interval: settings.raft.heartbeatInterval, at: now)
    {
      sendEchoes()
    }
  }

  private func sendEchoes() {
    for node in core.voters where node != id {
      effects.append(.send(Packet(.echo(Echo(sent: now))), to: node))
    }
  }
}
