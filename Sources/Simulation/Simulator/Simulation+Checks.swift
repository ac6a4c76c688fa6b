import ClusterProtocol
import LogState
import Raft
import CommitLog
import Replication
import SimulatedDisk

extension Simulation {
  /// Checks a node after every event that it handled.
  mutating func check(_ node: Int) {
    guard let replica = nodes[node].replica else { return }
    // Reads single fields, because copying the core after every event would take most of the run time.
    let term = replica.core.hard.term
    if term < nodes[node].lastTerm { oracle.fail("the term of n\(node + 1) decreased") }
    nodes[node].lastTerm = term
    if replica.core.hard.vote == nil { oracle.noteNoVote(id(node), term: term) }
    let committed = replica.applied.tail.nextIndex - 1
    checkAppliedStart(node, replica)
    checkLevel(node, replica)
    if committed < nodes[node].lastCommit { oracle.fail("n\(node + 1) reverted a commit") }
    if committed > nodes[node].lastCommit {
      nodes[node].lastCommit = committed
    }
    let isLeader = replica.core.role == .leader
    if isLeader, !nodes[node].wasLeader {
      verdict.elections += 1
      mix(term)
      nodes[node].ledTerms.insert(term)
      checkFailover(to: node)
      oracle.noteLeader(
        id(node), term: term, commit: nodes[node].lastCommit,
        firstKept: replica.core.log.firstIndex
      ) {
        replica.core.log.term(at: $0)
      }
    }
    if isLeader, nodes[node].wasLeader { checkCommit(node, replica) }
    nodes[node].commitIndex = replica.core.commit
    nodes[node].wasLeader = isLeader
    if isLeader, nodes[node].hasFailedDisk {
      oracle.fail("n\(node + 1) is the leader although a write to its disk has failed")
    }
    if isLeader { checkVoter(node, replica) }
    checkAnswered(node, replica)
  }

  /// Checks a commit of entries that the leader has not synced: a majority of followers must have them. The leader may answer
  /// only after its own sync, and then acknowledgements would not show a fault.
  private mutating func checkCommit(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    let (before, index) = (nodes[node].commitIndex, replica.core.commit)
    guard index > max(before, replica.core.durable), replica.core.membershipIndex <= before else {
      return
    }
    let (membership, term) = (replica.core.membership, replica.core.hard.term)
    if membership.voters.count(where: { holds(number($0), index, term: term) }) < membership.quorum
    {
      oracle.fail("n\(node + 1) commits entry \(index), which no majority has on disk")
    }
  }

  /// Checks that a leader is a voter in its committed membership or in a later one. A removed node that does not know
  /// that its removal is committed may win one more election, and leads until it learns of that (Raft thesis, 4.2.2).
  private mutating func checkVoter(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    let own = id(node)
    guard !replica.core.membership.isVoter(own), case let index = replica.core.membershipIndex,
      index <= replica.core.commit
    else { return }
    oracle.fail("n\(node + 1) leads, but is not a voter since the committed entry \(index)")
  }

  /// Checks an acknowledgement: a majority of the voters must have the entry on disk.
  mutating func acknowledge(
    _ node: Int, _ offset: UInt64, _ values: [UInt64], isDuplicate: Bool
  ) {
    verdict.acknowledged += 1
    mix(offset)
    for (place, value) in values.enumerated() {
      let at = offset + UInt64(place)
      if let other = workload.knownValue(at: at), other != value {
        oracle.fail("offset \(at) was acknowledged for the values \(other) and \(value)")
      }
      workload.acknowledge(value, at: at)
    }
    let last = offset + UInt64(values.count) - 1
    workload.acknowledgedEnd = max(workload.acknowledgedEnd, last + 1)
    guard oracle.committed(holding: last) != nil else {
      return oracle.fail("n\(node + 1) acknowledges offset \(last), which is not committed")
    }
    // The leader's answers to other nodes are checked when it sends them: the members may have changed since. For the same
    // reason, a duplicate is not checked.
    if !isDuplicate, !isForwardedAnswer { checkHolders(node, last) }
  }

  /// Checks that a majority of the voters has a record on disk that this node acknowledges.
  mutating func checkHolders(_ node: Int, _ offset: UInt64) {
    guard let replica = nodes[node].replica else { return }
    guard let entry = oracle.committed(holding: offset) else {
      return oracle.fail("n\(node + 1) acknowledges offset \(offset), which is not committed")
    }
    nodes[node].lastAnswered = max(nodes[node].lastAnswered, entry.index)
    guard let membership = membership(holding: entry, answeredBy: replica) else {
      return oracle.fail(
        "n\(node + 1) acknowledges offset \(offset), but no majority has entry \(entry.index) on disk"
      )
    }
    checkDisksNowAndThen(entry, membership)
  }

  /// Time in nanoseconds, after the last fault, in which every member must have accepted the leader. A member that does
  /// not know the leader as a member ignores it for ten election timeouts, and then has to catch up.
  var nonMembersTimeout: UInt64 {
    10 * plan.conditions.electionTimeout.upperBound + 2 * Plan.second
  }

