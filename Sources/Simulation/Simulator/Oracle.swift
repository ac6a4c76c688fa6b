import ClusterProtocol
import LogState
import Raft
import CommitLog
import Protobuf
import Replication

/// Checks the safety properties of Raft and of the log after every event, with knowledge of all nodes.
struct Oracle {
  /// Identifies the content of an entry, on whichever node it is.
  struct Fingerprint: Equatable {
    var term: UInt64
    var kind: UInt8
    var count: UInt32
    var baseOffset: UInt64
    var checksum: UInt32
    var producer: UInt64
    var epoch: UInt32
    var sequence: UInt64

    init(_ header: FrameHeader) {
      term = header.term
      kind = header.kind.rawValue
      count = header.recordCount
      baseOffset = header.baseOffset
      checksum = header.bodyChecksum
      producer = header.producerID
      epoch = header.producerEpoch
      sequence = header.baseSequence
    }
  }

  /// The first violated property; nil if there is none.
  private(set) var breach: String?
  /// All entries that any node has applied or answered; the first has index 1.
  private(set) var committed: [Fingerprint] = []
  /// Bodies of the committed entries without records, by index.
  private(set) var bodies: [UInt64: [UInt8]] = [:]
  /// The replicated state after every 256th committed entry, for faster lookups.
  var states: [Replay] = []
  /// Each committed log start and the index of its entry, ascending.
  var starts: [(index: UInt64, start: LogStart)] = []
  var requestedStarts: [LogStart] = []
  /// The parts of the committed entries, by index and by log.
  var parts: [UInt64: [PartHeader]] = [:]
  var partsOfLog: [UInt64: [(index: UInt64, part: PartHeader)]] = [:]
  /// The named logs after the last committed entry.
  var newest = ReplayedLogs()
  /// All named logs that were ever created, and when each was deleted.
  var created: [(id: UInt64, name: String)] = []
  var deleted: [UInt64: UInt64] = [:]
  /// What clients have asked to remove from named logs.
  var truncations: [(name: String, offset: UInt64)] = []
  /// The named logs are known to need no entry up to this one.
  var unneeded: UInt64 = 0
  /// For each committed entry, the highest record timestamp up to that entry.
  private var timestamps: [UInt64] = []
  /// All memberships that were ever in the log of any node.
  private var memberships: [SeenMembership] = []
  /// For each committed entry, the term in which it was first applied on any node; ascending.
  private var committedIn: [UInt64] = []
  /// For each index, all entries that were ever in the log of any node.
  private var seen: [[SeenEntry]] = []
  private var leaders: [UInt64: NodeID] = [:]
  private var votes: [VoteKey: NodeID] = [:]

  /// Simulated time in nanoseconds.
  var now: UInt64 = 0

  private struct SeenEntry {
    var entry: Fingerprint
    /// Time at which any node first had the entry, in nanoseconds.
    var since: UInt64
    /// Term of the previous entry in the log; nil if not known.
    var termBefore: UInt64?
  }

  private struct SeenMembership: Equatable {
    var index: UInt64
    var term: UInt64
    var membership: Membership
  }

  private struct VoteKey: Hashable {
    var node: NodeID
    var term: UInt64
  }

  init(initialMembers: [Member]) { states.append(Replay(initialMembers: initialMembers)) }

  var lastCommitted: UInt64 { UInt64(committed.count) }

  /// Whether the entry with this index and term is committed.
  func hasCommitted(_ index: UInt64, term: UInt64) -> Bool {
    index == 0 || index <= lastCommitted && committed[Int(index - 1)].term == term
  }

  /// The committed entry with the record at `offset`; nil if there is none.
  func committed(holding offset: UInt64) -> (index: UInt64, term: UInt64)? {
    var low = 0
    var high = committed.count
    // Finds the last entry whose base offset is not above `offset`, then skips entries without records before it.
    while low < high {
      let middle = (low + high) / 2
      if committed[middle].baseOffset <= offset { low = middle + 1 } else { high = middle }
    }
    while low > 0 {
      let entry = committed[low - 1]
      if entry.count > 0 {
        guard offset < entry.baseOffset + UInt64(entry.count) else { return nil }
        return (UInt64(low), entry.term)
      }
      low -= 1
    }
    return nil
  }

  /// The offset from which a consumer must read to get all records of `time` or later; nil if there are none.
  func firstOffset(at time: UInt64) -> UInt64? {
    var low = 0
    var high = timestamps.count
    while low < high {
      let middle = (low + high) / 2
      if timestamps[middle] < time { low = middle + 1 } else { high = middle }
    }
    return low < committed.count ? committed[low].baseOffset : nil
  }

  /// Nanoseconds since any node first had the committed entry; nil if not known.
  func age(of index: UInt64) -> UInt64? {
    guard index > 0, index <= lastCommitted else { return nil }
    let entry = committed[Int(index - 1)]
    return seen[Int(index - 1)].first { $0.entry == entry }.map { now - $0.since }
  }

  mutating func fail(_ what: String) {
    if breach == nil { breach = what }
  }

