import LogState
import Raft
import CommitLog
import Replication
import SimulatedDisk

/// Checks of durability and backups that read the disks and do not rely on what nodes report.
extension Simulation {
  /// Number of acknowledgements before the first disk check. After it, one in `checksOneIn` is checked, at random.
  private static let firstCheck = 100
  private static let checksOneIn = 3_000

  mutating func checkDisksNowAndThen(
    _ entry: (index: UInt64, term: UInt64), _ membership: Membership
  ) {
    guard verdict.acknowledged > Simulation.firstCheck,
      verdict.diskChecks == 0 || random.oneIn(Simulation.checksOneIn)
    else { return }
    verdict.diskChecks += 1
    let holders = membership.voters.map(number).filter { node in
      // An entry that bit rot damaged counts, because the node repairs it.
      mayRot(node) && holds(node, entry.index, term: entry.term)
        || nodes[node].damagedLog.holds(entry.index, term: entry.term)
        || recovered(node)?.core.log.has(entry) == true
    }
    if holders.count < membership.quorum {
      oracle.fail(
        "entry \(entry.index) of term \(entry.term) is acknowledged, but after a power cut only "
          + "\(holders.count) disks would have it")
    }
  }

  /// Has a server confirm its last applied entry, as it would an erasure. It must apply that entry after a power cut, even if it
  /// finds no leader then (rule 64).
  mutating func checkConfirmation(by node: Int) {
    guard let replica = nodes[node].replica, !mayRot(node),
      case let index = replica.applied.position.index,
      replica.disk.confirm(through: index), let restarted = recovered(node)?.applied.position.index
    else { return }
    verdict.count("confirmations")
    guard restarted < index else { return }
    oracle.fail("n\(node + 1) confirms entry \(index), but would restart with entry \(restarted)")
  }

  /// The node as it would start after a power cut now, on a copy of its disk.
  private func recovered(_ node: Int) -> Replica<SimulatedDisk>? {
    var unused = SeededRandom(seed: 0)
    let disk = nodes[node].disk.afterPowerCut(.none, &unused)
    do throws(CommitLogError) {
      return try Replica(
        "/data", disk: disk, settings: settings(node),
        initialMembers: isInitialMember(node) ? initialMembers() : [],
        isNew: false, random: unused, at: instant)
    } catch {
      return nil
    }
  }

  // MARK: Backups

  private mutating func committedEnd() -> UInt64 {
    oracle.lastCommitted > 0 ? oracle.state(at: oracle.lastCommitted).nextOffset : 0
  }

  /// Backs up the log of a node, restores the backup and checks that its records are correct and never replaced.
  mutating func backUp(_ node: Int) {
    guard let replica = nodes[node].replica else { return }
    do {
      var backup: [UInt8] = []
      _ = try replica.engine.backup(committedEnd: replica.committedEnd) { backup += $0 }
      let disk = SimulatedDisk()
      var place = 0
      _ = try LogEngine.restore(
        "backup", into: "/restored", disk: disk, options: settings(node).log, keepsClusterID: true
      ) { buffer in
        let count = min(buffer.count, backup.count - place)
        buffer.copyBytes(from: backup[place..<place + count])
        place += count
        return count
      }
      let engine = try LogEngine("/restored", disk: disk, options: settings(node).log)
      verdict.backups += 1
      if engine.tail.nextOffset > committedEnd() {
        commitChangeByOnlyVoter(node, replica, through: replica.engine.tail.commitMark)
      }
      let end = committedEnd()
      guard engine.tail.nextOffset <= end else {
        return oracle.fail(
          "a backup of n\(node + 1) ends at \(engine.tail.nextOffset), committed end is \(end)")
      }
      checkRecords("a backup of n\(node + 1)", engine, end: engine.tail.nextOffset)
      checkKeys(restored: engine, from: node)
      checkKeys(afterRecoveryOf: node)
    } catch CommitLogError.incomplete where !isHealed || mayRot(node) || hasSkipped(node) {
      // The node is catching up.
    } catch {
      if isStoreFailure(error) { return }
      if mayRot(node), let error = error as? CommitLogError, case .corrupt = error {
        return foundDamage(node, error)
      }
      oracle.fail("n\(node + 1) cannot be backed up: \(error)")
    }
  }
}

extension LogTerms {
  /// Whether the log has the entry, or had it in the part that a checkpoint has replaced.
  fileprivate func has(_ entry: (index: UInt64, term: UInt64)) -> Bool {
    entry.index <= before.index || term(at: entry.index) == entry.term
  }
}
