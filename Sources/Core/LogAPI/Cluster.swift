package import Protobuf

/// Requests a backup, which is returned as a stream of chunks.
package struct BackupRequest: APIMessage {
  /// Whether the server sends what it has, without asking the leader.
  package var local = false

  package init() {}

  package static let table: [TableField<Self>] = [.bool(2, "local", \.local)]
}

/// A chunk of the backup stream.
package struct BackupChunk: APIMessage {
  package var data: [UInt8] = []
  /// Approximate size of the whole backup in bytes, set in the first chunk only.
  package var totalBytes: UInt64 = 0

  package init() {}

  package init(data: [UInt8], totalBytes: UInt64 = 0) {
    self.data = data
    self.totalBytes = totalBytes
  }

  package static let table: [TableField<Self>] = [
    .bytes(1, "data", \.data), .uint64(2, "total_bytes", \.totalBytes),
  ]
}
