package import ClusterProtocol
package import CommitLog
package import Raft

/// What a replica reports to `MaintenanceScheduler`, together with its facts.
package enum MaintenanceEvent {
  /// `MaintenanceScheduler.dueTask` has named this one.
  case due(MaintenanceTask)
  /// A job has returned. The steps change the replica, and so its facts: `ended` must follow with new ones.
  case returned(MaintenanceResult)
  case ended(MaintenanceResult)
  /// The log was opened, or replaced by a snapshot.
  case logOpened
  /// There may be something to pack.
  case packingWanted
  /// The applied state names another manifest.
  case manifestChanged
}

/// The kinds of work that have a timer.
package enum MaintenanceTask {
  case retention, packing, compaction
}

/// What a replica has to do for maintenance, in the order of the steps.
package enum MaintenanceStep {
  case run(MaintenanceJob)
  case report(MaintenanceNotice)
  /// Have the damaged entries repaired.
  case repair(CommitLogError)
  /// Answer a command that has waited for the removal of segments.
  case answer(id: UInt64, failure: CommitLogError?)
  /// Tell Raft that the entries up to this one have left the log.
  case forgetEntries(through: UInt64)
  /// Stop, as after a failed write.
  case fence(CommitLogError)
  /// Append an entry that moves the default log's start.
  case moveStart(LogStart)
  /// Append an entry with the findings of retention.
  case trim([LogChange])
  /// Append an entry with those of compaction.
  case compact([LogChange])
  /// Install the postponed snapshot, if its packs are here.
  case resumeSnapshot
  /// Let a voter lead that lacks no records.
  case handOver
}

/// Work that waits for a disk or a network, and so runs outside the event loop. Each has a `MaintenanceResult`.
package indirect enum MaintenanceJob {
  /// Run `MaintenanceExecutor.applyRetention` in parallel to the disk thread.
  case retention(RetentionRun)
  /// Run `MaintenanceExecutor.pack` on the same thread.
  case packing(PackingRun)
  /// Run `MaintenanceExecutor.compact` on a thread of its own.
  case compaction(CompactionRun)
  /// Run `MaintenanceExecutor.perform(reading:)` on a thread that may wait for the bucket.
  case bucket(BucketJob)
  /// Ask this server for `MaintenanceExecutor.pieces` of these entries.
  case fetch(ClosedRange<UInt64>, from: NodeID)
}

/// The outcome of a `MaintenanceJob`.
package enum MaintenanceResult: Sendable {
  case retention(Result<RetentionResult, CommitLogError>)
  case packing(PackingResult)
  case compaction(CompactionResult)
  case bucket(BucketJobResult)
  /// Nil if the other server has not sent the records.
  case fetch(Pieces?)
  /// The other server has evicted them.
  case referral(Referral)
}

/// What an operator should know of maintenance.
package indirect enum MaintenanceNotice: Sendable {
  /// Retention removed the oldest segment.
  case removed(RetentionStep)
  /// Packs have replaced the oldest segment, which ended with this entry and had this size.
  case packed(through: UInt64, bytes: UInt64)
  /// The pack of these entries is missing or damaged; nil: none is any more.
  case packFaults(ClosedRange<UInt64>?)
  case retentionFailed(CommitLogError)
  case packingFailed(CommitLogError)
  case compactionFailed(log: String, CommitLogError)
  case bucketFailed(CommitLogError)
}
