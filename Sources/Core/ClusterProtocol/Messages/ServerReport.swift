package import Protobuf

package struct ReportRequest: ProtobufMessage {
  /// Asks for the revocation lists, unless they have this fingerprint; 0 does not ask.
  package var seenRevocations: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.ReportRequest"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "seen_revocations", .fixed64)
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .fixed64(1): seenRevocations = try reader.fixed64()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.fixed64(1, seenRevocations)
  }
}

/// A server's status: Raft state, log range, disk usage and alarms.
package struct ServerReport: ProtobufMessage {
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
  /// Number of logs, with the default log; 0 before version 1.1.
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

  package init() {}

  package static let descriptorName = "raft.v1.ServerReport"
  package static let fields = [
    FieldDescription(1, "name", .string),
    FieldDescription(2, "state", .string),
    FieldDescription(3, "term", .uint64),
    FieldDescription(4, "last_index", .uint64),
    FieldDescription(5, "commit_index", .uint64),
    FieldDescription(6, "applied_index", .uint64),
    FieldDescription(7, "start_offset", .uint64),
    FieldDescription(8, "end_offset", .uint64),
    FieldDescription(9, "newest_log_time", .fixed64),
    FieldDescription(10, "disk_free_bytes", .uint64),
    FieldDescription(11, "disk_used_bytes", .uint64),
    FieldDescription(12, "alarms", .message, of: "raft.v1.ServerAlarm", repeated: true),
    FieldDescription(13, "feature_level", .uint32), FieldDescription(14, "cluster_id", .string),
    FieldDescription(15, "rules_hash", .fixed64), FieldDescription(16, "version", .string),
    FieldDescription(17, "certificate_not_after", .uint64),
    FieldDescription(
      18, "write_durations", .message, of: "raft.v1.ServerReport.WriteDurationsEntry",
      repeated: true),
    FieldDescription(19, "named_records", .uint64),
    FieldDescription(20, "logs", .uint64), FieldDescription(21, "records", .uint64),
    FieldDescription(22, "may_be_incomplete", .bool), FieldDescription(23, "bucket", .bytes),
    FieldDescription(24, "access_revision", .uint64), FieldDescription(25, "conditions", .uint32),
    FieldDescription(26, "revocations", .bytes),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): name = try reader.string(field: 1)
      case .length(2): state = try reader.string(field: 2)
      case .varint(3): term = try reader.varint()
      case .varint(4): lastIndex = try reader.varint()
      case .varint(5): commitIndex = try reader.varint()
      case .varint(6): appliedIndex = try reader.varint()
      case .varint(7): startOffset = try reader.varint()
      case .varint(8): endOffset = try reader.varint()
      case .fixed64(9): newestLogTime = try reader.fixed64()
      case .varint(10): diskFreeBytes = try reader.varint()
      case .varint(11): diskUsedBytes = try reader.varint()
      case .length(12): try reader.message(appendingTo: &alarms)
      case .varint(13): featureLevel = try reader.uint32()
      case .length(14): clusterID = try reader.string(field: 14)
      case .fixed64(15): rulesHash = try reader.fixed64()
      case .length(16): version = try reader.string(field: 16)
      case .varint(17): certificateNotAfter = try reader.varint()
      case .length(18): try reader.entry(into: &writeDurations, field: 18)
      case .varint(19): namedRecords = try reader.varint()
      case .varint(20): logs = try reader.varint()
      case .varint(21): records = try reader.varint()
      case .varint(22): mayBeIncomplete = try reader.bool()
      case .length(23): bucket = try reader.byteArray()
      case .varint(24): accessRevision = try reader.varint()
      case .varint(25): conditions = try reader.uint32()
      case .length(26): revocations = try reader.byteArray()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, name)
    writer.string(2, state)
    writer.varint(3, term)
    writer.varint(4, lastIndex)
    writer.varint(5, commitIndex)
    writer.varint(6, appliedIndex)
    writer.varint(7, startOffset)
    writer.varint(8, endOffset)
    writer.fixed64(9, newestLogTime)
    writer.varint(10, diskFreeBytes)
    writer.varint(11, diskUsedBytes)
    writer.messages(12, alarms)
    writer.varint(13, featureLevel)
    writer.string(14, clusterID)
    writer.fixed64(15, rulesHash)
    writer.string(16, version)
    writer.varint(17, certificateNotAfter)
    writer.map(18, writeDurations)
    writer.varint(19, namedRecords)
    writer.varint(20, logs)
    writer.varint(21, records)
    writer.bool(22, mayBeIncomplete)
    writer.bytes(23, bucket)
    writer.varint(24, accessRevision)
    writer.varint(25, conditions)
    writer.bytes(26, revocations)
  }
}
