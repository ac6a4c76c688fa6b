import Raft

/// The timed faults and the conditions of a run. Stored as JSON, so that a failing run can be shrunk and repeated.
package struct Plan: Codable, Equatable, Sendable {
  package struct Step: Codable, Equatable, Sendable, CustomStringConvertible {
    package var time: UInt64
    package var fault: Fault

    package var description: String {
      let words = String(describing: fault).split(
        separator: "Simulator.", omittingEmptySubsequences: false)
      return "\(Double(time / 1_000_000) / 1_000) s: \(words.joined())"
    }
  }

  /// Settings that stay the same throughout a run.
  package struct Conditions: Codable, Equatable, Sendable {
    /// Nodes that run from the start but are not members until a change adds them.
    package var spares = 0
    /// Maximum bytes of one AppendEntries message. A small limit makes a lagging follower need many messages.
    package var appendBytes = 8 << 10
    /// Election timeouts in nanoseconds. A narrow range makes followers campaign at the same time.
    package var electionTimeout: ClosedRange<UInt64> = 300_000_000...600_000_000
    /// Number of clients that send linearizable reads.
    package var readers = 2
    /// Number of initial voters of a cluster that grows later; 0 = all nodes.
    package var initialMembers = 0
    /// Maximum size in bytes of the few large records; 0 = no large records.
    package var largestRecord = 0
    package var segmentBytes = 64 << 10
    /// Interval of retention runs in nanoseconds; 0 = check only after the log start has moved.
    package var looksAfter: UInt64 = 0
    /// Retention by size: the oldest segment may be removed if the newer ones hold this many bytes; 0 = no limit.
    package var retentionBytes: UInt64 = 0
    /// Retention by age: a segment may be removed when its newest entry is this old, in nanoseconds; 0 = no limit.
    package var retentionAge: UInt64 = 0
    /// Number of entries that a leader resends when it restarts replication; 0 = only those that the follower lacks.
    package var repeatedEntries: UInt64 = 0
    /// The size of each disk in bytes; nil: they are unlimited.
    package var diskBytes: [Int]?
  }

  package var conditions = Conditions()
  package var steps: [Step]
}

/// The node that a fault hits: a certain node, or the one that has a certain role at that time.
package enum Target: Codable, Equatable, Sendable, CustomStringConvertible {
  case node(Int)
  case leader
  /// One of the members except the leader, counted from 0.
  case follower(Int)
  /// One of the nodes that are not members, counted from 0.
  case outsider(Int)

  package var description: String {
    switch self {
    case .node(let node): "n\(node + 1)"
    case .leader: "leader"
    case .follower(let place): "follower \(place + 1)"
    case .outsider(let place): "outsider \(place + 1)"
    }
  }
}

/// The event that an ambush (a fault without a fixed time) waits for. The first node on which it happens is hit.
package enum Trigger: String, Codable, Sendable {
  /// A node won an election and has not sent any message as leader.
  case won
  /// A leader committed an entry and has not sent the new commit index.
  case committed
  /// A leader acknowledged a request to a client. It may have sent the new commit index to its followers before.
  case acknowledged
  /// A leader answered a request that its own disk does not have yet.
  case answeredAhead
  /// A node became a pre-candidate and has not sent its pre-vote requests.
  case asked
  /// A node granted its vote to another node.
  case voted
  /// A leader received an AppendEntries response with a match index below its commit index, and has not handled it.
  case heardOfLoss
  /// A leader handed a write to its disk, and the write has not finished.
  case wrote
  /// A leader sent a snapshot chunk.
  case sentSnapshot
  /// A follower answered a snapshot chunk.
  case tookPart
  /// A node handed a received snapshot to its disk. The old log is still in place.
  case installing
  /// A snapshot replaced the log of a node.
  case installed
  /// A node removed the oldest segment of its log.
  case removed
}

/// The fault that an ambush injects into the node on which its trigger occurs. Times are in nanoseconds.
package enum AmbushFault: Codable, Equatable, Sendable {
  case crash(power: Bool, downFor: UInt64)
  /// Kills the process, which restarts at once. After a delay the machine loses power, and may lose the unsynced writes
  /// of both processes.
  case killThenCutPower(after: UInt64, downFor: UInt64)
  /// Cuts all links of the node, in both directions.
  case isolate
  /// Restores all links of the node for a while, then cuts them.
  case reachThenIsolate(for: UInt64)
  /// Cuts all links of the node, and kills its process after a delay in which the disk can finish pending writes.
  case isolateThenCrash(after: UInt64, downFor: UInt64)
  /// Cuts all links of the node but one, and asks the node for a membership change at once.
  case change(Change)
}

