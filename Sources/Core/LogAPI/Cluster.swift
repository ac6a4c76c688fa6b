package import Protobuf

/// Requests a backup, which is returned as a stream of chunks.
package struct BackupRequest: TableDrivenMessage {
  /// Deprecated: logs that must exist. A backup always has all logs.
  package var logs: [String] = []
  /// Whether the server sends what it has, without asking the leader.
  package var local = false

  package init() {}

  package static let descriptorName = "log.v1.BackupRequest"
  package static let table: [TableField<Self>] = [
    .strings(1, "logs", \.logs), .bool(2, "local", \.local),
  ]
}

/// A chunk of the backup stream.
package struct BackupChunk: ProtobufMessage {
  package var data: [UInt8] = []
  /// Approximate size of the whole backup in bytes, set in the first chunk only.
  package var totalBytes: UInt64 = 0

  package init() {}

  package init(data: [UInt8], totalBytes: UInt64 = 0) {
    self.data = data
    self.totalBytes = totalBytes
  }

  package static let descriptorName = "log.v1.BackupChunk"
  package static let fields = [
    FieldDescription(1, "data", .bytes), FieldDescription(2, "total_bytes", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): data = try reader.byteArray()
      case .varint(2): totalBytes = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.bytes(1, data)
    writer.varint(2, totalBytes)
  }
}
