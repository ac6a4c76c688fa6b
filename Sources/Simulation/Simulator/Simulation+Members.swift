import ClusterProtocol
import CommitLog
import LogState
import Raft
import Replication

extension Simulation {
  static func initialMembers(_ nodes: Int, _ plan: Plan) -> [Member] {
    (0..<(plan.conditions.initialMembers > 0 ? plan.conditions.initialMembers : nodes)).map {
      node in
      Member(SimulatedNode(node).id, name: "n\(node + 1)", address: "", isLearner: false)
    }
  }

  func initialMembers() -> [Member] { Simulation.initialMembers(options.nodes, plan) }

  func isInitialMember(_ node: Int) -> Bool {
    nodes[node].generation == 0 && initialMembers().contains { $0.id == id(node) }
  }

  private func member(_ node: Int, isLearner: Bool) -> Member {
    Member(id(node), name: "n\(node + 1)", address: "", isLearner: isLearner)
  }

  /// Replaces the disk of a non-member by an empty one, which gives the node a new id.
  mutating func wipe(_ node: Int, _ time: UInt64) {
    let isMember = nodes.contains { $0.replica?.core.membership.contains(id(node)) == true }
    let state = oracle.state(at: oracle.lastCommitted)
    guard !isMember, !state.members.contains(where: { $0.id == id(node) }) else { return }
    if nodes[node].isUp { stop(node, power: false) }
    nodes[node].wipe()
    damaged[node] = false
    spaceReturns[node] = .max
    verdict.wipes += 1
    queue.add(.start(node: node), at: now + time)
  }

  /// Requests a membership change from the leader, which may refuse the request.
  mutating func ask(for change: Change) {
    if let leader { ask(for: change, of: leader) }
  }

  mutating func ask(for change: Change, of node: Int) {
    guard let replica = nodes[node].replica else { return }
    let request: MembershipChange
    if case .join(let target) = change, let new = resolve(target) {
      var learner = member(new, isLearner: true)
      learner.mayVote = true
      let isOld = nodes[new].isOldVersion
      request = .add(learner, featureLevel: isOld ? oldLevel : FeatureLevel.current)
    } else if let members = members(replica.latest.members, after: change) {
      request = .set(members)
    } else {
      return
    }
    let operation = workload.newOperation(.change)
    carryOut(node, replica.request(.changeMembers(request), id: operation, at: instant))
    endTurn(node)
  }

  /// Answers a node that has asked for the leader: with the members and the leader that another reachable node knows.
  mutating func finishDiscovery(_ node: Int, _ incarnation: Int) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    if postpone(.discovery(node: node, incarnation: incarnation), node) { return }
    var members: [Member] = []
    for other in others(node) where members.isEmpty && nodes[other].pausedUntil <= now {
      guard !network.isCut(from: node, to: other), !network.isCut(from: other, to: node),
        let asked = nodes[other].replica
      else { continue }
      members = asked.latest.members.led(by: asked.core.leader)
    }
    carryOut(node, replica.heard(of: members.isEmpty ? nil : members, at: instant))
    endTurn(node)
  }

  /// The voters and learners in the node's current membership, sorted.
  func members(of node: Int) -> [Int] {
    nodes[node].replica?.core.membership.all.map(number).sorted() ?? []
  }

  /// The members after a change; nil if the change has no effect or is not possible.
  private func members(_ old: [Member], after change: Change) -> [Member]? {
    var members = old
    switch change {
    case .addLearner(let target):
      guard let node = resolve(target), place(of: node, in: old) == nil else { return nil }
      var learner = member(node, isLearner: true)
      // Asks the leader to make some of the learners voters when they have caught up.
      learner.wantsVote = node % 2 == 1
      members.append(learner)
    case .addVoter(let target):
      guard let node = resolve(target), place(of: node, in: old) == nil else { return nil }
      members.append(member(node, isLearner: false))
    case .promote(let target):
      guard let node = resolve(target), let place = place(of: node, in: old),
        old[place].isLearner
      else { return nil }
      members[place] = member(node, isLearner: false)
    case .remove(let target):
      guard let node = resolve(target), let place = place(of: node, in: old) else { return nil }
      members.remove(at: place)
    case .addTwoVoters(let one, let other):
      for node in [one, other].compactMap(resolve) {
        if let place = place(of: node, in: members) { members.remove(at: place) }
        members.append(member(node, isLearner: false))
      }
    case .toward(let count): step(&members, toward: count)
    case .join: return nil
    }
    return members == old ? nil : members
  }

  /// Changes the number of voters by one, toward `count`.
  private func step(_ members: inout [Member], toward count: Int) {
    let voters = members.count { !$0.isLearner }
    if voters > count {
      if let node = resolve(.follower(0)) { members.removeAll { $0.id == id(node) } }
    } else if voters < count {
      if let place = members.firstIndex(where: \.isLearner) {
        members[place].isLearner = false
      } else if let node = resolve(.outsider(0)) {
        members.append(member(node, isLearner: false))
      }
    }
  }

  private func place(of node: Int, in members: [Member]) -> Int? {
    members.firstIndex { $0.id == id(node) }
  }
}
