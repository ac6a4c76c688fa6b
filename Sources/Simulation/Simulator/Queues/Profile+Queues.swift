import Raft

extension PlanWriter {
  /// Small disks, from which nobody makes space. Leaders change now and then.
  mutating func drain() {
    plan.conditions.largestRecord = 0
    plan.conditions.segmentBytes = 8 << (10 + random.below(3))
    plan.conditions.looksAfter = ms(100...400)
    let bytes: Int = Simulation.leastDiskBytes + (100 << 10) + random.below(100 << 10)
    plan.conditions.diskBytes = (0..<nodes).map { _ in bytes + random.below(20 << 10) }
    while !isDone {
      let crash: Fault = .crash(anyTarget(), power: random.oneIn(2), downFor: ms(20...500))
      add(random.oneIn(2) ? crash : .transfer(to: anyNode()), after: ms(0...1_000))
      wait(2_000...5_000)
    }
  }

  /// All servers restart again and again, in any order and with gaps. The clocks of a minority are hours or ten years off.
  mutating func skew() {
    let first: Int = random.below(nodes)
    let wrong: [Int] = (0...random.below(nodes / 2)).map { (first + $0) % nodes }
    while !isDone {
      wait(700...2_000)
      for node in wrong {
        let distance = Int64(random.oneIn(2) ? 3_650 * 86_400 : 3_600 + random.below(36_000))
        add(.clock(.node(node), by: (random.oneIn(2) ? distance : -distance) * 1_000_000_000))
      }
      if random.oneIn(4) { wait(0...700) }
      let lastStart: UInt64 = ms(300...2_500)
      for node in 0..<nodes {
        let isLate: Bool = random.oneIn(wrong.contains(node) ? 6 : 2)
        add(.crash(.node(node), power: random.oneIn(3), downFor: isLate ? lastStart : ms(5...300)))
      }
      if random.oneIn(2) { add(.transfer(to: .node(first)), after: ms(600...1_200)) }
      time += lastStart
    }
  }
}
