package import LogAPI
package import Protobuf

/// A consumed record that refers to the bytes of its message without copying them. Valid only as long as the message.
package struct RecordView {
  package var value = UnsafeRawBufferPointer(start: nil, count: 0)
  package var key = UnsafeRawBufferPointer(start: nil, count: 0)
  package var offset: UInt64 = 0
  package var term: UInt64 = 0
  /// The record's timestamp, in nanoseconds since 1970.
  package var timestamp: UInt64 = 0
  package var hasEmptyKey = false
  package var hasNullValue = false
  /// The serialized record. Headers are decoded from it on demand, because few consumers use them.
  private let bytes: UnsafeRawBufferPointer

  init(_ bytes: UnsafeRawBufferPointer) throws(ProtobufError) {
    self.bytes = bytes
    var reader = WireReader(bytes)
    while let tag = try reader.next() {
      switch tag {
      case .length(1): value = try reader.content()
      case .varint(2): offset = try reader.varint()
      case .varint(3): term = try reader.varint()
      case .length(8): key = try reader.content()
      case .fixed64(9): timestamp = try reader.fixed64()
      case .varint(12): hasEmptyKey = try reader.bool()
      case .varint(13): hasNullValue = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func headers() throws(ProtobufError) -> [Record.Header] {
    var headers: [Record.Header] = []
    var reader = WireReader(bytes)
    while let tag = try reader.next() {
      guard case .length(10) = tag else {
        try reader.skip(tag)
        continue
      }
      var header = Record.Header(name: "", value: [])
      var inner = try reader.nested()
      while let tag = try inner.next() {
        switch tag {
        case .length(1): header.name = try inner.string(field: 1)
        case .length(2): header.value = try inner.byteArray()
        case .varint(3): header.hasNullValue = try inner.bool()
        default: try inner.skip(tag)
        }
      }
      headers.append(header)
    }
    return headers
  }

  /// Returns a copy that does not depend on the message.
  package func copy() throws(DistlogError) -> Record {
    var record = Record(
      value: [UInt8](value), key: [UInt8](key), headers: try decodedHeaders(),
      timestamp: timestamp)
    record.offset = offset
    record.term = term
    (record.hasEmptyKey, record.hasNullValue) = (hasEmptyKey, hasNullValue)
    return record
  }
}

extension RecordView {
  /// The same record in the view that the servers use.
  package func decoded() throws(DistlogError) -> LogAPI.RecordView {
    guard let record = LogAPI.RecordView(stored: bytes) else {
      throw .unexpectedResponse("a record that is not as servers store it")
    }
    return record
  }

  /// Like `headers()`, but throws `DistlogError`.
  package func decodedHeaders() throws(DistlogError) -> [Record.Header] {
    do {
      return try headers()
    } catch {
      throw .malformedResponse("log.v1.Record", error)
    }
  }
}
