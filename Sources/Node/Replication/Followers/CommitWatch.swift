import Raft

/// Measures how long a leader's commit index has stood still although entries wait for a majority.
struct CommitWatch {
  /// How long entries may wait for a majority before the leader reports that writes have stopped, in nanoseconds.
  private static let timeout: UInt64 = 5_000_000_000

  /// The commit index, and since when a later entry has been waiting; nil: no entry is waiting.
  private var wait: (index: UInt64, since: Instant)?

  mutating func note(commit: UInt64, lastIndex: UInt64, isLeader: Bool, at now: Instant) {
    guard isLeader, commit < lastIndex else { return wait = nil }
    if wait?.index != commit { wait = (commit, now) }
  }

  /// In nanoseconds.
  func waited(at now: Instant) -> UInt64 { wait.map { now.since($0.since) } ?? 0 }

  /// Whether writes have stopped. Voters with full disks, for example, still reply to the leader but store nothing.
  func isStalled(at now: Instant) -> Bool { waited(at: now) >= Self.timeout }
}
