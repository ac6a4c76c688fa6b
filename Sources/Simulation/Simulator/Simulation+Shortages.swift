import CommitLog
import Raft
import Replication
import SimulatedDisk

/// Until when each condition may explain that a node refuses a request or makes no progress, in simulated nanoseconds.
struct Shortages {
  /// Its disk may be too full for records.
  var records: UInt64 = 0
  /// Its disk may have less than half of the margin for commands.
  var commands: UInt64 = 0
  /// A leader may not hear from it.
  var silence: UInt64 = 0
  /// It may lack committed entries.
  var lag: UInt64 = 0
}

/// Decides whether a lack of space excuses a refusal (rule 39).
///
/// A server that wrongly takes itself for full would also say so if a checker asked it. So the simulator looks at the simulated
/// disks, at the links that it has cut and at the processes that it has stopped. It notes each condition that is near the
/// limits of docs/disk-space.md in the node's `Shortages`. A note lasts for a while, because servers act on earlier
/// measurements and reports. Without such a note, a checker accepts no refusal for lack of space.
extension Simulation {
  /// Longer than the interval of measurements and the lifetime of a report together, in nanoseconds.
  private static let shortageMemory: UInt64 = 3 * Plan.second / 2
  /// Bytes that a server may have set aside for entries and state which are not on its disk yet.
  private static let unwrittenBytes: Int = 8 << 10

  /// The size of the files that hold a running node's reserve.
  func reserveBytes(_ node: Int) -> Int {
    guard let folder = nodes[node].replica?.engine.folder else { return 0 }
    let disk: SimulatedDisk = nodes[node].disk
    let names: [String] = (try? disk.names(in: folder)) ?? []
    return names.filter { ReserveName.number(of: $0) != nil }.reduce(0) {
      $0 + Int((try? disk.open(folder + "/" + $1).size()) ?? 0)
    }
  }

  /// The bytes that a node's file system still gives out; nil if it is unlimited.
  func unusedBytes(_ node: Int) -> Int? {
    let disk: SimulatedDisk = nodes[node].disk
    if disk.faults.capacity != nil { return 0 }
    return disk.volume.map { max(0, $0.size - $0.foreign - disk.used) }
  }

  /// Notes the present conditions of all nodes. Call it regularly, and before the questions below.
  mutating func watchShortages() {
    let until: UInt64 = now + Self.shortageMemory
    let leaders: [Int] = nodes.indices.filter(isLeader)
    for node in nodes.indices {
      let isCut: Bool = leaders.contains {
        network.isCut(from: $0, to: node) || network.isCut(from: node, to: $0)
          || nodes[$0].pausedUntil > now
      }
      let isSlow: Bool =
        max(nodes[node].pausedUntil, nodes[node].stalledUntil) > now || nodes[node].slowness > 0
      if isCut || isSlow || !nodes[node].isUp || !network.isSound {
        nodes[node].shortages.silence = until
      }
      // A slow disk is measured late.
      if isSlow, nodes[node].shortages.records > now { nodes[node].shortages.records = until }
      if isSlow, nodes[node].shortages.commands > now { nodes[node].shortages.commands = until }
      guard let engine = nodes[node].replica?.engine else { continue }
      if engine.tail.nextIndex <= watchedCommit { nodes[node].shortages.lag = until }
      guard let unused = unusedBytes(node), unused < 2 * Self.fullBytes else { continue }
      let reserve: Int = reserveBytes(node)
      let full: Int = max(Self.fullBytes, reserve * 5 / 4)
      let (left, margin): (Int, Int) = (unused - Self.unwrittenBytes, (full - reserve) / 2)
      // A full disk takes records again only with a quarter more free space.
      if left + reserve < full * 5 / 4 { nodes[node].shortages.records = until }
      if left < margin * 3 / 2 { nodes[node].shortages.commands = until }
    }
    watchedCommit = oracle.lastCommitted
  }

  /// Call when clients grow the replicated state. Until a server has measured it, it keeps back a multiple of the growth.
  mutating func noteStateGrowth() {
    for node in nodes.indices {
      nodes[node].shortages.records = now + Self.shortageMemory
      nodes[node].shortages.commands = now + Self.shortageMemory
    }
  }

  mutating func noteBrokenConnection(to node: Int) {
    nodes[node].shortages.silence = now + Self.shortageMemory
  }

  /// Whether a leader may refuse records or commands: it lacks the space, or no current majority has it.
  func mayLackSpace(_ leader: Int, for use: KeyPath<Shortages, UInt64>) -> Bool {
    if nodes[leader].shortages[keyPath: use] > now || mayLackMajority(leader) { return true }
    let followers: [Shortages] = shortages(ofVotersBeside: leader)
    let unable: Int = followers.count { max($0[keyPath: use], $0.silence, $0.lag) > now }
    return followers.contains { $0[keyPath: use] > now } && 2 * unable > followers.count
  }

  /// Whether a leader may refuse even a deletion, because its commit would need a follower that is too full to catch up.
  func mayLackMajority(_ leader: Int) -> Bool {
    func isStuck(_ follower: Shortages) -> Bool { min(follower.records, follower.lag) > now }
    let followers: [Shortages] = shortages(ofVotersBeside: leader)
    let unable: Int = followers.count { isStuck($0) || $0.silence > now }
    return followers.contains(where: isStuck) && 2 * unable > followers.count
  }

  private func shortages(ofVotersBeside leader: Int) -> [Shortages] {
    let voters: [NodeID] = nodes[leader].replica?.core.membership.voters ?? []
    return voters.map(number).filter { $0 != leader }.map { nodes[$0].shortages }
  }
}
