import Raft

/// Scenarios: combinations of faults that lead to the rare states in which a violated Raft rule has consequences. Each
/// scenario is repeated with other random times.
extension PlanWriter {
  /// Several nodes campaign at the same time, and receive late responses to requests of their earlier campaigns.
  mutating func elections() {
    plan.conditions.electionTimeout = 300_000_000...(301_000_000 + ms(0...20))
    if random.oneIn(4) { return lateVotes() }
    while !isDone {
      add(.heal)
      add(.lateAnswers(oneIn: 1 + random.below(4)))
      if random.oneIn(3) { add(.doubling(oneIn: 3)) }
      add(.slowDisks(by: ms(0...6)))
      // Several leaders in a row fail as soon as they win. Then the cluster gets time to recover.
      for _ in 0..<1 + random.below(5) {
        add(.ambush(at: .won, electionAmbush()))
        // A voter crashes after its vote and restarts while other candidates request its vote in the same term.
        let away = 20_000 + random.below(random.oneIn(2) ? 400_000 : 4_000_000 as UInt64)
        let fault: AmbushFault =
          random.oneIn(3)
          ? .killThenCutPower(after: ms(0...6), downFor: away)
          : .crash(power: random.oneIn(2), downFor: away)
        add(.ambush(at: .voted, fault))
        wait(350...1_400)
      }
      if random.oneIn(2) { add(.crash(.leader, power: true, downFor: ms(10...500))) }
      if random.oneIn(2) { add(.heal) }
      wait(500...1_500)
    }
  }

  /// The votes are so late that two candidates start another election. One wins, and is isolated before the other
  /// learns of it. The other then receives the late votes, which must not count in the new term.
  private mutating func lateVotes() {
    plan.conditions.electionTimeout = 300_000_000...(300_500_000 + ms(0...4))
    while !isDone {
      add(.heal)
      wait(300...600)
      add(.lateVotes(oneIn: 1 + random.below(2)))
      add(.crash(.leader, power: random.oneIn(2), downFor: ms(1...200)))
      add(.ambush(at: .won, .isolate), after: ms(310...1_000))
      wait(1_000...2_000)
    }
  }

  private mutating func electionAmbush() -> AmbushFault {
    switch random.below(3) {
    case 0: .isolate
    case 1: .crash(power: random.oneIn(2), downFor: ms(1...600))
    default: .isolateThenCrash(after: ms(0...40), downFor: ms(1...400))
    }
  }

  /// Figure 8 of the Raft paper: leader 1 has an entry that no other node has, and leader 2 has another entry at the
  /// same index. Leader 1 is elected again, and then leader 2.
  mutating func figure8() {
    plan.conditions.appendBytes = 1
    if random.oneIn(2) { plan.conditions.electionTimeout = 300_000_000...380_000_000 }
    while !isDone {
      add(.heal)
      add(.slowDisks(by: random.oneIn(2) ? 0 : ms(0...4)))
      // (a) Leader 1 appends entries that no follower gets, and crashes.
      add(.isolate(.leader), after: ms(0...20))
      let alone = ms(10...120)
      let first = ms(700...1_100)
      add(.crash(.leader, power: random.oneIn(3), downFor: first), after: alone + 20_000_000)
      // (b) Leader 2 has its entry only on its own disk, and crashes.
      add(.ambush(at: .won, .isolateThenCrash(after: ms(1...12), downFor: ms(1_500...2_600))))
      add(.heal, after: first)
      // (c) Leader 1 is back, and crashes when it commits an entry.
      let power = random.oneIn(3)
      add(.ambush(at: .committed, .crash(power: power, downFor: 3_000_000_000)), after: first)
      if random.oneIn(3) { add(.disconnect(.leader, .follower(0)), after: first + ms(200...900)) }
      // (d) Leader 2 is back.
      wait(3_000...4_500)
    }
  }

