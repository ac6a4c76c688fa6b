import CommitLog
import GRPCWire
import LogAPI
import LogOperations
import Protobuf
import RPC

/// Builds the responses to Consume and ConsumeStream. Stored records already have the encoding of the response's field
/// `records`, so they are copied as they are, and a few numbers are added. If the client wants one record per message,
/// the record goes into the field `record`, which differs only in the tag byte.
struct ConsumeReply: ReadReply {
  private typealias Position = LogSource.Position

  /// Whether each record is sent alone in the field `record`, as in proglog, instead of `records`.
  private let isSingle: Bool
  private let isStream: Bool
  /// Whether the client expects responses without records.
  private let takesPositions: Bool
  private let hasWaitTime: Bool
  private let isBackward: Bool
  /// Whether the last response says that the read is complete.
  private let reportsEnd: Bool
  /// Nil unless the request starts at an offset.
  private let start: UInt64?
  let firstPosition: FirstPosition

  /// Buffer size in bytes for the fields after the records: three offsets, the number of lost records, the log's id, partitions and history.
  private static let numbersBytes = 88

  /// The tag of the field `record`.
  static let recordTag: UInt8 = 2 << 3 | 2

  init(_ request: ConsumeRequest, isStream: Bool) {
    isSingle = request.maxRecords <= 1
    self.isStream = isStream
    hasWaitTime = request.waitMs > 0
    isBackward = request.backward
    reportsEnd = request.wantsGuard || request.backward || request.limit > 0
    start = request.start == .offset ? request.offset : nil
    takesPositions =
      isStream ? request.heartbeatMs > 0 : request.waitMs > 0 || request.stop != .never
    firstPosition = request.start == .offset ? .withHeartbeat : .beforeWaiting
  }

  /// A stream tells of the records that were skipped after the last one sent. For Consume, no record is an error, as in
  /// proglog, unless the request has a wait time, a stop position or a filter.
  func endsWithPosition(_ source: LogSource) throws(OperationError) -> Bool {
    if isStream {
      if reportsEnd { return !source.hasReportedEnd }
      return takesPositions && (source.isFiltered || source.hasPassedGap || source.lost > 0)
    }
    // An empty response would pass for the end of the log.
    if !hasWaitTime, let open = source.transactionWait { throw open.error }
    guard takesPositions || source.isFiltered else {
      // If only removed offsets follow the start, it counts as the end. Clients take any other end for a start beyond the log.
      let offsets: Range<UInt64> = source.log.offsets
      let offset: UInt64 =
        source.hasPassedGap ? max(offsets.lowerBound, start ?? source.next) : source.next
      throw .offsetOutOfRange(
        offset: offset, available: source.hasPassedGap ? offsets.clamped(to: 0..<offset) : offsets)
    }
    return true
  }

  func waitsWithPosition(_ source: LogSource) -> Bool {
    isStream && takesPositions && source.hasPassedGap
  }

  func stalled(_ source: LogSource, after limit: Duration) -> Status {
    Status(
      reason: .consumerStalled,
      "the client read nothing for \(limit): resume at offset \(source.resumeOffset)",
      metadata: [("next_offset", "\(source.resumeOffset)")])
  }

  func send(_ batch: LogSource.Batch, on call: ServerCall) {
    switch batch.records {
    case .stored(let run) where isSingle:
      sendSingles(run, next: batch.next, batch.position, on: call)
    case .stored(let run): sendBatch(run, next: batch.next, batch.position, on: call)
    case .filtered(let records): send(records, of: batch, on: call)
    }
  }

  /// Sends a run in one message.
  private func sendBatch(_ run: RecordRun, next: UInt64, _ position: Position, on call: ServerCall)
  {
    call.send(capacity: run.bytes.count + Self.numbersBytes) { buffer in
      var writer = ResponseWriter(buffer)
      writer.bytes(run.bytes)
      Self.write(position, next: next, to: &writer)
      return writer.count
    }
  }

  /// Sends each record of a run in a message of its own.
  private func sendSingles(
    _ run: RecordRun, next: UInt64, _ position: Position, on call: ServerCall
  ) {
    var position = position
    for stored in StoredRecords(run) {
      call.send(capacity: stored.field.count + Self.numbersBytes) { buffer in
        var writer = ResponseWriter(buffer)
        writer.bytes(stored.field)
        buffer[0] = Self.recordTag
        let after: UInt64 = stored.offset + 1
        Self.write(position, next: after == run.endOffset ? next : after, to: &writer)
        return writer.count
      }
      position.lost = 0
    }
  }

  /// Sends the records that passed a filter.
  private func send(_ records: [FilteredRecord], of batch: LogSource.Batch, on call: ServerCall) {
    let (next, position): (UInt64, Position) = (batch.next, batch.position)
    var response = ConsumeResponse()
    response.endOffset = position.offsets.upperBound
    response.startOffset = position.offsets.lowerBound
    response.lostRecords = position.lost
    response.logID = position.logID
    response.partitions = position.partitions
    response.guard = batch.guard
    guard isSingle else {
      response.complete = reportsEnd && batch.isComplete
      response.nextOffset = next
      response.history = position.history(before: next)
      return send(records, as: 8, before: response, on: call)
    }
    for record in records {
      let isLast: Bool = reportsEnd && record.offset == records.last?.offset
      response.nextOffset = isLast ? next : isBackward ? record.offset : record.offset + 1
      response.complete = isLast && batch.isComplete
      if !isBackward { response.guard?.offset = response.nextOffset }
      response.history = position.history(before: response.nextOffset)
      send([record], as: 2, before: response, on: call)
      // Only the first message reports lost records.
      response.lostRecords = 0
    }
  }

  /// Sends one message with these records in a field, and with the other fields of `rest`.
  private func send(
    _ records: [FilteredRecord], as field: UInt64, before rest: ConsumeResponse, on call: ServerCall
  ) {
    let end: [UInt8] = rest.serialized()
    call.send(capacity: records.reduce(end.count + 12) { $0 + 6 + $1.bytes.count }) { buffer in
      var writer: ResponseWriter = ResponseWriter(buffer)
      for record in records {
        writer.length(field: field, record.bytes.count)
        record.bytes.withUnsafeBytes { writer.bytes($0) }
      }
      end.withUnsafeBytes { writer.bytes($0) }
      return writer.count
    }
  }

  /// Sends a message without records, which tells the client its position in the log.
  func sendPosition(of source: LogSource, isStalled: Bool, on call: ServerCall) {
    let (next, position) = (source.resumeOffset, source.reportPosition())
    var response = ConsumeResponse()
    response.nextOffset = next
    response.endOffset = position.offsets.upperBound
    response.startOffset = position.offsets.lowerBound
    response.lostRecords = position.lost
    response.logID = position.logID
    response.partitions = position.partitions
    response.history = position.history(before: next)
    response.heartbeat = isStream
    response.stalled = isStalled
    (response.guard, response.complete) = (source.guard, reportsEnd && source.isComplete)
    if let open = source.transactionWait {
      (response.openTransaction, response.stableOffset) = (open.transaction, open.stableEnd)
    }
    call.send(response)
  }

  private static func write(
    _ position: Position, next: UInt64, to writer: inout ResponseWriter
  ) {
    writer.varint(field: 9, next)
    writer.varint(field: 10, position.offsets.upperBound)
    writer.varint(field: 11, position.offsets.lowerBound)
    writer.varint(field: 13, position.lost)
    writer.varint(field: 17, position.logID)
    writer.varint(field: 19, UInt64(position.partitions))
    writer.varint(field: 30, position.history(before: next))
  }
}
