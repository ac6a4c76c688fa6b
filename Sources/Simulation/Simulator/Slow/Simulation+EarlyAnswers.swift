import ClusterProtocol
import CommitLog
import Replication
import LogState
import Raft
import SimulatedDisk

extension Draws {
  var ownWriteGrace: UInt64? {
    has(.earlyAnswers) ? choice("grace for the own write", among: [0, 0, 200_000, 3_000_000]) : nil
  }

  var pacePeriod: UInt64? {
    guard has(.earlyAnswers) else { return nil }
    return profile == .slow || number("pace period", below: 5) != 0 ? Plan.second / 5 : Plan.second
  }
}

/// Checks the answers that a leader gives before its own write (rule 58).
extension Simulation {
  /// What the feature `laggingLeader` adds to a node's next disk work, in nanoseconds.
  mutating func leaderLag(_ node: Int) -> UInt64 {
    guard draws.has(.laggingLeader), !isHealed, isLeader(node) else {
      return 0
    }
    verdict.count("delayed writes of leaders")
    return diskRandom.below(4_000_000 as UInt64)
  }

  /// Precedes an answer, whose entries perhaps no node has applied. They must be on the disks of a majority. The oracle then
  /// takes them for committed, so it fails if a later leader lacks one.
  mutating func commitAnswered(_ node: Int) {
    guard draws.has(.earlyAnswers), let replica = nodes[node].replica,
      replica.core.commit > oracle.lastCommitted
    else { return }
    let indexes: ClosedRange<UInt64> = oracle.lastCommitted + 1...replica.core.commit
    let entries: [PendingEntry] = replica.states.pending.filter {
      indexes.contains($0.header.index)
    }
    for entry in entries { oracle.noteApplied(node, entry, in: replica.core.hard.term) }
    guard let last = entries.last?.header else { return }
    if membership(holding: (last.index, last.term), answeredBy: replica) == nil {
      oracle.fail(
        "n\(node + 1) answers ahead of its disk, but no majority has entry \(last.index) on disk")
    }
  }

  /// The members of which a majority has the entry on disk; nil if there is no such majority. A change of members may be
  /// proposed between a commit and its early answer. Until that change is committed, the members before it count, too.
  func membership(
    holding entry: (index: UInt64, term: UInt64), answeredBy replica: Replica<SimulatedDisk>
  ) -> Membership? {
    func hasMajority(_ membership: Membership) -> Bool {
      membership.voters.count { holds(number($0), entry.index, term: entry.term) }
        >= membership.quorum
    }
    if hasMajority(replica.core.membership) { return replica.core.membership }
    guard draws.has(.earlyAnswers), entry.index > replica.core.durable,
      replica.core.membershipIndex > replica.core.commit
    else { return nil }
    let index: UInt64 = min(replica.core.commit, oracle.lastCommitted)
    let committed: Membership = MembersEntry(oracle.state(at: index).members).membership
    return hasMajority(committed) ? committed : nil
  }

  mutating func hasAnswered(_ node: Int) {
    guard nodes[node].replica?.answeredAhead != nil else { return }
    verdict.earlyAnswers += 1
    ambush(.answeredAhead, node)
  }

  /// Checks that a read which began now would wait for all that this process has acknowledged, and not for a full disk.
  mutating func checkAnswered(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    let index: UInt64 = nodes[node].lastAnswered
    guard draws.has(.earlyAnswers), index > nodes[node].lastCommit else { return }
    let isFull: Bool = replica.diskFullError != nil
    if isFull, replica.core.canPropose {
      oracle.fail(
        "n\(node + 1) still leads, but has no room for entry \(index), which it has answered")
    }
    // Its own word is not enough: the simulator must have caused the fault.
    let hasFault: Bool =
      nodes[node].hasFailedDisk || (isFull || replica.isDiskStalled) && hasHadDiskFault(node)
    let hasGivenUp: Bool = !isLeader(node) && hasFault
    if !hasGivenUp, replica.answeredAhead ?? 0 < index {
      oracle.fail("a read from n\(node + 1) would miss entry \(index), which it has answered")
    }
  }

  /// Checks a leader that has appended entries after `index`. Only a single write may be larger than the window.
  mutating func checkWindow(_ node: Int, _ replica: Replica<SimulatedDisk>, after index: UInt64) {
    guard draws.has(.earlyAnswers), hasFiniteDisks, replica.core.log.lastIndex > index else {
      return
    }
    let unstored: [FrameHeader] = replica.states.pending.filter {
      $0.header.kind.hasRecords && $0.body.isEmpty && $0.header.term == replica.core.hard.term
    }.map(\.header)
    guard let first = unstored.first, let last = unstored.last, first.index <= index,
      last.index > index
    else { return }
    let bytes: Int = unstored.reduce(0) { $0 + $1.frameBytes }
    // The reserve for entries is at most a quarter of `storage.full`, and the window half of that.
    let window = Int(min(replica.window, UInt64(Self.fullBytes / 8)))
    if bytes > window {
      oracle.fail(
        "n\(node + 1) has \(bytes) uncommitted or unwritten bytes, with a window of \(window)")
    }
  }

  /// Extends a run until the leader has applied what it has answered: the final checks read from it.
  mutating func waitForOwnWrite() {
    let end: UInt64 = now + Plan.second
    while oracle.breach == nil, let leader, nodes[leader].replica?.answeredAhead != nil,
      let next = queue.nextTime, next < end
    {
      run(until: next)
    }
  }
}
