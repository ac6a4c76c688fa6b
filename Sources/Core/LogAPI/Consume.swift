package import Protobuf

/// Requests records: where to start, where to stop, and how many per response.
package struct ConsumeRequest: ProtobufMessage {
  package var offset: UInt64 = 0
  /// Name of the log; empty for the default log.
  package var log = ""
  package var start = StartFrom.offset
  /// Maximum number of records per response. 0 or 1 returns one record per response, in `record`.
  package var maxRecords: UInt32 = 0
  /// Maximum bytes of records per response; 0 = the server's default. A single larger record is sent nevertheless.
  package var maxBytes: UInt32 = 0
  package var stop = StopAt.never
  /// Name of the cursor at which to start, for `StartFrom.cursor`.
  package var cursor = ""
  package var consistency = ReadConsistency.local
  /// For Consume: how long to wait for a record, in milliseconds. 0 = fail at once if there is none.
  package var waitMs: UInt32 = 0
  package var startTimestampUnixNano: UInt64 = 0
  package var stopOffset: UInt64 = 0
  package var stopTimestampUnixNano: UInt64 = 0
  package var onTruncated = OnTruncated.fail
  /// For ConsumeStream: after this many milliseconds without a record, the server sends a heartbeat: a response without
  /// records that tells the current offsets. 0 = no heartbeats.
  package var heartbeatMs: UInt32 = 0
  /// Return records without their values.
  package var omitValues = false
  /// Return only records with exactly this key; empty for all records.
  package var keyFilter: [UInt8] = []
  /// For ConsumeStream of several logs: their names, or prefixes that end in a star.
  package var logs: [String] = []
  /// With `logs`: the position in the response after which to go on.
  package var position: [UInt8] = []
  /// If not 0, the call fails unless `log` is still the log with this id.
  package var logID: UInt64 = 0
  /// The `history` of the response whose `nextOffset` is `offset`; nil if the offset is from elsewhere.
  package var history: UInt64?
  /// For ConsumeStream: read all partitions of `log`, like `logs`.
  package var wholeTopic: Bool = false
  /// For a Consume from `next` that stops at offset 0: return the stable end, not the log's end.
  package var stableNext: Bool = false
  /// Return only records with one of these keys or tags, or with `keyFilter`.
  package var keys: [[UInt8]] = []
  package var tags: [[UInt8]] = []
  /// Return the newest record first.
  package var backward: Bool = false
  /// End the read after so many records; 0 for no limit.
  package var limit: UInt64 = 0
  /// Read linearizably, and return the guard of what was read.
  package var withGuard: Bool = false
  /// Return only records that also have each of these tags.
  package var withTags: [[UInt8]] = []
  /// Go on after the read that has returned this guard.
  package var after: Guard?

  package init() {}

  package static let descriptorName = "log.v1.ConsumeRequest"
  package static let fields = [
    FieldDescription(1, "offset", .uint64),
    FieldDescription(8, "log", .string),
    FieldDescription(9, "start", .enum, of: "log.v1.StartFrom"),
    FieldDescription(10, "max_records", .uint32),
    FieldDescription(11, "max_bytes", .uint32),
    FieldDescription(12, "stop", .enum, of: "log.v1.StopAt"),
    FieldDescription(13, "cursor", .string),
    FieldDescription(14, "consistency", .enum, of: "log.v1.ReadConsistency"),
    FieldDescription(15, "wait_ms", .uint32),
    FieldDescription(16, "start_timestamp_unix_nano", .fixed64),
    FieldDescription(17, "stop_offset", .uint64),
    FieldDescription(18, "stop_timestamp_unix_nano", .fixed64),
    FieldDescription(19, "on_truncated", .enum, of: "log.v1.OnTruncated"),
    FieldDescription(20, "heartbeat_ms", .uint32),
    FieldDescription(21, "omit_values", .bool),
    FieldDescription(22, "key_filter", .bytes),
    FieldDescription(23, "logs", .string, repeated: true),
    FieldDescription(24, "position", .bytes),
    FieldDescription(25, "log_id", .uint64),
    FieldDescription(26, "whole_topic", .bool),
    FieldDescription(27, "stable_next", .bool),
    FieldDescription(28, "keys", .bytes, repeated: true),
    FieldDescription(29, "tags", .bytes, repeated: true),
    FieldDescription(30, "history", .uint64),
    FieldDescription(31, "backward", .bool),
    FieldDescription(32, "limit", .uint64),
    FieldDescription(33, "with_guard", .bool),
    FieldDescription(34, "with_tags", .bytes, repeated: true),
    FieldDescription(35, "after", .message, of: "log.v1.Guard"),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): offset = try reader.varint()
      case .length(8): log = try reader.string(field: 8)
      case .varint(9): start = StartFrom(rawValue: try reader.int32())
      case .varint(10): maxRecords = try reader.uint32()
      case .varint(11): maxBytes = try reader.uint32()
      case .varint(12): stop = StopAt(rawValue: try reader.int32())
      case .length(13): cursor = try reader.string(field: 13)
      case .varint(14): consistency = ReadConsistency(rawValue: try reader.int32())
      case .varint(15): waitMs = try reader.uint32()
      case .fixed64(16): startTimestampUnixNano = try reader.fixed64()
      case .varint(17): stopOffset = try reader.varint()
      case .fixed64(18): stopTimestampUnixNano = try reader.fixed64()
      case .varint(19): onTruncated = OnTruncated(rawValue: try reader.int32())
      case .varint(20): heartbeatMs = try reader.uint32()
      case .varint(21): omitValues = try reader.bool()
      case .length(22): keyFilter = try reader.byteArray()
      case .length(23): logs.append(try reader.string(field: 23))
      case .length(24): position = try reader.byteArray()
      case .varint(25): logID = try reader.varint()
      case .varint(26): wholeTopic = try reader.bool()
      case .varint(27): stableNext = try reader.bool()
      case .length(28): keys.append(try reader.byteArray())
      case .length(29): tags.append(try reader.byteArray())
      case .varint(30): history = try reader.varint()
      case .varint(31): backward = try reader.bool()
      case .varint(32): limit = try reader.varint()
      case .varint(33): withGuard = try reader.bool()
      case .length(34): withTags.append(try reader.byteArray())
      case .length(35): try reader.message(into: &after)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, offset)
    writer.string(8, log)
    writer.signed(9, start.rawValue)
    writer.varint(10, maxRecords)
    writer.varint(11, maxBytes)
    writer.signed(12, stop.rawValue)
    writer.string(13, cursor)
    writer.signed(14, consistency.rawValue)
    writer.varint(15, waitMs)
    writer.fixed64(16, startTimestampUnixNano)
    writer.varint(17, stopOffset)
    writer.fixed64(18, stopTimestampUnixNano)
    writer.signed(19, onTruncated.rawValue)
    writer.varint(20, heartbeatMs)
    writer.bool(21, omitValues)
    writer.bytes(22, keyFilter)
    for log in logs { writer.string(23, log, always: true) }
    writer.bytes(24, position)
    writer.varint(25, logID)
    writer.bool(26, wholeTopic)
    writer.bool(27, stableNext)
    for key in keys { writer.bytes(28, key, always: true) }
    for tag in tags { writer.bytes(29, tag, always: true) }
    if let history { writer.varint(30, history, always: true) }
    writer.bool(31, backward)
    writer.varint(32, limit)
    writer.bool(33, withGuard)
    for tag in withTags { writer.bytes(34, tag, always: true) }
    writer.message(35, after)
  }
}

