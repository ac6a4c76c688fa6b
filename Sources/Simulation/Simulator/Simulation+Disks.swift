import Maintenance
import Raft
import CommitLog
import Replication
import SimulatedDisk

/// A unit of work for the disk thread of a node.
enum DiskWork {
  /// All disk jobs that were queued when the thread became free.
  case jobs([DiskJob])
  /// Reads the state before the log's first entry, to send it to another node as a snapshot.
  case snapshot(for: NodeID, session: UInt64)
  /// A retention run, which a node requests periodically.
  case retention(RetentionRun)
  case pack(PackingRun)
  /// Replaces unreadable entries by those of other nodes.
  case repair(file: String)

  var installsSnapshot: Bool {
    if case .jobs(let jobs) = self { jobs.contains(where: \.isInstallation) } else { false }
  }

  /// Estimated number of disk calls that this work takes. A crash interrupts the work at one of them.
  var maxCalls: Int {
    if case .pack = self { return 64 }
    guard case .jobs(let jobs) = self else { return 32 }
    // Consecutive writes are merged into one.
    var calls = jobs.contains(where: \.isWrite) ? 6 : 0
    for job in jobs where !job.isWrite {
      if case .install = job { calls += 64 } else { calls += 6 }
    }
    return calls
  }
}

/// The simulated disk threads. Each one does its work in order, one unit at a time, and each unit takes time.
extension Simulation {
  mutating func addDiskWork(_ work: DiskWork, _ node: Int) {
    nodes[node].diskWork.append(work)
    if nodes[node].diskWork.count == 1 { beginDiskWork(node) }
  }

  private mutating func beginDiskWork(_ node: Int) {
    guard !nodes[node].diskWork.isEmpty else { return }
    noteDiskFault(node)
    let time = 80_000 + diskRandom.below(600_000 as UInt64) + nodes[node].slowness + leaderLag(node)
    queue.add(.diskDone(node: node, incarnation: nodes[node].incarnation), at: now + time)
  }

  private mutating func noteDiskFault(_ node: Int) {
    if nodes[node].slowness > 0 || unusedBytes(node) ?? .max < Self.fullBytes {
      nodes[node].lastDiskFault = now
    }
  }

  /// Whether the simulator has lately slowed, stalled or filled a node's disk, or paused its process.
  func hasHadDiskFault(_ node: Int) -> Bool {
    let last: UInt64 = max(
      nodes[node].lastDiskFault ?? 0, nodes[node].stalledUntil, nodes[node].pausedUntil)
    return last > 0 && last + 2 * Plan.second > now
  }

  mutating func finishDiskWork(_ node: Int, _ incarnation: Int) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    if postpone(.diskDone(node: node, incarnation: incarnation), node) { return }
    if nodes[node].stalledUntil > now {
      return queue.add(
        .diskDone(node: node, incarnation: incarnation), at: nodes[node].stalledUntil)
    }
    clock.set(now)
    noteDiskFault(node)
    let work = nodes[node].diskWork.removeFirst()
    beginDiskWork(node)
    switch work {
    case .jobs(let jobs):
      let turn = replica.disk.perform(jobs)
      note("n\(node + 1) disk: \(jobs) -> \(turn)")
      carryOut(node, replica.done(turn, at: instant))
      endTurn(node)
    case .snapshot(let other, let session):
      let found = replica.disk.readSnapshot(
        session: session, replica.livenessIfPacking, room: replica.room(of: other))
      carryOut(node, replica.read(found, for: other, at: instant))
      endTurn(node)
    case .retention(let run): applyRetention(node, replica, run)
    case .pack(let run): pack(node, replica, run)
    case .repair(let file): repair(node, replica, file: file)
    }
  }

  /// As in `SimulatedDisk`.
  var missesEvery: Int {
    draws.has(.cacheMisses) ? draws.choice("cache misses", among: [1, 7, 31]) : 0
  }

  /// Such reads have a thread of their own. A few take as long as an election.
  mutating func begin(_ read: EntryRead, _ node: Int) {
    let longest: UInt64 = !isHealed && diskRandom.oneIn(64) ? 300_000_000 : 600_000
    queue.add(
      .readEntries(node: node, incarnation: nodes[node].incarnation, read),
      at: max(now, nodes[node].stalledUntil) + 80_000 + diskRandom.below(longest))
  }

  mutating func finish(_ read: EntryRead, _ node: Int, _ incarnation: Int) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica,
      !postpone(.readEntries(node: node, incarnation: incarnation, read), node)
    else { return }
    clock.set(now)
    note("n\(node + 1) has read \(read)")
    verdict.count("reads of uncached entries")
    carryOut(node, replica.finish(read, read.perform(replica.engine), at: instant))
    endTurn(node)
  }

  /// Notes a failed write. The node takes no further part in Raft, and restarts after 0.7 s.
  mutating func failed(_ node: Int, _ error: CommitLogError) {
    mix(99)
    nodes[node].hasFailedDisk = true
    nodes[node].mayBeTorn = true
    switch error {
    case .io, .poisoned: break
    case .laterVersion where nodes[node].isOldVersion:
      nodes[node].needsNewVersion = true
    default: oracle.fail("the disk thread of n\(node + 1) failed: \(error)")
    }
    queue.add(
      .nemesisRestart(node: node, incarnation: nodes[node].incarnation), at: now + 700_000_000)
  }

  mutating func restartFenced(_ node: Int, _ incarnation: Int) {
    guard nodes[node].incarnation == incarnation else { return }
    // The process restarts with or without a power cut. Without one, the page cache is kept.
    stop(node, power: diskRandom.below(2) == 0)
    start(node)
  }
}
