import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import Raft
import Replication
import SimulatedDisk

/// Checks of the replicated state and the log start of a node.
extension Simulation {
  /// Checks a node after a start, a snapshot or the end of the run. Its state must follow from the committed entries,
  /// and its log must start where the committed log start says.
  mutating func checkState(_ node: Int) {
    guard let replica = nodes[node].replica else { return }
    let before = replica.core.log.before
    if !oracle.hasCommitted(before.index, term: before.term) {
      return oracle.fail("the log of n\(node + 1) starts after uncommitted entry \(before)")
    }
    let index = replica.applied.tail.nextIndex - 1
    commitChangeByOnlyVoter(node, replica, through: index)
    guard index <= oracle.lastCommitted else {
      return oracle.fail("n\(node + 1) applied entry \(index), which is not committed")
    }
    if let what = oracle.state(at: index).difference(from: replica.applied, mayStartAt: earlyStart)
    {
      oracle.fail("the state of n\(node + 1) as of entry \(index) is wrong: \(what)")
    }
    if MembersEntry(replica.latest.members).membership != replica.core.membership {
      oracle.fail("n\(node + 1) does not use the latest membership in its log")
    }
    checkStart(node)
  }

  /// A restart applies the entries under the commit mark, and a backup has them. The only voter has marked its change of
  /// members early (rule 31). The oracle takes these entries for committed, so it fails if a later leader lacks one.
  mutating func commitChangeByOnlyVoter(
    _ node: Int, _ replica: Replica<SimulatedDisk>, through index: UInt64
  ) {
    guard index > oracle.lastCommitted, index == replica.core.membershipIndex else { return }
    let own = id(node)
    try? replica.engine.entries(from: oracle.lastCommitted + 1, through: index) { entry in
      guard MembersEntry(oracle.state(at: oracle.lastCommitted).members).membership.voters == [own]
      else { return }
      oracle.noteApplied(node, entry, in: entry.header.term)
    }
  }

  /// A node that has lost its checkpoints computes states from the first entry, and with its log's present start. That
  /// start is committed, but perhaps by a later entry than the state's.
  var earlyStart: UInt64 {
    hasLateSnapshots || nodes.contains(where: \.hasLostCheckpoints) ? oracle.start.offset : 0
  }

  /// Records which offsets the receiver of a snapshot may lack. A sender whose checkpoints are all damaged sends its
  /// earliest remaining state, which may start the receiver's log later than the committed log start.
  mutating func noteSnapshot(_ part: SnapshotChunk, from sender: Int, to node: Int) {
    var start = nodes[sender].allowedStart
    if nodes[sender].hasLostCheckpoints {
      hasLateSnapshots = true
      start = oracle.state(at: min(part.position.index, oracle.lastCommitted)).nextOffset
    }
    nodes[node].allowedStart = max(nodes[node].allowedStart, start)
  }

  /// Extends a run with very small messages by up to 10 s while a follower catches up. It gets a snapshot in many chunks, and
  /// the entries after it one by one. That takes seconds, in which retention may make another snapshot necessary.
  mutating func waitForSlowReplication() {
    guard plan.conditions.appendBytes <= 256 else { return }
    let begun = max(now, options.duration)
    for second: UInt64 in 1...10 {
      let isSending = nodes.compactMap(\.replica).contains { leader in
        leader.core.followers.contains { follower in
          if leader.core.snapshotSession(of: follower.node) != nil { return true }
          guard let other = nodes[number(follower.node)].replica else { return false }
          // Fetched packs can be read only after the entries by which their records were judged.
          return other.applied.tail.nextIndex + Self.maxLag < leader.applied.tail.nextIndex
            || (try? other.engine.checkPacksReadable()) == nil
        }
      }
      guard isSending else { return }
      run(until: begun + second * Plan.second)
    }
  }

  /// Checks that only records before the committed log start are removed, and that reads of them fail as truncated.
  mutating func checkStart(_ node: Int) {
    guard let replica = nodes[node].replica else { return }
    let start = replica.engine.offsets.lowerBound
    if start > max(oracle.start.offset, nodes[node].allowedStart) {
      oracle.fail(
        "the log of n\(node + 1) starts at offset \(start), the committed log start is \(oracle.start.offset)"
      )
    }
    guard start > 0 else { return }
    do throws(CommitLogError) {
      _ = try LogReader(replica.engine, reach: .bucket).read(
        from: start - 1, maxRecords: 1, maxBytes: 1)
      oracle.fail("n\(node + 1) serves offset \(start - 1), which is before its log start")
    } catch {
      guard case .offsetTruncated = error else {
        return oracle.fail("n\(node + 1) returns a wrong error for a removed record: \(error)")
      }
    }
  }

  /// Checks that the log start after the last applied entry is the same on all nodes.
  mutating func checkAppliedStart(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    let start = replica.applied.start
    guard start != nodes[node].start else { return }
    let expected = oracle.start(at: replica.applied.tail.nextIndex - 1)
    if !(expected.offset...max(expected.offset, earlyStart)).contains(start.offset)
      || start.index != expected.index
    {
      oracle.fail(
        "the log start of n\(node + 1) is \(start.offset), not \(expected.offset) as committed")
    }
    nodes[node].start = start
  }
}
