import GroupCoordinator
import Replication
import LogState
import Raft
import SimulatedDisk

/// A command that waits until its server has applied the entry `index`.
struct HeldCommand {
  let command: Command
  let id: UInt64
  let index: UInt64
}

/// Holds back clients' commands, as `AnswerBarrier` does in the ports.
extension Simulation {
  mutating func submit(_ command: Command, id: UInt64, to replica: Replica<SimulatedDisk>) {
    let node: Int = number(replica.id)
    guard let index = replica.answeredAhead, !command.isHeartbeat else {
      return carryOut(node, replica.request(command, id: id, at: instant))
    }
    nodes[node].heldCommands.append(HeldCommand(command: command, id: id, index: index))
  }

  mutating func releaseCommands(_ node: Int) {
    while let held = nodes[node].heldCommands.first, let replica = nodes[node].replica,
      replica.answeredAhead == nil || held.index <= replica.applied.position.index
    {
      nodes[node].heldCommands.removeFirst()
      clock.set(now)
      carryOut(node, replica.request(held.command, id: held.id, at: instant))
    }
  }
}

extension Command {
  fileprivate var isHeartbeat: Bool {
    guard case .coordinated(let request) = self else { return false }
    if case .heartbeat? = (request as? KafkaGroupRequest)?.action { return true }
    if case .heartbeat? = (request as? GroupRequest)?.action { return true }
    return false
  }
}
