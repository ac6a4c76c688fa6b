package import Replication

package struct ObjectDamage: Sendable, Equatable {
  package var object: String
  package var error: String
}

/// What the leader knows about the bucket.
package struct UploadStatus: Sendable, Equatable {
  package enum Phase: String, Sendable {
    /// The latest restore point has all changes.
    case current
    case pending
    /// Uploads work, but a restore would lack objects.
    case damaged
    case failing
    case notOwned = "not-owned"
    case waiting
  }

  package static let repairAdvice: String =
    "start all servers: the leader rewrites an object if one has its records. Or put a copy of it back. "
    + "Then run `distlog-client bucket save`. Only if that still fails, give the records up: see \"The bucket is damaged\" in docs/operations.md"
  package static let disputeAdvice: String =
    "a cluster on copies of the same data folders may use the prefix. If there is one, stop the one that is not to go on. "
    + "Then run `distlog-client bucket take-over` on the other"

  package var phase: Phase = .pending
  /// The cause of the last four phases, or why garbage stays.
  package var detail: String = ""
  /// What the operator should do if the phase is `notOwned` or `damaged`, or in a dispute.
  package var advice: String = ""
  package var isDisputed: Bool = false
  package var kept: [KeptPoint] = []
  /// When the objects were last listed, in nanoseconds since 1970; 0 if they have not been.
  package var checkTime: UInt64 = 0
  package var manifest: String = ""
  package var uploadedIndex: UInt64 = 0
  package var commitIndex: UInt64 = 0
  /// Of the manifest; 0 until the leader has read it.
  package var objects: Int = 0
  package var bytes: UInt64 = 0
  /// An estimate, from the sizes of the leader's files.
  package var backlogBytes: UInt64 = 0
  /// The latest restore point's last entry, and its time in nanoseconds since 1970; 0 if there is none.
  package var restoreIndex: UInt64 = 0
  package var restoreTime: UInt64 = 0
  package var restoreName: String = ""
  /// Whether a change has waited three intervals for a restore point, and 30 s unless uploads fail.
  package var isBehind: Bool = false
  /// Whether uploads work, but the last collection of garbage has failed.
  package var keepsGarbage: Bool = false
  /// The first objects that are damaged or lost, and not rewritten yet.
  package var damaged: [ObjectDamage] = []
  package var sweep: BucketSweep = BucketSweep()

  package init() {}
}
