package import Protobuf

/// The cluster's history in its bucket, as the leader sees it.
package struct BucketInfo: APIMessage {
  package var url: String = ""
  /// One of current, pending, damaged, failing, not-owned or waiting.
  package var state: String = ""
  /// Why uploads fail or wait.
  package var detail: String = ""
  /// Name of the current manifest.
  package var manifest: String = ""
  /// Last entry in the bucket.
  package var uploadedIndex: UInt64 = 0
  package var commitIndex: UInt64 = 0
  /// Of the current manifest.
  package var objects: UInt64 = 0
  package var bytes: UInt64 = 0
  /// Local size of the entries that are not uploaded yet.
  package var backlogBytes: UInt64 = 0
  /// Last entry of the newest restore point; 0 if there is none.
  package var restorePointIndex: UInt64 = 0
  package var restorePointUnixNano: UInt64 = 0
  /// Those with bucket.url that could be reached.
  package var servers: [BucketServer] = []
  /// What an operator should do; empty if nothing.
  package var advice: String = ""
  /// Whether copies of the same data folders may use the prefix.
  package var isDisputed: Bool = false
  package var kept: [KeptRestorePoint] = []
  /// The first ones.
  package var damaged: [DamagedObject] = []
  /// When the leader has last looked for all objects; 0 if it has not yet.
  package var checkedUnixNano: UInt64 = 0
  /// Members that do not answer, and may have evicted records.
  package var silentServers: [String] = []
  package var restorePointName: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "url", \.url),
    .string(2, "state", \.state),
    .string(3, "detail", \.detail),
    .string(4, "manifest", \.manifest),
    .uint64(5, "uploaded_index", \.uploadedIndex),
    .uint64(6, "commit_index", \.commitIndex),
    .uint64(7, "objects", \.objects),
    .uint64(8, "bytes", \.bytes),
    .uint64(9, "backlog_bytes", \.backlogBytes),
    .uint64(10, "restore_point_index", \.restorePointIndex),
    .fixed64(11, "restore_point_unix_nano", \.restorePointUnixNano),
    .messages(12, "servers", \.servers),
    .string(13, "advice", \.advice),
    .bool(14, "disputed", \.isDisputed),
    .messages(15, "kept", \.kept),
    .messages(16, "damaged", \.damaged),
    .fixed64(17, "checked_unix_nano", \.checkedUnixNano),
    .strings(18, "silent_servers", \.silentServers),
    .string(19, "restore_point_name", \.restorePointName),
  ]
}

/// The last restore point of a cluster that a take-over has displaced.
package struct KeptRestorePoint: APIMessage {
  package var name: String = ""
  /// Its last entry; 0 if that cluster has uploaded records, but made no restore point.
  package var index: UInt64 = 0
  package var unixNano: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .uint64(2, "index", \.index),
    .fixed64(3, "unix_nano", \.unixNano),
  ]
}

/// What one server reads from the bucket instead of its disk.
package struct BucketServer: APIMessage {
  package var serverID: String = ""
  /// Last such entry; 0 if there is none.
  package var evictedIndex: UInt64 = 0
  /// Size of the objects with these entries.
  package var evictedBytes: UInt64 = 0
  /// Last entry of the manifest by which it finds them.
  package var manifestIndex: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "server_id", \.serverID),
    .uint64(2, "evicted_index", \.evictedIndex),
    .uint64(3, "evicted_bytes", \.evictedBytes),
    .uint64(4, "manifest_index", \.manifestIndex),
  ]
}

package struct VerifyBucketRequest: APIMessage {
  /// `next` of the previous response; empty at first.
  package var after: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "after", \.after)
  ]
}

package struct VerifyBucketResponse: APIMessage {
  package var objects: UInt64 = 0
  package var bytes: UInt64 = 0
  package var damaged: [DamagedObject] = []
  /// Empty after the last object.
  package var next: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "objects", \.objects),
    .uint64(2, "bytes", \.bytes),
    .messages(3, "damaged", \.damaged),
    .string(4, "next", \.next),
  ]
}

package struct DamagedObject: APIMessage {
  package var name: String = ""
  package var error: String = ""

  package init() {}

  package init(_ name: String, error: String) { (self.name, self.error) = (name, error) }

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .string(2, "error", \.error),
  ]
}

package struct TakeOverBucketRequest: APIMessage {
  package init() {}

  package static let table: [TableField<Self>] = []
}

package struct SaveBucketRequest: APIMessage {
  package init() {}

  package static let table: [TableField<Self>] = []
}

package struct DiscardRestorePointRequest: APIMessage {
  package var name: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name)
  ]
}
