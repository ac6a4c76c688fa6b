import ClusterProtocol
import LogState
import Maintenance
import Raft
import CommitLog
import Replication
import SimulatedDisk

/// Moves the log start, for clients and for retention, and checks that nodes remove the right segments.
extension Simulation {
  /// Runs a retention run on the disk thread. The node gets its result up to 1.5 ms later.
  mutating func applyRetention(
    _ node: Int, _ replica: Replica<SimulatedDisk>, _ run: RetentionRun
  ) {
    let result = Result { () throws(CommitLogError) in
      try replica.disk.maintenance.applyRetention(run)
    }
    replica.measured(replica.disk.meter.measure())
    checkReserve(node, replica)
    if case .success(.removed(let step, let last)) = result {
      mix(step.removed.upperBound)
      note("n\(node + 1) removes \(step.removed), all entries up to \(last)")
      verdict.segments += 1
      oracle.checkUnneeded(through: last)
      checkStart(node)
    }
    let delay = 10_000 + diskRandom.below(1_500_000 as UInt64)
    queue.add(.retention(node: node, incarnation: nodes[node].incarnation, result), at: now + delay)
  }

  mutating func retentionDone(
    _ node: Int, _ incarnation: Int, _ result: Result<RetentionResult, CommitLogError>
  ) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    if postpone(.retention(node: node, incarnation: incarnation, result), node) { return }
    nodes[node].isCheckingRetention = false
    if case .success(let found) = result { noteStart(of: found, node, replica) }
    clock.set(now)
    carryOut(node, replica.finish(.retention(result), at: instant))
    endTurn(node)
    if case .success(.removed) = result { ambush(.removed, node) }
  }

  /// Checks and records the log start that retention has found, on disk or in a job that reads the bucket.
  mutating func noteStart(
    of result: RetentionResult, _ node: Int, _ replica: Replica<SimulatedDisk>
  ) {
    guard case .moveStarts(let start?, _, _) = result, replica.latest.isChanged(by: start) else {
      return
    }
    note(
      "n\(node + 1) requests \(start) of \(replica.committedEnd) records by \(replica.engine.options.retention)"
    )
    checkAge(node, start)
    oracle.noteRequestedStart(start)
  }

  /// Nanoseconds by which correct clocks may differ, including the time of a retention run.
  static let clockTolerance: UInt64 = 300_000_000

  /// Checks in true time that no entry expires before it reaches the retention age, whatever the wall clocks show.
  private mutating func checkAge(_ node: Int, _ start: LogStart) {
    // With named logs, entries are also removed because their records are deleted already.
    let last =
      start.offset > oracle.start.offset ? oracle.committed(holding: start.offset - 1)?.index : nil
    guard LogStart.Cause(rawValue: start.cause) == .age,
      let age = oracle.age(of: hasNamedLogs ? last ?? 0 : start.index),
      age + Simulation.clockTolerance < plan.conditions.retentionAge
    else { return }
    oracle.fail(
      "n\(node + 1) expires entry \(start.index) at an age of \(age / 1_000_000) ms, the retention age is "
        + "\(plan.conditions.retentionAge / 1_000_000) ms")
  }

  /// Checks that expired entries are gone some seconds after the clocks are right again. A segment is closed when its
  /// first entry expires, and removed when its last one does.
  mutating func checkAges(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    let age = plan.conditions.retentionAge
    guard age > 0, !hasNamedLogs, let oldest = oracle.age(of: replica.engine.firstIndex) else {
      return
    }
    let most = 2 * age + 2 * plan.conditions.looksAfter + 3 * Plan.second
    if oldest > most {
      oracle.fail(
        "n\(node + 1) still has entries that are \(oldest / 1_000_000) ms old, the retention age is \(age / 1_000_000) ms"
      )
    }
  }

  /// Asks the leader to remove this percentage of the committed records, the oldest ones, by moving the log start.
  mutating func trim(percent: Int) {
    guard let leader, let replica = nodes[leader].replica else { return }
    let offset = replica.committedEnd * UInt64(percent) / 100
    let start = replica.disk.maintenance.starts.logStart(
      at: offset, applied: replica.applied.tail.nextIndex - 1)
    oracle.noteRequestedStart(start)
    clock.set(now)
    let operation = workload.newOperation(.moveStart)
    submit(.moveStart(start), id: operation, to: replica)
    endTurn(leader)
  }
}
