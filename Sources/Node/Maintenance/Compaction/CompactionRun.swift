import ClusterProtocol
import CommitLog
import LogState
import Raft

/// A server's limits and times for compaction. The leader's apply.
package struct CompactionSettings: Sendable {
  package var keyIndexBytes: Int = 256 << 20
  package var deletionVectorBytes: Int = 32 << 20
  /// How many records one step reads. Its entry rewrites their pages of the vector, on the event loop of each server.
  package var stepRecords: Int = 16_384
  /// The least time without a write after which a log counts as quiet, in nanoseconds. Pauses are multiples of it.
  package var quietTime: UInt64 = 5_000_000_000
  /// After so many nanoseconds, one new record is worth a pass.
  package var interval: UInt64 = 86_400_000_000_000
  /// The secret of `KeyHash`. Servers choose it at random.
  package var hashKey: (UInt64, UInt64) = (0, 0)

  package init() {}

  /// What the vectors may take after a pass. The rest is for a pass that splits runs before it joins others.
  var restingVectorBytes: Int { deletionVectorBytes / 4 * 3 }
}

/// What this server has done and found as a leader.
package struct CompactionStatus: Sendable {
  /// A log that keeps superseded records because they are dead letters, and one of their groups.
  package struct Hold: Sendable {
    package let log: String
    package let group: String
  }

  package internal(set) var passes: UInt64 = 0
  package internal(set) var removedRecords: UInt64 = 0
  package internal(set) var failures: UInt64 = 0
  /// The names of the logs whose pass waits for room in the deletion vectors, sorted.
  package internal(set) var limitedLogs: [String] = []
  /// The lasting ones, sorted by log.
  package internal(set) var holds: [Hold] = []
}

/// The input of one step of compaction.
package struct CompactionRun: Sendable {
  let round: CompactionRound
  /// As of the last applied entry, which includes what earlier steps have found.
  let logs: LogTable
  /// The logs for which the findings of the last step were not appended. Their passes can no longer be complete.
  let rejected: Set<UInt64>
  let maxRecords: Int
  let began: Instant
}

/// What one step has found. It becomes one entry at most.
package struct CompactionResult: Sendable {
  struct Finding: Sendable {
    let log: UInt64
    /// Those with which the pass began.
    let settings: LogSettings
    var removed: DeletionVector = DeletionVector()
    /// The same, one by one.
    var records: [DeletionVector.Run] = []
    /// Set if the pass is complete. It lacks the time and the new tombstones, which count from the entry.
    var state: CompactionState?
    /// The end of a new mark, for new tombstones or expired ones that stay; 0 if none is needed.
    var tombstoneEnd: UInt64 = 0

    var removedEnd: UInt64 { records.last?.offsets.upperBound ?? 0 }

    /// The log's start may have moved meanwhile. A vector can only estimate the bytes of a run that it cuts.
    func removals(from start: UInt64) -> DeletionVector {
      guard removed.overlaps(0..<start) else { return removed }
      return DeletionVector(records.filter { $0.offsets.lowerBound >= start })
    }
  }

  var findings: [Finding] = []
  var failures: [(log: String, error: CommitLogError)] = []
  /// Set by the last step of a round, like the next one.
  var delays: CompactionDelays?
  var holds: [CompactionStatus.Hold] = []
}