/// A membership change that an operator requests from the current leader.
package enum Change: Codable, Equatable, Sendable {
  case addLearner(Target)
  case addVoter(Target)
  case promote(Target)
  case remove(Target)
  /// The node joins by itself: it becomes a learner, and a voter if that makes the number of voters odd.
  case join(Target)
  /// Two changes in one request, which the leader must refuse (rule 19).
  case addTwoVoters(Target, Target)
  /// Adds or removes one voter, if the number of voters is not yet the given one.
  case toward(voters: Int)
}

/// A fault that a plan injects. Times are in nanoseconds; `oneIn: 20` affects one message in 20, and 0 none.
package enum Fault: Codable, Equatable, Sendable {
  /// Kills the process and restarts it after `downFor`. With `power` the machine loses power: unsynced writes may be
  /// lost, even if no process was running.
  case crash(Target, power: Bool, downFor: UInt64)
  case crashAll(power: Bool, downFor: UInt64)
  /// Begins a clean stop. The process ends when that has taken its time, and restarts after `downFor`.
  case stop(Target, takes: UInt64, downFor: UInt64)
  case pause(Target, for: UInt64)
  /// Drops messages from one group of nodes to another, or in both directions.
  case cut(from: [Target], to: [Target], bothWays: Bool)
  case isolate(Target)
  /// Splits the cluster into two groups: the leader with the nodes it reaches, and all others.
  case regroup
  /// Restores all links and ends the loss, duplication and delay of messages. Nodes whose link was cut reconnect.
  case heal
  /// Breaks the connection between two nodes, which then reconnect.
  case disconnect(Target, Target)
  case loss(oneIn: Int)
  case doubling(oneIn: Int)
  case lateness(oneIn: Int)
  /// Delays responses only, so that requests of later terms overtake them.
  case lateAnswers(oneIn: Int)
  /// Delays RequestVote responses only, so that a candidate gets votes after it has started its next election.
  case lateVotes(oneIn: Int)
  case slowDisk(Target, by: UInt64)
  case slowDisks(by: UInt64)
  case stallDisk(Target, for: UInt64)
  /// Delays all messages from and to a node, until `heal`.
  case slowLink(Target, by: UInt64)
  /// Begins at the next progress check. Any other fault but a backup ends it without a result.
  case trial(Trial, delay: UInt64)
  /// Makes one disk call fail: the call number `after`, counted from now.
  case diskError(Target, after: Int)
  case fullDisk(Target, for: UInt64)
  /// Another program takes the free space of a finite disk, and keeps it. It also takes the next `more` bytes that become free.
  case takeSpace(Target, more: Int)
  /// An operator deletes all named logs but the one that is kept long, and this percentage of the default log.
  case makeSpace(percent: Int)
  /// Clients add to one table of the replicated state.
  case growState(StateKind)
  /// Makes a node's wall clock differ from the true time by `by` nanoseconds.
  case clock(Target, by: Int64)
  /// Makes a node's wall clock gain this many nanoseconds per millisecond.
  case drift(Target, Int64)
  /// Stops all new writes of clients for a while.
  case idle(for: UInt64)
  /// The same, also for the commits of the cursor.
  case silence(for: UInt64)
  case transfer(to: Target)
  /// Cuts the power of all nodes, which leaves writes in progress incomplete.
  case tearAll(downFor: UInt64)
  /// Cuts the power of a node and damages the end of its log, although it was durable. Skipped if no other node has all
  /// these entries, or if any node may already have lost the end of its log.
  case damageTail(Target, downFor: UInt64)
  /// Injects a fault into the first node on which the event `at` happens from now on.
  case ambush(at: Trigger, AmbushFault)
  case change(Change)
  /// An operator removes a member without `--force`.
  case remove(Target)
  /// Removes this percentage of the committed records, the oldest ones, by moving the log start.
  case trim(percent: Int)
  /// Damages bytes in a file of a running node.
  case rot(Target)
  /// Backs up the log of a node, restores the backup and checks its records.
  case backUp(Target)
  /// Replaces the disk of a non-member by an empty one. The node gets a new id (rule 20).
  case wipe(Target, downFor: UInt64)
  case bucket(BucketFault)
}
