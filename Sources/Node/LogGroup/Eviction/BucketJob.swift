package import CommitLog

/// Work that waits for the bucket, and so needs a thread of its own. It changes nothing in the log: a packing run or an entry does.
package struct BucketJob: Sendable {
  enum Work: Sendable {
    case packs(BucketRun)
    case retention(RetentionRun)
  }

  let work: Work

  /// One job of each kind may run at a time. Retention can take minutes, for which the others must not wait.
  package var isRetention: Bool { if case .retention = work { true } else { false } }
}

/// What decides which entries a server reads from the bucket, and from which objects.
struct BucketRun: Sendable {
  let liveness: Liveness
  /// The manifest that the state of `liveness` names.
  let manifest: ObjectName?
  /// How much may be fetched back, in bytes.
  var spareBytes: UInt64 = 0
}

/// What a job has prepared for the next packing run.
enum BucketChange: Sendable {
  /// With a committed entry at or after the one that names the manifest.
  case adopt(Manifest, by: UInt64)
  /// The pack is in `ReplicaDisk.downloaded`.
  case fetchBack
}

package struct BucketJobResult: Sendable {
  let isRetention: Bool
  var change: BucketChange?
  var retention: RetentionResult = .nothing
  package internal(set) var failure: CommitLogError?
}
