import Raft

extension PlanWriter {
  /// Leaders that lag, and fail before their own write. Half of the runs have finite disks, and so a window.
  mutating func slow(withTrials: Bool) {
    plan.conditions.largestRecord = 0
    plan.conditions.segmentBytes = 16 << 10
    if random.oneIn(2) {
      plan.conditions.looksAfter = ms(200...400)
      plan.conditions.diskBytes = Array(repeating: 64 << 20, count: nodes)
    }
    if withTrials { trials() }
    while !isDone {
      // The longest stalls make a leader step down.
      let length: UInt64 = min(end - time, random.oneIn(4) ? ms(1_000...2_600) : ms(50...800))
      switch random.below(6) {
      case 0: add(.slowLink(.leader, by: ms(5...40)))
      case 1, 2: add(.slowDisk(.leader, by: ms(5...300)))
      default: add(.stallDisk(.leader, for: length))
      }
      for _ in 0..<random.below(3) {
        add(faultWhileLagging(for: length), after: random.below(length))
      }
      time += length
      add(.slowDisks(by: 0))
      add(.heal)
      wait(100...700)
    }
  }

  /// They come first, and turns last among them: servers remember who was slow, and how often they have handed over.
  private mutating func trials() {
    var left: [Trial] = [.slowDisk, .slowLink, .stall, random.oneIn(2) ? .allSlow : .allFar]
    var chosen: [Trial] = (0..<2).map { _ in left.remove(at: random.below(left.count)) }
    if random.oneIn(3) { chosen[1] = random.oneIn(2) ? .shortTurns : .longTurns }
    if random.oneIn(4) { chosen[1] = .followersApart }
    // Between two progress checks, and after the first election.
    time = 1_600_000_000
    for trial in chosen {
      let length = UInt64(trial.steps(nodes: nodes) + 2) * Simulation.progressInterval
      guard time + length < end else { return }
      add(.trial(trial, delay: ms(25...60)))
      time += length
    }
  }

  private mutating func faultWhileLagging(for length: UInt64) -> Fault {
    let (power, short): (Bool, UInt64) = (!random.oneIn(3), ms(20...600))
    var choices: [Fault] = [
      .ambush(at: .answeredAhead, .crash(power: power, downFor: short)),
      .ambush(at: .answeredAhead, .killThenCutPower(after: ms(0...100), downFor: short)),
      .ambush(at: .answeredAhead, .isolate), .crashAll(power: power, downFor: short),
      .crash(anyTarget(), power: power, downFor: short), .transfer(to: anyNode()),
      .trim(percent: random.below(101)),
    ]
    if plan.conditions.diskBytes == nil {
      choices += repeatElement(.fullDisk(.leader, for: length + short), count: 3)
      choices.append(.diskError(.leader, after: 1 + random.below(4)))
    } else {
      choices += [.takeSpace(.leader, more: 0), .makeSpace(percent: 100)]
    }
    return choices[random.below(choices.count)]
  }
}
