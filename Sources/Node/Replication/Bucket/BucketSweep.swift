package import ClusterProtocol
package import CommitLog

/// What the leader knows about dead records in the bucket.
package struct BucketSweep: Sendable, Equatable {
  /// A restore point of this leader, and the entry as of which it has no dead record.
  package var clean: SweepState?
  /// Which objects keep the next restore point from being clean.
  package var unswept: String = ""
  /// The first manifest that the last complete collection of garbage has left.
  package var oldestManifest: ObjectName?
  package var kept: [KeptPoint] = []
  /// Why uploads or deletions fail; empty if they work.
  package var failure: String = ""
  /// As in `ObjectStore`.
  package var keepsVersions: Bool = false

  package init() {}
}
