import Raft
import Replication
import SimulatedDisk

extension Simulation {
  /// The leader with the highest term; nil if there is none.
  var leader: Int? {
    var found: Int?
    for node in nodes.indices where nodes[node].replica?.core.role == .leader {
      if found == nil || term(node) > term(found ?? node) { found = node }
    }
    return found
  }

  private func term(_ node: Int) -> UInt64 { nodes[node].replica?.core.hard.term ?? 0 }

  /// The node that a target refers to now; nil if there is none.
  func resolve(_ target: Target) -> Int? {
    switch target {
    case .node(let node): return node < nodes.count ? node : nil
    case .leader: return leader
    case .follower(let place):
      guard let leader else { return nil }
      let others = members(of: leader).filter { $0 != leader }
      return others.isEmpty ? nil : others[place % others.count]
    case .outsider(let place):
      guard let leader else { return nil }
      let members = members(of: leader)
      let others = nodes.indices.filter { !members.contains($0) }
      return others.isEmpty ? nil : others[place % others.count]
    }
  }

  mutating func inject(_ fault: Fault) {
    verdict.faults += 1
    mix(7)
    note("\(fault)")
    if case .backUp = fault {} else { endTrial() }
    switch fault {
    case .trial(let kind, let delay): beginTrial(kind, delay: delay)
    case .crash(let target, let power, let time):
      if let node = resolve(target) { crash(node, power, time) }
    case .crashAll(let power, let time): for node in nodes.indices { crash(node, power, time) }
    case .tearAll(let time): for node in nodes.indices { crash(node, true, time) }
    case .damageTail(let target, let time):
      if let node = resolve(target) { damageTail(node, time) }
    case .stop(let target, let time, let downFor):
      if let node = resolve(target) { beginToStop(node, takes: time, downFor: downFor) }
    case .remove(let target): if let node = resolve(target) { beginRemoval(of: node) }
    case .pause(let target, let time):
      if let node = resolve(target) { nodes[node].pausedUntil = now + time }
    case .clock(let target, let skew):
      if let node = resolve(target) { nodes[node].clock.jump(to: skew) }
    case .drift(let target, let drift):
      if let node = resolve(target) { nodes[node].clock.run(with: drift) }
    case .ambush(let trigger, let fault): addAmbush(trigger, fault)
    case .transfer(let target): transfer(to: target)
    case .idle(let time): workload.idleUntil = now + time
    case .silence(let time): (workload.idleUntil, workload.silentUntil) = (now + time, now + time)
    case .change(let change): ask(for: change)
    case .trim(let percent): trim(percent: percent)
    case .takeSpace(let target, let more):
      if let node = resolve(target) { takeSpace(node, more: more) }
    case .makeSpace(let percent): makeSpace(percent: percent)
    case .growState(let kind): growState(kind)
    case .bucket(let fault): injectBucketFault(fault)
    case .rot(let target): if let node = resolve(target) { rot(node) }
    case .backUp(let target): if let node = resolve(target) { backUp(node) }
    case .wipe(let target, let time): if let node = resolve(target) { wipe(node, time) }
    case .cut, .isolate, .regroup, .heal, .disconnect, .loss, .doubling, .lateness, .lateAnswers,
      .lateVotes, .slowLink:
      injectNetworkFault(fault)
    case .slowDisk, .slowDisks, .stallDisk, .diskError, .fullDisk: injectDiskFault(fault)
    }
    freeSpace()
  }

  private mutating func injectNetworkFault(_ fault: Fault) {
    switch fault {
    case .cut(let left, let right, let bothWays):
      cut(left.compactMap(resolve), right.compactMap(resolve), bothWays)
    case .isolate(let target): if let node = resolve(target) { isolate(node) }
    case .regroup: regroup()
    case .heal: healNetwork()
    case .disconnect(let one, let other):
      if let one = resolve(one), let other = resolve(other), one != other {
        // The connection breaks twice, because the first attempt to reconnect fails.
        for _ in 0..<2 { reconnect(one, other) }
        resetStreams(one, other)
      }
    case .slowLink(let target, let time):
      if let node = resolve(target) { network.distances[node] = time }
    case .loss(let count): network.lossOneIn = count
    case .doubling(let count): network.doubleOneIn = count
    case .lateness(let count): network.lateOneIn = count
    case .lateAnswers(let count): network.lateAnswerOneIn = count
    case .lateVotes(let count): network.lateVoteOneIn = count
    default: preconditionFailure("\(fault) is not a network fault")
    }
  }

