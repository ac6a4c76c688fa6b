import CommitLog
import GRPCWire
import LogAPI
import LogGroup
import LogState
import RPC

/// Builds the responses to Consume and ConsumeStream. Stored records already have the encoding of the response's field
/// `records`, so they are copied as they are, and a few numbers are added. If the client wants one record per message,
/// the record goes into the field `record`, which differs only in the tag byte. Records are decoded only for a key
/// filter, `omit_values` or a stop time.
struct ConsumeReply {
  /// Maximum number of records per message. If it is 1, the record is sent in the field `record`, as in proglog,
  /// instead of `records`.
  let maxRecords: Int
  /// Maximum bytes of records per message. A larger record is sent alone.
  let maxBytes: Int
  let filter: RecordFilter?

  /// Buffer size in bytes for the fields after the records: three offsets, the number of lost records, the log's id and its history.
  private static let numbersBytes = 80

  /// The tag of the field `record`.
  static let recordTag: UInt8 = 2 << 3 | 2

  init(_ request: ConsumeRequest, limits: ServiceLimits, isStream: Bool) {
    maxRecords = max(1, Int(request.maxRecords))
    let defaultBytes = isStream ? limits.streamMessageBytes : limits.responseBytes
    // If each message has one record, a higher limit would only make the server read more at a time.
    let most = maxRecords == 1 ? defaultBytes : limits.responseBytes
    maxBytes = request.maxBytes == 0 ? defaultBytes : min(Int(request.maxBytes), most)
    filter = RecordFilter(request)
  }

  var isSingle: Bool { maxRecords == 1 }

  /// The log's range and id, for every message, and the number of lost records, for the first message only.
  struct Position {
    var end: UInt64
    var start: UInt64
    var lost: UInt64 = 0
    var logID: UInt64 = 0
    var histories = Histories()
    /// The history of the reader's offset, if this server has not reached that offset.
    var historyAhead: UInt64?

    func history(before next: UInt64) -> UInt64 {
      historyAhead ?? histories.id(before: next, of: logID)
    }
  }

  /// Sends consecutive records (a run) in one message.
  func sendBatch(_ run: RecordRun, _ position: Position, on call: ServerCall) {
    let next = run.firstOffset + UInt64(run.count)
    call.send(capacity: run.bytes.count + Self.numbersBytes) { buffer in
      var writer = ResponseWriter(buffer)
      writer.bytes(run.bytes)
      Self.write(position, next: next, to: &writer)
      return writer.count
    }
  }

  /// Sends each record of a run in a message of its own.
  func sendSingles(_ run: RecordRun, _ position: Position, on call: ServerCall) {
    var position = position
    var offset = run.firstOffset
    for stored in StoredRecords(run) {
      offset += 1
      call.send(capacity: stored.field.count + Self.numbersBytes) { buffer in
        var writer = ResponseWriter(buffer)
        writer.bytes(stored.field)
        buffer[0] = Self.recordTag
        Self.write(position, next: offset, to: &writer)
        return writer.count
      }
      position.lost = 0
    }
  }

  /// Sends the records that passed a filter.
  /// - Parameter next: the offset after the last record examined.
  func send(
    _ records: [LogAPI.Record], next: UInt64, _ position: Position, on call: ServerCall
  ) {
    var response = ConsumeResponse()
    response.endOffset = position.end
    response.startOffset = position.start
    response.lostRecords = position.lost
    response.logID = position.logID
    guard isSingle else {
      response.records = records
      response.nextOffset = next
      response.history = position.history(before: next)
      return call.send(response)
    }
    for record in records {
      response.record = record
      response.nextOffset = record.offset + 1
      response.history = position.history(before: response.nextOffset)
      call.send(response)
      // Only the first message reports lost records.
      response.lostRecords = 0
    }
  }

  /// Sends a message without records, which tells the client its position in the log.
  func sendPosition(
    next: UInt64, _ position: Position, heartbeat: Bool, isStalled: Bool = false,
    on call: ServerCall
  ) {
    var response = ConsumeResponse()
    response.nextOffset = next
    response.endOffset = position.end
    response.startOffset = position.start
    response.lostRecords = position.lost
    response.logID = position.logID
    response.history = position.history(before: next)
    response.heartbeat = heartbeat
    response.stalled = isStalled
    call.send(response)
  }

  private static func write(
    _ position: Position, next: UInt64, to writer: inout ResponseWriter
  ) {
    writer.varint(field: 9, next)
    writer.varint(field: 10, position.end)
    writer.varint(field: 11, position.start)
    writer.varint(field: 13, position.lost)
    writer.varint(field: 17, position.logID)
    writer.varint(field: 30, position.history(before: next))
  }
}