  /// The leader fails right after a commit or an acknowledgement. The next leader may not know yet what is committed,
  /// and must not answer reads before it does. Slow disks prolong this state.
  mutating func reads() {
    plan.conditions.readers = 6
    while !isDone {
      add(.heal)
      add(.slowDisks(by: ms(10...90)))
      let fault: AmbushFault =
        random.oneIn(2) ? .isolate : .crash(power: random.oneIn(2), downFor: ms(300...1_500))
      add(.ambush(at: random.oneIn(4) ? .committed : .acknowledged, fault))
      wait(700...2_200)
      if random.oneIn(3) {
        add(.slowDisks(by: 0))
        wait(300...900)
      }
    }
  }

  /// Some followers lag. Another follower loses the end of its log, and the leader fails while it sends the lost
  /// entries again.
  mutating func torn() {
    if random.oneIn(4) { return lateReplies() }
    if random.oneIn(2) { return partialCatchUp() }
    // The damaged follower gets one entry per message, so that it needs several disk writes to catch up.
    let isSlow = random.oneIn(2)
    if isSlow { plan.conditions.appendBytes = 1 }
    while !isDone {
      add(.heal)
      let damaged = random.below(nodes - 1)
      // With a slow disk, one write holds many entries, all of which the damage hits.
      let slowness = isSlow ? ms(80...250) : random.oneIn(2) ? 0 : ms(5...60)
      add(isSlow ? .slowDisk(.follower(damaged), by: slowness) : .slowDisks(by: slowness))
      wait(400...900)
      let lagging = (0..<nodes - 1).filter { $0 != damaged }.map(Target.follower)
      // The leader still reaches exactly a majority.
      let behind = Array(lagging.prefix(nodes / 2))
      add(.cut(from: [.leader, .follower(damaged)], to: behind, bothWays: true))
      wait(20...250)
      time += 2 * slowness
      let back = ms(1...80)
      add(.damageTail(.follower(damaged), downFor: back))
      // The new connection shows the leader at once that the damaged follower needs entries again.
      let catchesUp = isSlow || random.oneIn(2)
      if catchesUp { add(.disconnect(.leader, .follower(damaged)), after: back + 500_000) }
      let end = catchesUp ? back + slowness + ms(0...40) : ms(0...2)
      let away = ms(1_000...2_500)
      add(
        random.oneIn(2)
          ? .pause(.leader, for: away) : .crash(.leader, power: random.oneIn(2), downFor: away),
        after: end)
      add(.slowDisks(by: 0), after: end)
      add(.heal, after: end + ms(1...100))
      wait(1_500...3_000)
    }
  }

  /// A bare majority of the nodes has the committed entries. One follower among them loses many, and gets the first
  /// ones again. Then the leader crashes, and the followers that have never had these entries return.
  mutating func partialCatchUp() {
    plan.conditions.appendBytes = 1
    let followers = (0..<nodes - 1).map(Target.follower)
    let damaged = followers[nodes / 2]
    let behind = Array(followers[..<(nodes / 2)])
    while !isDone {
      add(.heal)
      add(.slowDisks(by: 0))
      wait(500...900)
      add(.cut(from: [.leader] + followers[(nodes / 2)...], to: behind, bothWays: true))
      // With a slow disk, one write holds many entries, all of which the damage hits.
      let slowness: UInt64 = ms(40...150)
      add(.slowDisk(damaged, by: slowness))
      wait(300...700)
      // The clients pause, so that the last write is an acknowledged one.
      add(.silence(for: 2 * slowness))
      time += 2 * slowness
      add(.damageTail(damaged, downFor: ms(1...40)))
      add(.slowDisks(by: 0), after: 1_000)
      add(.ambush(at: .heardOfLoss, .crash(power: random.oneIn(2), downFor: ms(2_000...3_000))))
      add(.heal, after: ms(150...500))
      wait(2_500...4_000)
    }
  }

