package import CommitLog
import DiskPlanner
import Raft

/// The input of a packing run, which stores what others have sent, and then takes the planner's steps until one changes a file.
package struct PackingRun: Sendable {
  let liveness: Liveness
  let began: Instant
  let terms: DiskTerms
  /// A segment that was last written before this time is compressed, in nanoseconds since 1970.
  let compressBefore: UInt64
  /// As in `ReplicaFacts`; false if no other member can send records.
  let knowsDeletions: Bool
  /// Whether this server is the only member, so that no other has what it lacks.
  let isAlone: Bool
  /// Whether this server has asked all others in vain for what it lacks.
  let isStalled: Bool
  /// What another server has sent since the last run.
  package let fetched: Pieces?
  var change: BucketChange?
  var skip: Skip?
  /// If `liveness` is ahead: what is live for this server's readers. They can use a new pack that lacks none of it.
  var applied: Liveness?
  /// The entries of the open sweeps, and the current history.
  var sweeps: [UInt64] = []
  var history: UInt64 = 0

  /// Whether all members know packs that are whole segments.
  package var mayKeepSegments: Bool { terms.mayLink }
}

package struct PackingResult: Sendable {
  /// The last entry of the segment that was removed, and its size.
  package internal(set) var removed: (through: UInt64, bytes: UInt64)?
  /// Whether another run should follow soon.
  package internal(set) var goesOn = false
  /// The entries whose live records another server has to send next.
  package internal(set) var wanted: ClosedRange<UInt64>?
  /// Whether the run has failed before it had stored what another server had sent.
  var hasDroppedFetched: Bool = false
  /// Set if no server has sent what is missing.
  var gapContent: GapContent?
  /// The planner's last answer, and the applied entry as of which it holds. Nil if it was not asked.
  var planned: (plan: DiskPlan, index: UInt64)?
  /// Whether the run has made its `BucketChange`; nil if it had none.
  var hasMadeChange: Bool?
  package internal(set) var failure: CommitLogError?
  /// How long the run has slept, in nanoseconds.
  package var rested: UInt64 = 0
}

extension CommitLogError {
  /// The failure of a run that has rejected what another server has sent. The next request goes to another one.
  static let invalidPieces = corrupt(
    file: "the response of another server", position: 0, offset: 0,
    what: "its packed records are invalid")
}
