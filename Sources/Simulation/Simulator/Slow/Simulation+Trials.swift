import Replication
import Raft

/// Slowness in a cluster without other faults, so that it is known who must lead afterwards (rule 59).
package enum Trial: String, Codable, Sendable {
  /// The leader must hand over.
  case slowDisk, slowLink
  /// The leader must stay, and answer appends while its disk stands still.
  case stall
  /// The leader must stay.
  case allSlow, allFar
  /// One disk after the other is slow, the leader's last. The leader must stay.
  case shortTurns, longTurns
  /// The leader's disk is slow, and its followers cannot reach each other. The leader must stay.
  case followersApart

  /// Its length in progress checks.
  func steps(nodes: Int) -> Int {
    switch self {
    case .stall: 6
    case .allSlow, .allFar: 8
    case .slowDisk, .slowLink, .shortTurns, .followersApart: 10
    case .longTurns: 5 * nodes
    }
  }
}

struct RunningTrial {
  let kind: Trial
  /// What a slow disk or link adds, in nanoseconds.
  let delay: UInt64
  let leader: Int
  let elections: Int
  var step: Int = 0
  /// `Verdict.acknowledged` at the last step.
  var acknowledged: Int = 0
}

extension Simulation {
  mutating func beginTrial(_ kind: Trial, delay: UInt64) {
    guard let leader else { return }
    trial = RunningTrial(kind: kind, delay: delay, leader: leader, elections: verdict.elections)
    // A follower that misses an entry gets it only from the leader's disk.
    network.keepsOrder = true
  }

  mutating func endTrial() {
    guard let ended = trial.take() else { return }
    if ended.kind == .followersApart { _ = network.heal() }
    (network.keepsOrder, network.distances) = (false, [:])
    for node in nodes.indices { nodes[node].slowness = 0 }
  }

  mutating func continueTrial() {
    guard let running = trial else { return }
    let name: String = "trial \(running.kind): n\(running.leader + 1)"
    let mustHandOver: Bool = running.kind == .slowDisk || running.kind == .slowLink
    if !mustHandOver, verdict.elections > running.elections || leader != running.leader {
      oracle.fail("\(name) has not stayed the leader")
    }
    // The window of a finite disk is full within one step.
    if running.kind == .stall, running.step > 0, !hasFiniteDisks,
      verdict.acknowledged == running.acknowledged
    {
      oracle.fail("\(name) answers nothing while its disk stands still")
    }
    guard running.step < running.kind.steps(nodes: nodes.count) else {
      if mustHandOver, leader == running.leader || verdict.elections != running.elections + 1 {
        oracle.fail(
          "\(name) must hand over once, but there were \(verdict.elections - running.elections) elections"
        )
      }
      verdict.trials += 1
      return endTrial()
    }
    slowDown(running)
    trial?.step += 1
    trial?.acknowledged = verdict.acknowledged
  }

  private mutating func slowDown(_ running: RunningTrial) {
    switch running.kind {
    case .slowDisk: nodes[running.leader].slowness = running.delay
    case .slowLink: network.distances[running.leader] = running.delay / 2
    case .stall: nodes[running.leader].stalledUntil = now + Self.progressInterval + 1
    case .allSlow: for node in nodes.indices { nodes[node].slowness = running.delay }
    case .allFar: for node in nodes.indices { network.distances[node] = running.delay / 2 }
    case .followersApart:
      nodes[running.leader].slowness = running.delay
      for from in others(running.leader) {
        for to in others(running.leader) { network.setCut(from != to, from: from, to: to) }
      }
    case .shortTurns, .longTurns:
      let turn: Int = running.kind == .shortTurns ? running.step : running.step / 5
      let slow: Int = (running.leader + 1 + turn) % nodes.count
      for node in nodes.indices { nodes[node].slowness = node == slow ? running.delay : 0 }
    }
  }
}
