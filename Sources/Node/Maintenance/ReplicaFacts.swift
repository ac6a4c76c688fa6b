import CommitLog
import LogState
import Raft

/// A log without packs may lack live records before its first entry: version 1.0 dropped some on a full disk, and its snapshots
/// pass that on. Once that is certain, these entries become a gap, which is fetched like a missing pack (rule 48).
extension Replica {
  /// Whether the other members can send the live records of removed entries.
  var mayFetch: Bool { applied.featureLevel >= FeatureLevel.packs && latest.members.count > 1 }

  package var livenessIfPacking: Liveness? { mayFetch ? liveness(at: now) : nil }

  /// Updates `packing.mayLackRecords`. It is stored because this may visit all logs.
  func checkMissingRecords() {
    // The disk thread may have replaced the log already.
    guard !core.isInstalling else { return }
    packing.mayLackRecords = mayFetch && disk.missing.lacksRecords(liveness(at: now))
  }

  /// Whether this server has applied all that was committed when it started, or got its last snapshot. Until then, later
  /// entries may delete the records that it lacks.
  var knowsDeletions: Bool {
    ahead.state == nil && applied.position.term == core.hard.term
      && (core.role == .leader || committedIndex >= core.firstLeaderCommit ?? .max)
  }
}