  /// A voter sends pre-vote requests, and the responses are delayed until new entries are committed, a follower has
  /// lost some of them, and the other nodes that have them are cut off. The late responses must not count.
  mutating func lateReplies() {
    plan.conditions.electionTimeout = 300_000_000...310_000_000
    let followers = (0..<nodes - 1).map(Target.follower)
    let away = Array(followers[..<(nodes / 2)])
    let damaged = followers[nodes / 2]
    let ahead: [Target] = [.leader] + followers[(nodes / 2 + 1)...]
    while !isDone {
      add(.heal)
      wait(500...900)
      // The voter's log must be as long as the others when it asks.
      add(.silence(for: 500_000_000))
      wait(100...110)
      add(.lateAnswers(oneIn: 1))
      add(.cut(from: away, to: ahead + [damaged], bothWays: true))
      add(.ambush(at: .asked, .reachThenIsolate(for: 1_000_000)))
      add(.lateAnswers(oneIn: 0), after: 370_000_000)
      // Only the last write can be lost, so there must be just one.
      add(.ambush(at: .committed, .isolate), after: 380_000_000)
      wait(440...460)
      add(.damageTail(damaged, downFor: ms(1...10)))
      add(.heal, after: 1_000)
      add(.cut(from: ahead, to: away + [damaged], bothWays: true), after: 2_000)
      wait(700...2_000)
    }
  }

  /// A minority of the voters is down for a long time. Then some of the other nodes lose power. They must continue
  /// without the minority if their disks prove that no acknowledged entry is missing (rule 32).
  mutating func gone() {
    while !isDone {
      add(.heal)
      add(.slowDisks(by: random.oneIn(2) ? 0 : ms(5...40)))
      wait(400...900)
      let absence = ms(5_500...7_500)
      let first = random.below(nodes - 1)
      for place in 0..<nodes / 2 {
        let away = Target.follower((first + place) % (nodes - 1))
        add(.crash(away, power: random.oneIn(2), downFor: absence), after: UInt64(place))
      }
      wait(5...200)
      let left = Target.follower((first + nodes / 2) % (nodes - 1))
      let short = ms(5...1_500)
      switch random.below(4) {
      case 0: add(.damageTail(left, downFor: short))
      case 1: add(.crash(.leader, power: true, downFor: short))
      default: add(.crash(left, power: true, downFor: short))
      }
      if random.oneIn(4) { add(.crash(.leader, power: true, downFor: short), after: ms(0...600)) }
      add(.slowDisks(by: 0), after: short)
      time += absence
    }
  }

  /// A leader loses the connection to some nodes. If it has no majority left, it steps down, is elected again, and then
  /// receives responses from its first term.
  mutating func late() {
    plan.conditions.electionTimeout = 300_000_000...340_000_000
    if random.oneIn(2) { plan.conditions.appendBytes = 64 }
    while !isDone {
      add(.heal)
      add(.lateAnswers(oneIn: 1 + random.below(4)))
      add(.slowDisks(by: 0))
      wait(100...400)
      let leader = random.below(nodes)
      add(.transfer(to: .node(leader)))
      wait(100...300)
      // The leader keeps a bare majority, or sometimes only a minority, and no other node reaches it.
      let with = Array(others(leader).prefix(nodes / 2 - (random.oneIn(4) ? 1 : 0)))
      let rest = others(leader).filter { !with.contains($0) }
      add(.cut(from: [.node(leader)] + with, to: rest, bothWays: true))
      wait(250...700)
      add(.heal)
      // Nodes from the leader's side get slow disks, so that their responses are late.
      for node in with where random.oneIn(2) { add(.slowDisk(node, by: ms(20...200))) }
      wait(50...400)
      add(.transfer(to: .node(leader)))
      if random.oneIn(2), let first = with.first {
        add(.damageTail(first, downFor: ms(1...60)), after: ms(0...400))
      }
      if random.oneIn(2) { add(.disconnect(.leader, anyNode()), after: ms(0...800)) }
      wait(300...1_500)
    }
  }
}