  /// Whether a member still ignores the leader, because the leader was added while this member was down.
  var hasMemberIgnoringLeader: Bool {
    guard let leader, let replica = nodes[leader].replica else { return false }
    return nodes.indices.contains { node in
      guard let other = nodes[node].replica else { return false }
      return replica.core.membership.contains(id(node))
        && other.core.isNonMember(id(leader))
    }
  }

  /// By how many entries a member may lag at the end of a run.
  static let maxLag: UInt64 = 200

  /// Checks the whole cluster at the end, after 3.5 s without faults.
  mutating func checkEnd() {
    let leaders = nodes.indices.filter { nodes[$0].replica?.core.role == .leader }
    if leaders.isEmpty, needsAcceptedLoss { return note("only an operator can end the doubt") }
    guard let leader = leaders.first, leaders.count == 1, let replica = nodes[leader].replica else {
      return oracle.fail("there are \(leaders.count) leaders after 3.5 s without faults")
    }
    let end = replica.applied.tail
    repairAll()
    for node in nodes.indices {
      let isMember = replica.core.membership.contains(id(node))
      if nodes[node].isUnrepairable { continue }
      guard let other = nodes[node].replica else {
        oracle.fail("n\(node + 1) is down at the end of the run")
        continue
      }
      if isMember, other.applied.tail.nextIndex + Self.maxLag < end.nextIndex {
        oracle.fail(
          "n\(node + 1) lags at the end of the run: log end \(other.core.log.last), durable \(other.core.durable), "
            + "commit \(other.core.commit), the leader has applied \(end.nextIndex - 1); the leader's progress record: "
            + "\(replica.core.followers.filter { $0.node == id(node) })")
      }
      if isMember, other.core.isInDoubt {
        oracle.fail("n\(node + 1) is still in doubt about its log at the end of the run")
      }
      checkState(node)
      // A node that was removed while it caught up may never become complete. One whose packs were just repaired may not know yet
      // all entries that the other node has judged by.
      let mustBeComplete = isMember && !mayRot(node)
      if isMember, other.engine.packs.contains(where: { !$0.isSound }) {
        oracle.fail("n\(node + 1) lacks packed records at the end of the run")
      }
      if mustBeComplete || (try? other.engine.checkPacksReadable()) != nil {
        checkRecords("n\(node + 1)", other.engine, end: other.committedEnd)
      }
      readLogs(node, mustBeComplete: mustBeComplete)
      if isMember { checkLogStart(node, other) }
    }
    checkAnswers(since: options.duration - Simulation.quietEnd)
    checkTimeLookUps()
    checkAges(leader, replica)
    backUp(leader)
    if workload.acknowledgedEnd > end.nextOffset {
      oracle.fail(
        "the log end \(end.nextOffset) is below the acknowledged end \(workload.acknowledgedEnd)")
    }
    if verdict.proposed > 0, verdict.acknowledged == 0 {
      oracle.fail("no request was acknowledged in the whole run")
    }
  }

  /// Checks that records before the committed log start are removed, unless a retention run is still running.
  private mutating func checkLogStart(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    // Without periodic checks, a full disk may have prevented the only attempt to remove the records.
    guard plan.conditions.looksAfter > 0, !nodes[node].isCheckingRetention
    else { return }
    let (start, expected) = (replica.engine.offsets.lowerBound, replica.applied.start.offset)
    if start < expected || start > max(expected, nodes[node].allowedStart) {
      oracle.fail("the log of n\(node + 1) starts at offset \(start), not at \(expected)")
    }
  }

  /// Reads a whole log and compares each record with the responses that clients got.
  mutating func checkRecords(_ name: String, _ engine: LogEngine<SimulatedDisk>, end: UInt64) {
    let reader = LogReader(engine, reach: .bucket)
    var offset = engine.offsets.lowerBound
    var isSeen = Array(repeating: false, count: workload.isIdempotent.count)
    while offset < end {
      let records: [Record]
      do throws(CommitLogError) {
        records = try reader.read(from: offset, maxRecords: 1_000, maxBytes: 1 << 20)
      } catch {
        if isStoreFailure(error) { return }
        return oracle.fail("\(name) cannot read offset \(offset): \(error)")
      }
      guard !records.isEmpty else {
        return oracle.fail("\(name) ends at offset \(offset), not at \(end)")
      }
      for record in records where offset < end {
        let value = record.value.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
        if record.offset != offset {
          oracle.fail("\(name) returns offset \(record.offset) instead of \(offset)")
        }
        if let known = workload.knownValue(at: offset), known != value {
          oracle.fail("\(name) has value \(value) at offset \(offset), but clients got \(known)")
        }
        guard value > 0, value <= workload.lastValue else {
          return oracle.fail("\(name) has value \(value), which no client wrote")
        }
        if workload.refused.contains(value) {
          oracle.fail(
            "\(name) has value \(value) at offset \(offset), reported to a client as not written")
        }
        // Plain producers never repeat a request.
        if isSeen[Int(value)] { oracle.fail("\(name) has value \(value) twice") }
        isSeen[Int(value)] = true
        offset += 1
      }
    }
  }
}
