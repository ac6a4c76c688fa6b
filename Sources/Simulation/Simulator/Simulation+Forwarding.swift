import ClusterProtocol
import Replication
import Raft

/// Append requests that a node has passed on to the leader.
struct Forward {
  var from: Int
  /// `SimulatedNode.incarnation` of the two processes. If one has ended, so has the connection.
  var sender: Int
  var receiver: Int
  var to: Int
  var number: UInt64
  var message: ForwardedAppends
}

/// The answers of leaders that are not on their way yet.
final class ForwardInbox {
  var answers: [(Forward, ForwardedOutcomes)] = []
}

/// Append requests on their way to the leader, and its answers. As on the real connection, each arrives once or not at all.
extension Simulation {
  /// Time in nanoseconds after which a node notices that a connection is dead.
  static let keepalive: UInt64 = 1_500_000_000

  mutating func forward(
    _ node: Int, _ message: ForwardedAppends, _ number: UInt64, to leader: NodeID
  ) {
    let to = self.number(leader)
    let forward = Forward(
      from: node, sender: nodes[node].incarnation, receiver: nodes[to].incarnation, to: to,
      number: number, message: message)
    guard nodes[to].isUp, id(to) == leader else {
      return answer(forward, .notWritten, after: 1_000_000)
    }
    guard let delay = network.delays(from: node, to: to, answer: nil).first else {
      // Nobody knows how much of a message has arrived.
      return answer(forward, .unknown, after: Simulation.keepalive)
    }
    queue.add(.forwarded(forward), at: now + delay)
  }

  private mutating func answer(_ forward: Forward, _ result: ForwardResult, after time: UInt64) {
    queue.add(.forwardAnswered(forward, result), at: now + time)
  }

  mutating func arrive(_ forward: Forward) {
    let node = forward.to
    guard let replica = nodes[node].replica, nodes[node].incarnation == forward.receiver else {
      return answer(forward, .unknown, after: 1_000_000)
    }
    if postpone(.forwarded(forward), node) { return }
    let inbox = UncheckedBox(forwardInbox)
    let batch = AppendBatch(forward.message, permits: { _, _, _ in true }) {
      inbox.value.answers.append((forward, $0))
    }
    guard let batch else { return oracle.fail("n\(forward.from + 1) passes on invalid requests") }
    clock.set(now)
    openForwards.append(forward)
    carryOut(node, replica.append(batch, at: instant))
    endTurn(node)
  }

  /// Sends the answers of a leader.
  mutating func sendForwardAnswers() {
    let answers = forwardInbox.answers
    forwardInbox.answers = []
    for (forward, outcomes) in answers {
      openForwards.removeAll {
        $0.from == forward.from && $0.sender == forward.sender && $0.number == forward.number
      }
      for (request, outcome) in zip(forward.message.requests, outcomes.outcomes)
      where outcome.failure == nil && !outcome.isDuplicate && request.log.isEmpty {
        checkHolders(forward.to, outcome.firstOffset)
      }
      let delay = network.delays(from: forward.to, to: forward.from, answer: nil).first
      answer(
        forward, delay == nil ? .unknown : .answered(outcomes), after: delay ?? Simulation.keepalive
      )
    }
  }

  /// Ends the connections to a process that has ended.
  mutating func loseForwards(to node: Int) {
    for forward in openForwards where forward.to == node {
      answer(forward, .unknown, after: 1_000_000)
    }
    openForwards.removeAll { $0.to == node }
  }

  mutating func answered(_ forward: Forward, _ result: ForwardResult) {
    let node = forward.from
    guard let replica = nodes[node].replica, nodes[node].incarnation == forward.sender else {
      return
    }
    if postpone(.forwardAnswered(forward, result), node) { return }
    clock.set(now)
    carryOut(node, replica.forwarded(forward.number, result, at: instant))
    endTurn(node)
  }
}
