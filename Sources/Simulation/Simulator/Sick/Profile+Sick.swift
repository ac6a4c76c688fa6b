import Raft

extension PlanWriter {
  /// Disks hang and servers stop, while an operator changes the members and the leader.
  mutating func sick() {
    plan.conditions.spares = 2
    plan.conditions.largestRecord = 0
    while !isDone {
      for _ in 0..<2 {
        add(.change(.toward(voters: nodes)))
        wait(150...300)
      }
      guard !isDone else { return }
      // A server notices a hang after two seconds, and only if it has something to write.
      let length: UInt64 = min(end - time, random.oneIn(3) ? ms(2_200...3_500) : ms(400...1_500))
      if random.oneIn(4) { add(.idle(for: length)) }
      for _ in 0...random.below(nodes / 2 + 1) {
        let victim: Target = random.oneIn(4) ? .leader : .follower(random.below(nodes - 1))
        add(
          random.oneIn(2)
            ? .stallDisk(victim, for: length) : .stop(victim, takes: length, downFor: ms(20...300)))
      }
      for _ in 0...random.below(4) { add(faultBesideSickServer(), after: random.below(length)) }
      time += length
      add(.slowDisks(by: 0))
      wait(300...700)
    }
  }

  private mutating func faultBesideSickServer() -> Fault {
    switch random.below(8) {
    case 0, 1, 2: .remove(anyTarget())
    case 3, 4: .transfer(to: anyNode())
    case 5: .change(.join(.outsider(0)))
    case 6: .slowDisk(anyTarget(), by: ms(20...60))
    default: .crash(.leader, power: false, downFor: ms(300...900))
    }
  }
}
