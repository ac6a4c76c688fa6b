import ClusterProtocol
package import CommitLog
import DiskPlanner

/// Work that waits for the bucket, and so needs a thread of its own. It changes nothing in the log: a packing run or an entry does.
package enum BucketJob: Sendable {
  case packs(BucketRun)
  case retention(RetentionRun)

  /// One job of each kind may run at a time. Retention can take minutes, for which the others must not wait.
  package var isRetention: Bool { if case .retention = self { true } else { false } }
}

/// What decides which entries a server reads from the bucket, and from which objects.
package struct BucketRun: Sendable {
  let liveness: Liveness
  /// As of the same entry.
  let state: BucketState
  let checks: EvictionChecks
  let terms: DiskTerms
  /// Nil if this server keeps all records on its disk.
  let localBytes: DiskMark?
  let referral: Referral?
}

/// A server's answer to a request for records that it has evicted.
package struct Referral: Sendable {
  /// Whether following it would evict packs that no other server is known to have evicted.
  var needsOwnership: Bool = false
  /// The first of the requested entries.
  let entry: UInt64
  package let manifest: ObjectName
  /// A committed entry at or after the one that names the manifest.
  package let asOfIndex: UInt64
  /// The last entry for which that server answers so.
  package let lastEvicted: UInt64

  package init?(entry: UInt64, manifest: String, asOfIndex: UInt64, lastEvicted: UInt64 = 0) {
    guard let name = ObjectName(manifest), name.kind == .manifest else { return nil }
    (self.entry, self.manifest, self.asOfIndex) = (entry, name, asOfIndex)
    self.lastEvicted = lastEvicted
  }
}

/// What a job has prepared for the next packing run.
enum BucketChange: Sendable {
  /// With a committed entry at or after the one that names the manifest.
  case adopt(Manifest, by: UInt64)
  case evict(Eviction, by: UInt64)
  /// Records for the replacement of a damaged pack.
  case repair(Pieces)
  /// The pack is in `MaintenanceExecutor.downloaded`.
  case fetchBack
}

package struct BucketJobResult: Sendable {
  let isRetention: Bool
  var change: BucketChange?
  /// Those of the `BucketRun`, as the job has left them.
  var checks: EvictionChecks = .init(bytesPerDay: 0)
  /// The last entry of the next file to evict, if the manifest does not cover it.
  var awaitedIndex: UInt64 = 0
  package internal(set) var retention: RetentionResult = .nothing
  package internal(set) var failure: CommitLogError?
}
