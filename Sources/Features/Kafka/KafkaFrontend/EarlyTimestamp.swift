import CommitLog
import LogAPI
import Protobuf

/// Stores a Kafka timestamp from before 1970, for which a record's unsigned time has no value.
///
/// The record gets the earliest time, which searches and the other ports go by. Its milliseconds follow in a further field.
enum EarlyTimestamp {
  /// In milliseconds: the year 1677, the earliest for clients that count nanoseconds in 64 bits.
  static let earliest: Int64 = .min / 1_000_000
  /// The time of such a record, in nanoseconds. 0 would ask for the time of the append.
  static let storedTime: UInt64 = 1

  /// Passes `body` the record with the field, which is number 15 of the stored log.v1.Record.
  static func add(_ milliseconds: Int64, to fields: RecordFields, _ body: (RecordFields) -> Void) {
    var writer = WireWriter()
    writer.fixed64(15, UInt64(bitPattern: milliseconds))
    let tail: [UInt8] = Array(fields.headers) + writer.withUnsafeBytes { Array($0) }
    tail.withUnsafeBytes {
      var extended: RecordFields = fields
      extended.headers = $0
      body(extended)
    }
  }

  /// Nil if the stored record has no such field.
  fileprivate static func find(in stored: UnsafeRawBufferPointer) throws(ProtobufError) -> Int64? {
    var reader = WireReader(stored)
    while let tag = try reader.next() {
      if case .fixed64(15) = tag { return Int64(bitPattern: try reader.fixed64()) }
      try reader.skip(tag)
    }
    return nil
  }
}

extension RecordView {
  /// The timestamp for Kafka's clients.
  /// - Parameter stored: the bytes of which this is the view.
  @inline(__always)
  func milliseconds(in stored: UnsafeRawBufferPointer) -> Int64 {
    guard timestamp == EarlyTimestamp.storedTime else { return Int64(timestamp / 1_000_000) }
    return (try? EarlyTimestamp.find(in: stored)) ?? 0
  }
}
