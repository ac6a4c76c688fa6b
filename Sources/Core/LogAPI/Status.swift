package import Protobuf

/// Requests the status of a server and of the other servers that it can reach.
package struct GetStatusRequest: APIMessage {
  package var log = ""
  /// Whether a leader first looks for the bucket's objects.
  package var checksBucket: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log), .bool(2, "check_bucket", \.checksBucket),
  ]
}

/// Status of the answering server, with what it knows about the other servers.
package struct StatusResponse: APIMessage {
  package var serverID = ""
  package var clusterID = ""
  package var version = ""
  /// Raft role: leader, candidate, follower, learner, or none if the server is not a member.
  package var raftState = ""
  package var leaderID = ""
  package var term: UInt64 = 0
  package var lastIndex: UInt64 = 0
  package var commitIndex: UInt64 = 0
  package var appliedIndex: UInt64 = 0
  package var peers: [PeerProgress] = []
  package var diskFreeBytes: UInt64 = 0
  package var diskUsedBytes: UInt64 = 0
  /// Alarms of all servers that could be reached.
  package var alarms: [Alarm] = []
  package var startedUnixNano: UInt64 = 0
  /// Limits of the answering server, in bytes, milliseconds or counts. The keys are names of configuration settings.
  package var limits = NumberMap()
  package var replicas: [ReplicaStatus] = []
  package var bucket: BucketInfo?
  package var cleaning: String = ""
  package var cleaningIndex: UInt64 = 0
  package var featureLevel: UInt32 = 0

  package init() {}

  package mutating func set(limits all: [(String, UInt64)]) { limits = NumberMap(all) }

  package static let table: [TableField<Self>] = [
    .string(1, "server_id", \.serverID),
    .string(2, "cluster_id", \.clusterID),
    .string(3, "version", \.version),
    .string(4, "raft_state", \.raftState),
    .string(5, "leader_id", \.leaderID),
    .uint64(6, "term", \.term),
    .uint64(7, "last_index", \.lastIndex),
    .uint64(8, "commit_index", \.commitIndex),
    .uint64(9, "applied_index", \.appliedIndex),
    .messages(11, "peers", \.peers),
    .uint64(12, "disk_free_bytes", \.diskFreeBytes),
    .uint64(13, "disk_used_bytes", \.diskUsedBytes),
    .messages(14, "alarms", \.alarms),
    .fixed64(15, "started_unix_nano", \.startedUnixNano),
    .uint32(16, "feature_level", \.featureLevel),
    .numbers(17, "limits", of: "log.v1.StatusResponse.LimitsEntry", \.limits),
    .messages(18, "replicas", \.replicas),
    .message(19, "bucket", \.bucket),
    .string(20, "cleaning", \.cleaning),
    .uint64(21, "cleaning_index", \.cleaningIndex),
  ]
}

/// Replication progress of a follower, as seen by the leader.
package struct PeerProgress: APIMessage {
  package var serverID = ""
  package var matchIndex: UInt64 = 0
  package var lagEntries: UInt64 = 0
  package var lastContactMs: UInt64 = 0
  /// What the leader sends: `replicate` = log entries, `snapshot`, or `probe` = messages to find the last common entry.
  package var state = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "server_id", \.serverID),
    .uint64(2, "match_index", \.matchIndex),
    .uint64(3, "lag_entries", \.lagEntries),
    .uint64(4, "last_contact_ms", \.lastContactMs),
    .string(5, "state", \.state),
  ]
}

/// What one server stores of the log, and how far it lags behind the leader.
package struct ReplicaStatus: APIMessage {
  package var serverID = ""
  package var startOffset: UInt64 = 0
  package var endOffset: UInt64 = 0
  package var lagRecords: UInt64 = 0
  package var lastContactMs: UInt64 = 0
  package var lagMs: UInt64 = 0
  package var diskFreeBytes: UInt64 = 0
  package var diskUsedBytes: UInt64 = 0
  package var featureLevel: UInt32 = 0
  package var version = ""
  /// In seconds since 1970.
  package var certificateNotAfter: UInt64 = 0
  /// Number of write requests, by the upper limit of their duration in microseconds.
  package var writeDurations = NumberMap()
  package var term: UInt64 = 0
  package var appliedIndex: UInt64 = 0
  /// Number of logs, with the default log.
  package var logs: UInt64 = 0
  /// Committed records of all logs that are not deleted.
  package var records: UInt64 = 0
  /// Whether the server lacks old records, unless entries that it has not applied yet delete them.
  package var mayBeIncomplete = false
  /// Why the server does not count in a majority; empty if it does.
  package var unfit: String = ""

  package init() {}

  package static let descriptorName = "log.v1.Replica"
  package static let table: [TableField<Self>] = [
    .string(1, "server_id", \.serverID),
    .uint64(2, "start_offset", \.startOffset),
    .uint64(3, "end_offset", \.endOffset),
    .uint64(4, "lag_records", \.lagRecords),
    .uint64(5, "last_contact_ms", \.lastContactMs),
    .uint64(6, "lag_ms", \.lagMs),
    .uint64(7, "disk_free_bytes", \.diskFreeBytes),
    .uint64(8, "disk_used_bytes", \.diskUsedBytes),
    .uint32(9, "feature_level", \.featureLevel),
    .string(10, "version", \.version),
    .uint64(11, "certificate_not_after", \.certificateNotAfter),
    .numbers(12, "write_durations", of: "log.v1.Replica.WriteDurationsEntry", \.writeDurations),
    .uint64(13, "term", \.term),
    .uint64(14, "applied_index", \.appliedIndex),
    .uint64(15, "logs", \.logs),
    .uint64(16, "records", \.records),
    .bool(17, "may_be_incomplete", \.mayBeIncomplete),
    .string(18, "unfit", \.unfit),
  ]
}
