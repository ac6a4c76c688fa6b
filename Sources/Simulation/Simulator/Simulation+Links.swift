import Replication
import Raft

/// The streams between the nodes. From their end, a node concludes that the leader's process has ended (rule 45).
extension Simulation {
  /// Interval at which a node tries to open its missing streams, in nanoseconds.
  private static let reopening: UInt64 = 250_000_000
  /// The next leader must be elected within this time after the end of the leader's process, in nanoseconds.
  private static let maxFailover: UInt64 = 200_000_000

  /// Opens the streams of a node that has started.
  mutating func openStreams(of node: Int) {
    queue.add(.streams(node: node, incarnation: nodes[node].incarnation), at: now + 2_000_000)
  }

  mutating func openMissingStreams(of node: Int, _ incarnation: Int) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    queue.add(.streams(node: node, incarnation: incarnation), at: now + Simulation.reopening)
    for other in others(node) where nodes[other].isUp {
      guard nodes[node].streams[other] != nodes[other].incarnation,
        !network.isCut(from: node, to: other), !network.isCut(from: other, to: node)
      else { continue }
      nodes[node].streams[other] = nodes[other].incarnation
      // If a heartbeat of the ended leader arrives after the stream of its next process, the follower waits for its timeout.
      if leaderEnded != nil, lastOfEndedLeader > now + 500_000 { mustBeQuick = false }
      tell(other, .opened(replica.core.incarnation), of: node, after: 500_000)
    }
  }

  /// Notes the end of a leader's process. The next election must be quick if all other nodes can notice it.
  mutating func leaderEnds(_ node: Int) {
    leaderEnded = now
    lastOfEndedLeader = nodes[node].lastArrival.values.max() ?? 0
    mustBeQuick = others(node).allSatisfy {
      nodes[$0].isUp && nodes[node].streams[$0] == nodes[$0].incarnation
    }
  }

  /// Ends the streams of a node whose process ends. After a power cut, the others notice it late.
  mutating func closeStreams(of node: Int, power: Bool) {
    for other in nodes[node].streams.keys.sorted() {
      let isSilent = power || network.isCut(from: node, to: other)
      closeStream(node, other, after: isSilent ? Simulation.keepalive : 200_000)
    }
  }

  /// Resets the streams between two nodes. They open new ones soon.
  mutating func resetStreams(_ one: Int, _ other: Int) {
    closeStream(one, other, after: 200_000)
    closeStream(other, one, after: 200_000)
  }

  private mutating func closeStream(_ node: Int, _ other: Int, after time: UInt64) {
    guard nodes[node].streams.removeValue(forKey: other) == nodes[other].incarnation,
      let incarnation = nodes[node].replica?.core.incarnation
    else { return }
    // The end of a connection overtakes no message.
    let last = nodes[node].lastArrival[other] ?? 0
    tell(other, .closed(incarnation), of: node, after: max(time, last - min(last, now)))
  }

  private mutating func tell(_ node: Int, _ event: LinkEvent, of other: Int, after time: UInt64) {
    let delay = time + random.below(1_000_000 as UInt64)
    queue.add(
      .link(node: node, incarnation: nodes[node].incarnation, event, of: id(other)), at: now + delay
    )
  }

  mutating func noted(_ node: Int, _ incarnation: Int, _ event: LinkEvent, of other: NodeID) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    if postpone(.link(node: node, incarnation: incarnation, event, of: other), node) { return }
    carryOut(node, replica.note(event, of: other, at: instant))
    endTurn(node)
  }

  /// Connects to a node that has closed its streams. Its port refuses if its process has ended and the machine is up, or
  /// if a proxy before it is down. Now and then, another process has got its address.
  mutating func probe(_ node: Int, _ target: NodeID) {
    let other = number(target)
    let isReached = !network.isCut(from: node, to: other)
    let isEnded = isReached && !nodes[other].isUp && nodes[other].isPowered
    if random.oneIn(16) {
      mustBeQuick = false
      return
    }
    let isProxyDown = !isReached && !network.isCut(from: other, to: node)
    if isEnded || isProxyDown { tell(node, .refused, of: other, after: 200_000) }
  }

  // MARK: Checks

  /// In the profile `links`, a leader is replaced only when its process has ended, and then soon.
  mutating func checkFailover(to node: Int) {
    guard verdict.profile == .links else { return }
    if let ended = leaderEnded {
      if mustBeQuick, now - ended > Simulation.maxFailover {
        oracle.fail(
          "the next leader was elected \((now - ended) / 1_000_000) ms after the end of the last one"
        )
      }
    } else if verdict.elections > 1 {
      oracle.fail("n\(node + 1) was elected although the last leader is up")
    }
    leaderEnded = nil
  }
}