  private mutating func injectDiskFault(_ fault: Fault) {
    switch fault {
    case .slowDisk(let target, let time):
      if let node = resolve(target) { nodes[node].slowness = time }
    case .slowDisks(let time): for node in nodes.indices { nodes[node].slowness = time }
    case .stallDisk(let target, let time):
      if let node = resolve(target) { nodes[node].stalledUntil = now + time }
    case .diskError(let target, let calls):
      guard let node = resolve(target) else { return }
      nodes[node].disk.faults.failingCall = nodes[node].disk.calls + calls
    case .fullDisk(let target, let time):
      guard let node = resolve(target) else { return }
      nodes[node].disk.faults.capacity = nodes[node].disk.used
      spaceReturns[node] = now + time
    default: preconditionFailure("\(fault) is not a disk fault")
    }
  }

  mutating func crash(_ node: Int, _ power: Bool, _ time: UInt64) {
    guard nodes[node].isUp else {
      // A node with a damaged log has not run since its last power cut, so its disk has no unsynced writes.
      if power, !damaged[node] { cutPower(node) }
      return
    }
    stop(node, power: power)
    queue.add(.start(node: node), at: now + time)
  }

  private mutating func cut(_ left: [Int], _ right: [Int], _ bothWays: Bool) {
    for from in left {
      for to in right where from != to {
        network.setCut(true, from: from, to: to)
        if bothWays { network.setCut(true, from: to, to: from) }
      }
    }
  }

  func others(_ node: Int) -> [Int] { nodes.indices.filter { $0 != node } }

  mutating func isolate(_ node: Int) { cut([node], others(node), true) }

  private mutating func regroup() {
    guard let leader else { return }
    let with = nodes.indices.filter { $0 == leader || !network.isCut(from: leader, to: $0) }
    healNetwork()
    cut(with, nodes.indices.filter { !with.contains($0) }, true)
  }

  /// Cuts all links of a node but one.
  mutating func isolateButOne(_ node: Int) {
    let reached = others(node).filter { nodes[$0].isUp && !network.isCut(from: node, to: $0) }
    guard let kept = reached.isEmpty ? nil : reached[random.below(reached.count)] else { return }
    cut([node], others(node).filter { $0 != kept }, true)
  }

  private mutating func healNetwork() {
    for (one, other) in network.heal() { reconnect(one, other) }
  }

  /// Tells both nodes within 5 ms that their connection broke, so that they resend what may be lost.
  private mutating func reconnect(_ one: Int, _ other: Int) {
    for (node, from) in [(one, other), (other, one)] {
      queue.add(
        .disconnected(node: node, incarnation: nodes[node].incarnation, from: from),
        at: now + 100_000 + random.below(5_000_000 as UInt64))
    }
  }

  mutating func disconnected(_ node: Int, _ incarnation: Int, from other: Int) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    if postpone(.disconnected(node: node, incarnation: incarnation, from: other), node) { return }
    noteBrokenConnection(to: other)
    carryOut(node, replica.handle(.disconnected(id(other)), at: instant))
    endTurn(node)
  }

  private mutating func transfer(to target: Target) {
    guard let leader, let replica = nodes[leader].replica, let node = resolve(target) else {
      return
    }
    carryOut(leader, replica.transferLeadership(to: id(node), at: instant))
    endTurn(leader)
  }

  /// Frees space on full disks whose fault has ended.
  mutating func freeSpace() {
    for node in nodes.indices
    where spaceReturns[node] <= now || isHealed && spaceReturns[node] < .max {
      nodes[node].disk.faults.capacity = nil
      spaceReturns[node] = .max
    }
  }

  /// Ends all faults: restores links and disks, resumes stopped processes and restarts nodes that are down.
  mutating func healAll() {
    isHealed = true
    ambushes.removeAll()
    if let store = bucket?.store { (store.rates, store.outages) = ([:], [:]) }
    healNetwork()
    freeSpace()
    for node in nodes.indices {
      nodes[node].slowness = 0
      if verdict.profile != .skew { nodes[node].clock.jump(to: 0) }
      nodes[node].pausedUntil = min(nodes[node].pausedUntil, now)
      nodes[node].disk.faults.failingCall = nil
      if !nodes[node].isUp, !nodes[node].isUnrepairable { start(node) }
      if nodes[node].replica?.core.isFenced == true {
        stop(node, power: true)
        start(node)
      }
    }
    if bucket != nil { scrub() }
  }
}
