/// A view of one record, valid as long as the bytes of its batch are.
package struct KafkaRecord {
  /// The headers in order. They were validated with the record.
  package struct Headers: Sequence, IteratorProtocol {
    /// How many `next` has yet to return.
    package internal(set) var count: Int
    var fields: RecordFieldReader

    package var isEmpty: Bool { count == 0 }

    package mutating func next() -> KafkaHeader? {
      guard count > 0 else { return nil }
      count -= 1
      return try? fields.header()
    }
  }

  /// Milliseconds since 1970, or -1 for none.
  package let timestamp: Int64
  package let key: UnsafeRawBufferPointer?
  package let value: UnsafeRawBufferPointer?
  package let headers: Headers
}

/// A view of one header of a record.
package struct KafkaHeader {
  /// UTF-8.
  package var key: UnsafeRawBufferPointer
  package var value: UnsafeRawBufferPointer?

  package init(key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer?) {
    self.key = key
    self.value = value
  }
}
