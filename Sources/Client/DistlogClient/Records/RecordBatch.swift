internal import LogAPI
package import Protobuf

/// The records of one response message, and the log's offsets when the server sent it.
public struct RecordBatch: Sendable {
  /// A serialized log.v1.ConsumeResponse.
  private let message: [UInt8]
  /// Number of records. If 0, the message only says how far the server has read, or how many records were deleted.
  public private(set) var count = 0
  /// The offset at which to continue after this batch.
  public private(set) var nextOffset: UInt64 = 0
  /// The log's end offset: the offset that the next record gets.
  public private(set) var endOffset: UInt64 = 0
  /// The offset of the oldest record in the log.
  public private(set) var startOffset: UInt64 = 0
  /// Number of records before this batch that the read skipped, because they were already deleted.
  public private(set) var lostRecords: UInt64 = 0
  /// In a read of several logs: the log of the records and offsets.
  public private(set) var log = ""
  /// In a read of several logs: the value for `ConsumeOptions.position` with which a later read goes on after this batch.
  public private(set) var position: [UInt8] = []
  /// Differs for each log that has had this name; 0 for the default log. See `ConsumeOptions.logID`.
  public private(set) var logID: UInt64 = 0
  /// In a read of several logs: why it goes on without records of `log`, or of any logs if that is empty; see
  /// `ConsumeOptions.lost`. `lostRecords` is then 1 for an unknown number, or 0 if a deleted log was read to its end.
  public private(set) var gap: Gap?
  /// With `ConsumeOptions.wantsGuard`: the guard for a write that depends on this batch and the earlier ones.
  public internal(set) var `guard`: Guard?
  /// The number of partitions of the log's topic; may be 0 if it has only one.
  private(set) var partitions: UInt32 = 0
  /// Whether the server gets no new records at the moment.
  private(set) var isStalled = false
  /// The id of the transaction that the read waits for, if any.
  private(set) var openTransaction: String = ""
  /// Belongs to `nextOffset`: a restore or a recovery may use that offset again.
  package private(set) var history: UInt64 = 0

  /// Size of the message in bytes. The server may send as many again when the batch is consumed.
  package var messageBytes: Int { message.count }

  /// Copies a message and parses it, except for the content of its records.
  package init(copying bytes: UnsafeRawBufferPointer) throws(ProtobufError) {
    message = [UInt8](bytes)
    var reader = WireReader(bytes)
    while let tag = try reader.next() {
      switch tag {
      case .length(2), .length(8):
        _ = try reader.content()
        count += 1
      case .varint(9): nextOffset = try reader.varint()
      case .varint(10): endOffset = try reader.varint()
      case .varint(11): startOffset = try reader.varint()
      case .varint(13): lostRecords = try reader.varint()
      case .length(14): log = try reader.string(field: 14)
      case .length(15): position = try reader.byteArray()
      case .varint(16): isStalled = try reader.bool()
      case .varint(17): logID = try reader.varint()
      case .length(18): gap = Gap(rawValue: try reader.string(field: 18))
      case .varint(19): partitions = UInt32(truncatingIfNeeded: try reader.varint())
      case .length(20): openTransaction = try reader.string(field: 20)
      case .length(22):
        var seen: LogAPI.Guard?
        try reader.message(into: &seen)
        self.guard = seen.map { Guard($0) }
      case .varint(30): history = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  /// Calls `body` with each record in order, without copying it, until `body` returns false.
  package func forEach(
    _ body: (borrowing RecordView) throws(DistlogError) -> Bool
  ) throws(DistlogError) {
    try message.span.bytes.withUnsafeBytes { bytes throws(DistlogError) in
      var reader = WireReader(bytes)
      while let view = try Self.nextRecord(&reader) {
        guard try body(view) else { return }
      }
    }
  }

  /// Returns copies of the records, in order.
  public func records() throws(DistlogError) -> [Record] {
    var records: [Record] = []
    records.reserveCapacity(count)
    try forEach { view throws(DistlogError) in
      records.append(try view.copy())
      return true
    }
    if partitions > 0, !log.isEmpty {
      let partition: UInt32 = UInt32(LogName.split(log).partition)
      for index in records.indices { records[index].partition = partition }
    }
    return records
  }

  private static func nextRecord(
    _ reader: inout WireReader
  ) throws(DistlogError) -> RecordView? {
    do {
      while let tag = try reader.next() {
        switch tag {
        case .length(2), .length(8): return try RecordView(try reader.content())
        default: try reader.skip(tag)
        }
      }
      return nil
    } catch {
      throw .malformedResponse("log.v1.ConsumeResponse", error)
    }
  }
}
