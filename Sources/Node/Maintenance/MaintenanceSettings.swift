import ClusterProtocol

/// What a server keeps on its disk, and how it frees the rest.
package struct MaintenanceSettings: Sendable {
  /// Interval between retention runs, in nanoseconds. 0: only when the log's start has moved, or on request.
  package var retentionInterval: UInt64 = 1_000_000_000
  /// How long a log without a limit on age keeps the records that a transaction has held back, in nanoseconds.
  package var heldBackGrace: UInt64 = 60_000_000_000
  /// Whether retention keeps records that a cursor has not passed yet, unless the log's own settings say otherwise.
  package var retainsForCursors = false
  /// How much is kept for that reason alone, in bytes.
  package var maxBytesForCursors: UInt64 = RetentionDefaults.standard.maxBytesForCursors
  /// Whether those records stay although the disks fill up.
  package var retainsWhenFull: Bool = false
  package var freeSpace = FreeSpace()
  package var compaction = CompactionSettings()
  /// Whether old segments are packed when most of their records are dead. Only tests and the simulator turn it off.
  package var packs = true
  /// How long after its last write a segment is compressed, in nanoseconds; nil: only to free space.
  package var packAfter: UInt64? = 600_000_000_000
  /// How much history stays on this disk once it is in the bucket; nil: all, and what was evicted is fetched back.
  package var localBytes: DiskMark?
  /// How much of the bucket this server may download, to check objects before it evicts their records.
  package var checkedBytesPerDay: UInt64 = 0

  package init() {}
}