/// Records of a log. A heartbeat has no records, only the offsets.
package struct ConsumeResponse: ProtobufMessage {
  package var record: Record?
  /// The records, if `maxRecords` in the request is above 1. Otherwise `record` holds the only one.
  package var records: [Record] = []
  /// Offset from which the client should continue to read after this response.
  package var nextOffset: UInt64 = 0
  /// End of the committed log: the offset after the last committed record.
  package var endOffset: UInt64 = 0
  /// Offset of the oldest record in the log.
  package var startOffset: UInt64 = 0
  package var heartbeat = false
  /// Number of records skipped because the first one requested was deleted from the log (`OnTruncated`).
  package var lostRecords: UInt64 = 0
  /// In a heartbeat: the server gets no new records at the moment. Another one may.
  package var stalled = false
  /// If the request has `logs`: the log of the records and offsets, and where to resume.
  package var log = ""
  package var position: [UInt8] = []
  /// Differs for each log that has had the name; 0 for the default log.
  package var logID: UInt64 = 0
  /// Tells `nextOffset` from the same offset before a restore or a recovery.
  package var history: UInt64 = 0
  /// Why a read of several logs goes on without some records; empty in other responses.
  package var gap = ""
  /// Of the topic, if it has several or the request has `wholeTopic`.
  package var partitions: UInt32 = 0
  /// In a response without records: the escaped id of the transaction that the read waits for.
  package var openTransaction: String = ""
  /// With `openTransaction`, in a read of one log: its first offset.
  package var stableOffset: UInt64 = 0
  /// If the request has `withGuard`.
  package var `guard`: Guard?
  /// If the request has `withGuard`, `backward` or `limit`: the read has reached its stop or its limit.
  package var complete: Bool = false

  package init() {}

  package static let descriptorName = "log.v1.ConsumeResponse"
  package static let fields = [
    FieldDescription(2, "record", .message, of: "log.v1.Record"),
    FieldDescription(8, "records", .message, of: "log.v1.Record", repeated: true),
    FieldDescription(9, "next_offset", .uint64),
    FieldDescription(10, "end_offset", .uint64),
    FieldDescription(11, "start_offset", .uint64),
    FieldDescription(12, "heartbeat", .bool),
    FieldDescription(13, "lost_records", .uint64),
    FieldDescription(14, "log", .string),
    FieldDescription(15, "position", .bytes),
    FieldDescription(16, "stalled", .bool),
    FieldDescription(17, "log_id", .uint64),
    FieldDescription(18, "gap", .string),
    FieldDescription(19, "partitions", .uint32),
    FieldDescription(20, "open_transaction", .string),
    FieldDescription(21, "stable_offset", .uint64),
    FieldDescription(22, "guard", .message, of: "log.v1.Guard"),
    FieldDescription(23, "complete", .bool),
    FieldDescription(30, "history", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(2): try reader.message(into: &record)
      case .length(8): try reader.message(appendingTo: &records)
      case .varint(9): nextOffset = try reader.varint()
      case .varint(10): endOffset = try reader.varint()
      case .varint(11): startOffset = try reader.varint()
      case .varint(12): heartbeat = try reader.bool()
      case .varint(13): lostRecords = try reader.varint()
      case .length(14): log = try reader.string(field: 14)
      case .length(15): position = try reader.byteArray()
      case .varint(16): stalled = try reader.bool()
      case .varint(17): logID = try reader.varint()
      case .varint(30): history = try reader.varint()
      case .length(18): gap = try reader.string(field: 18)
      case .varint(19): partitions = try reader.uint32()
      case .length(20): openTransaction = try reader.string(field: 20)
      case .varint(21): stableOffset = try reader.varint()
      case .length(22): try reader.message(into: &self.guard)
      case .varint(23): complete = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.message(2, record)
    writer.messages(8, records)
    writer.varint(9, nextOffset)
    writer.varint(10, endOffset)
    writer.varint(11, startOffset)
    writer.bool(12, heartbeat)
    writer.varint(13, lostRecords)
    writer.string(14, log)
    writer.bytes(15, position)
    writer.bool(16, stalled)
    writer.varint(17, logID)
    writer.string(18, gap)
    writer.varint(19, partitions)
    writer.string(20, openTransaction)
    writer.varint(21, stableOffset)
    writer.message(22, self.guard)
    writer.bool(23, complete)
    writer.varint(30, history)
  }
}