  /// Checks election safety and leader completeness: one leader per term, with all entries committed in earlier terms
  /// (Raft paper, 5.2 and 5.4). A node may learn late that it was elected, and then lack entries that were
  /// committed in later terms.
  mutating func noteLeader(
    _ node: NodeID, term: UInt64, commit: UInt64, firstKept: UInt64, termAt: (UInt64) -> UInt64?
  ) {
    if let other = leaders[term], other != node {
      fail("two leaders in term \(term): \(other) and \(node)")
    }
    leaders[term] = node
    checkVoter(node, term: term, since: commit)
    guard let place = committedIn.lastIndex(where: { $0 < term }) else { return }
    let last = UInt64(place + 1)
    guard last >= firstKept else { return }
    if let found = termAt(last), found != committed[place].term {
      fail("\(node) leads term \(term), but its entry \(last) differs from the committed one")
    } else if termAt(last) == nil {
      fail("\(node) leads term \(term) and lacks the committed entry \(last)")
    }
  }

  /// Checks that a new leader is a voter: in its committed membership, or in a later one in the log of any node.
  private mutating func checkVoter(_ node: NodeID, term: UInt64, since commit: UInt64) {
    let isVoter = state(at: min(commit, lastCommitted)).members.contains {
      $0.id == node && !$0.isLearner
    }
    guard !isVoter,
      !memberships.contains(where: { $0.index > commit && $0.membership.isVoter(node) })
    else { return }
    fail("\(node) leads term \(term), but is not a voter as of entry \(commit) or later")
  }

  private mutating func noteMembership(_ entry: PendingEntry) {
    guard let body = try? MembersEntry(serialized: entry.body) else { return }
    let new = SeenMembership(
      index: entry.header.index, term: entry.header.term, membership: body.membership)
    if !memberships.contains(new) { memberships.append(new) }
  }

  /// Checks log matching: entries with the same index and term are equal, and so are all entries before them. By
  /// induction it is enough to compare the entry and the term of the one before it.
  mutating func noteAppended(_ node: Int, _ pending: PendingEntry, behind termBefore: UInt64?) {
    let header = pending.header
    let place = Int(header.index - 1)
    if header.kind == .configuration { noteMembership(pending) }
    while seen.count <= place { seen.append([]) }
    let entry = Fingerprint(header)
    for (number, other) in seen[place].enumerated() where other.entry.term == entry.term {
      if other.entry != entry {
        fail("entry \(header.index) of term \(header.term) differs between n\(node + 1) and others")
      }
      guard let termBefore else { return }
      if let known = other.termBefore, known != termBefore {
        fail(
          "entry \(header.index) of term \(header.term) follows one of term \(known), and on n\(node + 1) "
            + "one of term \(termBefore)")
      }
      seen[place][number].termBefore = termBefore
      return
    }
    seen[place].append(SeenEntry(entry: entry, since: now, termBefore: termBefore))
  }

  /// Forgets entries that a single-node cluster withdrew because its disk was full. No other node has them.
  mutating func noteWithdrawn(from index: UInt64) {
    for place in Int(index - 1)..<max(Int(index - 1), seen.count) {
      guard let last = seen[place].map(\.entry.term).max() else { continue }
      seen[place].removeAll { $0.entry.term == last }
    }
  }

  /// Checks that all nodes apply the same entries in order.
  mutating func noteApplied(_ node: Int, _ applied: PendingEntry, in term: UInt64) {
    let header = applied.header
    let place = Int(header.index - 1)
    let entry = Fingerprint(header)
    if place < committed.count {
      if committed[place] != entry {
        fail(
          "n\(node + 1) applies entry \(header.index) of term \(header.term), "
            + "the committed one has term \(committed[place].term)")
      }
    } else if place == committed.count {
      committed.append(entry)
      timestamps.append(header.maxTimestamp)
      committedIn.append(max(term, committedIn.last ?? 0))
      if header.kind != .data { bodies[header.index] = applied.body }
      noteLogs(applied)
      if header.kind == .logStart, let start = try? LogStart(serialized: applied.body) {
        noteLogStart(start, by: header.index)
      }
    } else {
      fail("n\(node + 1) applies entry \(header.index) before entry \(committed.count + 1)")
    }
  }

  /// Checks that a node gives one vote per term, across restarts.
  mutating func noteVote(_ node: NodeID, term: UInt64, for candidate: NodeID) {
    let key = VoteKey(node: node, term: term)
    if let other = votes[key], other != candidate {
      fail("\(node) votes for \(other) and \(candidate) in term \(term)")
    }
    votes[key] = candidate
  }

  /// Checks that a node without a vote has not sent one. A second vote would show that, too, but needs a second candidate.
  mutating func noteNoVote(_ node: NodeID, term: UInt64) {
    guard let candidate = votes[VoteKey(node: node, term: term)] else { return }
    fail("\(node) has forgotten its vote for \(candidate) in term \(term)")
  }
}

/// A shared reference to the oracle, for the callbacks of the replicas.
final class OracleRef {
  var oracle: Oracle

  init(_ oracle: Oracle) { self.oracle = oracle }
}
