/// A problem that a server reports to its operator. Messages carry the kind as text, because a newer server may have more.
package enum AlarmKind: CaseIterable, Sendable {
  case diskLow, diskFull, compactionLimited, deletionVectorsLarge, deletionVectorsFull
  case slowServer, slowDisk, storageFailed, commitStalled, corruption, incomplete, lossInDoubt
  case stopHeld, newDataFolder, otherCluster, clusterSplit, oldVersion, clock
  case bucketBehind, bucketNotOwned, bucketDamaged, groupBlocked, groupFailing
  case queueFull, queueUnreadable, idWindowShrunk, zoneMissing
  case certificateExpires, crlExpires, crlOutdated, rulesDiffer
  case retentionDiffers, reloadFailed, erasureOverdue, indexBehind

  /// How `cluster health` counts an alarm.
  package enum Severity: Sendable {
    /// Writes go on, and the cluster is healthy.
    case warning
    /// An application causes it, so it does not make a server's restart unsafe.
    case application
    /// The records lack a backup. That makes no restart unsafe, and no script that waits for the servers should wait for it.
    case backup
    case problem
  }

  /// What is declared about a kind.
  package struct Row: Sendable {
    package let name: String
    package let severity: Severity
    package let explanation: String
    package let advice: String

    init(_ name: String, _ severity: Severity, _ explanation: String, _ advice: String) {
      (self.name, self.severity) = (name, severity)
      (self.explanation, self.advice) = (explanation, advice)
    }
  }

  package var name: String { row.name }

  /// A kind that only a newer server knows is a problem.
  package static func severity(of name: String) -> Severity {
    allCases.first { $0.name == name }?.row.severity ?? .problem
  }

  package static func == (name: String, kind: AlarmKind) -> Bool { name == kind.name }

  // scripts/build/reference/alarms.py reads this table as text. Links are relative to docs/.
  // swift-format-ignore
  package var row: Row {
    switch self {
    // MARK: Disk space
    case .diskLow: Row("DISK_LOW", .warning, "Less than `storage.low` is free.", "[Free space](disk-space.md), or keep less.")
    case .diskFull: Row("DISK_FULL", .problem,
      "The server refuses records.", "[Free space](disk-space.md). Never delete files in the data folder.")
    case .compactionLimited: Row("COMPACTION_LIMITED", .warning,
      "The cluster has too many keys, so the named log keeps all records. Or dead letters of the named group hold compaction back.",
      "Raise `limits.deletionVectorBytes` on all servers, and restart them one by one. Delete abandoned cursors and groups, which keep tombstones. Redrive or discard the letters.")
    case .deletionVectorsLarge: Row("DELETION_VECTORS_LARGE", .warning,
      "Aborts, erasures and compaction have used over half of `limits.deletionVectorBytes`.",
      "Raise it on all servers, and restart them one by one. Or give logs with many removed records a retention; `log show` counts those.")
    case .deletionVectorsFull: Row("DELETION_VECTORS_FULL", .application,
      "`limits.deletionVectorBytes` is nearly used up. At 7/8, transactional records are refused, and at the limit erasures. Other writes go on.",
      "Do as for `DELETION_VECTORS_LARGE`. Look for a producer that aborts again and again.")
    case .indexBehind: Row("INDEX_BEHIND", .warning,
      "The index of the named log lacks disk space, has failed, or is far behind. Histories are slow, and guarded writes can time out.",
      "Do what the alarm says. An index that is being built catches up by itself.")

    // MARK: Disks and damage
    case .slowServer: Row("SLOW_SERVER", .warning,
      "The disk or link of the named server is much slower than a majority. Writes wait for it if another server fails.",
      "[Check its disk](operations.md#a-disk-is-slow-or-broken) and its link.")
    case .slowDisk: Row("SLOW_DISK", .problem,
      "The disk hangs. The server counts as down.", "[Check the disk](operations.md#a-disk-is-slow-or-broken).")
    case .storageFailed: Row("STORAGE_FAILED", .problem,
      "A write has failed. The server counts as down.", "[Check the disk](operations.md#a-disk-is-slow-or-broken).")
    case .commitStalled: Row("COMMIT_STALLED", .problem,
      "Too few servers store the leader's entries: for 5 s, or for lack of disk space.", "Check the other servers' disks.")
    case .corruption: Row("CORRUPTION", .problem,
      "The server has damage that no other server can repair.", "[Repair the log](operations.md#a-servers-log-is-damaged).")
    case .incomplete: Row("INCOMPLETE", .problem,
      "The server lacks old records, because it was away or they are damaged. It fetches them from the others.",
      "Wait, and remove no server meanwhile. If no server has them, restore a [backup](backup.md), or truncate or delete the logs that the alarm names. Delete nothing while it searches the bucket.")
    case .lossInDoubt: Row("LOSS_IN_DOUBT", .problem, "Acknowledged records may be missing, and there is no leader.",
      "[Start the servers that the alarm names](operations.md#acknowledged-records-may-be-missing).")

    // MARK: Servers
    case .stopHeld: Row("STOP_HELD", .problem,
      "The server waits to stop, because the others would have no majority (`shutdown.hold`).", "Bring back the named server.")
    case .newDataFolder: Row("NEW_DATA_FOLDER", .problem, "An empty server runs in a member's place.",
      "[Replace the member](cluster.md#replace-a-server-that-lost-its-disk).")
    case .otherCluster: Row("OTHER_CLUSTER", .problem,
      "The server at a member's address belongs to another cluster. It has started alone with an empty disk, or was restored.",
      "[Merge the clusters](operations.md#the-cluster-is-split). The alarm says which one to keep.")
    case .clusterSplit: Row("CLUSTER_SPLIT", .problem,
      "A server in `join.seeds` runs another cluster. Or this server is alone, and a seed refuses it or another cluster calls it.",
      "Correct `join.seeds` or `tls.peerNames`, or [merge the clusters](operations.md#the-cluster-is-split).")
    case .oldVersion: Row("OLD_VERSION", .problem,
      "The server cannot read the entries of the leader's newer version.", "[Upgrade](upgrade.md) it.")
    case .clock: Row("CLOCK", .problem,
      "The clock is more than 10 s off. A cluster uses the time that a majority of its clocks has reached.",
      "Correct it with NTP. Then restart a single server.")

    // MARK: The bucket
    case .bucketBehind: Row("BUCKET_BEHIND", .backup,
      "For three `bucket.interval`s, uploads, deletions or reads have failed or lagged. New records may have no backup.",
      "[Find the cause](operations.md#the-bucket-is-behind).")
    case .bucketNotOwned: Row("BUCKET_NOT_OWNED", .backup,
      "The cluster only reads its bucket.", "[Find the cause](operations.md#the-bucket-is-not-owned) before you take it over.")
    case .bucketDamaged: Row("BUCKET_DAMAGED", .problem,
      "The named object is damaged, missing, archived or forbidden.", "[Repair the bucket](operations.md#the-bucket-is-damaged).")

    // MARK: Consumer groups
    case .groupBlocked: Row("GROUP_BLOCKED", .application,
      "The named record has used its attempts and cannot become a dead letter. Or all workers have died or hang.",
      "[Unblock the group](operations.md#a-group-is-blocked).")
    case .groupFailing: Row("GROUP_FAILING", .application,
      "The named record keeps failing, or many fail and none succeeds. After ten minutes they are given up.",
      "[Repair the worker](operations.md#a-group-is-blocked). `group pause` stops that clock.")
    case .queueFull: Row("QUEUE_FULL", .application,
      "A queue, or all together, have nine tenths of their limit of unfinished jobs. At the limit, producers are refused.",
      "[Add workers, or raise the limit](operations.md#a-queue-is-full).")
    case .queueUnreadable: Row("QUEUE_UNREADABLE", .problem,
      "The leader cannot read some of the named queue's jobs, as when they are evicted and the bucket is down. Those jobs wait, and so do new ones with an id.",
      "Remove the cause that the alarm names. For a bucket, see `bucket status`.")
    case .idWindowShrunk: Row("ID_WINDOW_SHRUNK", .warning,
      "A queue has too many ids, and forgets them before their window ends. A late repeat of a job can run again.",
      "Shorten the id window with `queue set`, or give ids only to jobs that need one.")
    case .erasureOverdue: Row("ERASURE_OVERDUE", .application,
      "Erased bytes are still on a server or in the bucket after their deadline.",
      "`distlog-client erasure list` shows where, and what to do.")
    case .zoneMissing: Row("ZONE_MISSING", .problem,
      "The leader lacks the named time zone, so the schedules in that zone add no jobs.",
      "Install or update the package tzdata on all servers. It needs no restart.")

    // MARK: Certificates, rules and settings
    case .certificateExpires: Row("CERTIFICATE_EXPIRES", .problem,
      "The server's certificate, its CA or its `external.cert` expires soon.", "[Renew it](operations.md#certificates).")
    case .crlExpires: Row("CRL_EXPIRES", .problem, "A revocation list expires soon.", "Put a new one into `tls.crl`.")
    case .crlOutdated: Row("CRL_OUTDATED", .problem,
      "`tls.crl` is older than a list that a server has had, and both apply. Or only other servers have `tls.crl`.",
      "Put the CA's newest list there. Servers keep a revocation, so give a client that was revoked by mistake a new certificate.")
    case .rulesDiffer: Row("RULES_DIFFER", .problem,
      "The file `acl.policy` has differed between servers for two minutes.", "Copy the right one to all servers.")
    case .retentionDiffers: Row("RETENTION_DIFFERS", .warning,
      "The servers' retention settings differ. The longest apply, also those of a server that is down.",
      "Make them equal, or remove a server that is gone for good.")
    case .reloadFailed: Row("RELOAD_FAILED", .problem,
      "New settings, certificates, rules or keys cannot be loaded. The old ones stay.", "Repair the file. For settings, send SIGHUP again.")
    }
  }
}
