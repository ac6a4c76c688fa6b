package import ClusterProtocol
package import CommitLog
package import Raft
package import Replication

/// What `ErasureCoordinator` is asked to append.
package enum ErasureRequest: Sendable {
  case erase(ErasureStep)
  /// Begin a sweep, if an erasure is due.
  case sweep
  case uploaded(SweepState)
  /// These members, and the bucket, are clean of the sweeps up to this entry.
  case finish(UInt64, members: Set<NodeID>, leavesVersions: Bool)
}

/// As many of an erasure's records as one entry removes.
package struct ErasureStep: Sendable {
  package struct Marks: Sendable {
    package let log: UInt64
    package let records: DeletionVector
    /// The keys that get a tombstone if the log is compacted.
    package var keys: [[UInt8]]
    /// Those of `records`, and perhaps of others of the erasure.
    package var terms: ErasedTerms = ErasedTerms(isKnown: false)
    package var missed: MissedChange?
    /// How many of `records` are tombstones of earlier erasures, and so do not count as erased.
    package var tombstones: UInt64 = 0

    package init(log: UInt64, _ records: DeletionVector, keys: [[UInt8]] = []) {
      (self.log, self.records, self.keys) = (log, records, keys)
    }

    /// About the most that they add to the entries.
    package var bytes: Int { keys.reduce(64 + records.encodedBytes) { $0 + $1.count + 256 } }
  }

  /// 0 for the first step.
  package var id: UInt64 = 0
  /// The name or pattern in the request.
  package let log: String
  package let subject: String
  package let isUrgent: Bool
  package var marks: [Marks] = []
  /// How many jobs the erasure has purged from queues since its last step.
  package var jobs: UInt64 = 0
  package var isIncomplete: Bool = false
  /// By how many bytes this step and the later ones make the deletion vectors grow.
  package var growth: Int = 0

  package init(of log: String, by subject: String, isUrgent: Bool) {
    (self.log, self.subject, self.isUrgent) = (log, subject, isUrgent)
  }
}

/// The answer to `ErasureRequest.erase`.
package enum ErasureOutcome: Equatable, Sendable {
  /// `ends` has the end of each log with marks, before its tombstones.
  case erased(ErasureState, entry: UInt64, ends: [UInt64: UInt64])
  /// The deletion vectors may grow by only `room` bytes.
  case tooLarge(room: Int, limit: Int)
}
