package import Protobuf

package struct ReportRequest: TableDrivenMessage {
  /// Asks for the revocation lists, unless they have this fingerprint; 0 does not ask.
  package var seenRevocations: UInt64 = 0
  /// Unless it is 0, the server waits up to a second until its readers see this entry, and makes sure that they do
  /// after a restart, too. It reports only `appliedIndex`, which is this entry or 0.
  package var awaitedIndex: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.ReportRequest"
  package static let table: [TableField<Self>] = [
    .fixed64(1, "seen_revocations", \.seenRevocations), .uint64(2, "awaited_index", \.awaitedIndex),
  ]
}

/// A server's status: Raft state, log range, disk usage and alarms.
package struct ServerReport: TableDrivenMessage {
  package var name = ""
  package var state = ""
  package var term: UInt64 = 0
  package var lastIndex: UInt64 = 0
  package var commitIndex: UInt64 = 0
  package var appliedIndex: UInt64 = 0
  package var startOffset: UInt64 = 0
  package var endOffset: UInt64 = 0
  package var newestLogTime: UInt64 = 0
  package var diskFreeBytes: UInt64 = 0
  package var diskUsedBytes: UInt64 = 0
  package var alarms: [ServerAlarm] = []
  package var featureLevel: UInt32 = 0
  package var clusterID = ""
  /// Hash of the server's access rules; 0 if unknown.
  package var rulesHash: UInt64 = 0
  package var version = ""
  /// When the server's certificate expires, in seconds since 1970; 0 if unknown.
  package var certificateNotAfter: UInt64 = 0
  /// Number of write requests, by the upper limit of their duration in microseconds.
  package var writeDurations = NumberMap()
  /// One more than the sum of the named logs' end offsets; 0 if unknown.
  package var namedRecords: UInt64 = 0
  /// Number of logs, with the default log.
  package var logs: UInt64 = 0
  /// Committed records of all logs that are not deleted.
  package var records: UInt64 = 0
  /// Whether the server lacks old records, unless entries that it has not applied yet delete them.
  package var mayBeIncomplete = false
  /// A `log.v1.BucketInfo` with only this server; empty without a bucket.
  package var bucket: [UInt8] = []
  /// The revision of users and stored rules that is in force on all ports.
  package var accessRevision: UInt64 = 0
  /// `Fitness.bits` of the server.
  package var conditions: UInt32 = 0
  /// The newest revocation lists in PEM form, if the request asks for them.
  package var revocations: [UInt8] = []
  /// The last sweep of which the server's files are clean, and what keeps it from the next one.
  package var sweptIndex: UInt64 = 0
  package var unswept: String = ""

  package init() {}

  package static let descriptorName = "raft.v1.ServerReport"
  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .string(2, "state", \.state),
    .uint64(3, "term", \.term),
    .uint64(4, "last_index", \.lastIndex),
    .uint64(5, "commit_index", \.commitIndex),
    .uint64(6, "applied_index", \.appliedIndex),
    .uint64(7, "start_offset", \.startOffset),
    .uint64(8, "end_offset", \.endOffset),
    .fixed64(9, "newest_log_time", \.newestLogTime),
    .uint64(10, "disk_free_bytes", \.diskFreeBytes),
    .uint64(11, "disk_used_bytes", \.diskUsedBytes),
    .messages(12, "alarms", \.alarms),
    .uint32(13, "feature_level", \.featureLevel),
    .string(14, "cluster_id", \.clusterID),
    .fixed64(15, "rules_hash", \.rulesHash),
    .string(16, "version", \.version),
    .uint64(17, "certificate_not_after", \.certificateNotAfter),
    .numbers(
      18, "write_durations", of: "raft.v1.ServerReport.WriteDurationsEntry", \.writeDurations),
    .uint64(19, "named_records", \.namedRecords),
    .uint64(20, "logs", \.logs),
    .uint64(21, "records", \.records),
    .bool(22, "may_be_incomplete", \.mayBeIncomplete),
    .bytes(23, "bucket", \.bucket),
    .uint64(24, "access_revision", \.accessRevision),
    .uint32(25, "conditions", \.conditions),
    .bytes(26, "revocations", \.revocations),
    .uint64(27, "swept_index", \.sweptIndex),
    .string(28, "unswept", \.unswept),
  ]
}
