internal import LogAPI
internal import Protobuf

/// Conversions for the messages that have single records among their fields.
extension Record {
  init(_ message: LogAPI.Record) {
    self.init(value: message.value, key: message.key, timestamp: message.timestampUnixNano)
    (offset, term) = (message.offset, message.term)
    (hasEmptyKey, hasNullValue) = (message.hasEmptyKey, message.hasNullValue)
    headers = message.headers.map { field in
      var header = Header(name: field.name, value: field.value)
      header.hasNullValue = field.hasNullValue
      return header
    }
  }

  var message: LogAPI.Record {
    var message = LogAPI.Record()
    (message.value, message.key, message.timestampUnixNano) = (value, key, timestamp)
    (message.hasEmptyKey, message.hasNullValue) = (hasEmptyKey, hasNullValue)
    message.headers = headers.map { header in
      var field = LogAPI.Header()
      (field.name, field.value, field.hasNullValue) = (
        header.name, header.value, header.hasNullValue
      )
      return field
    }
    return message
  }

  /// For code that prints records.
  package func withView(_ body: (borrowing RecordView) throws -> Void) throws {
    var message: LogAPI.Record = message
    (message.offset, message.term) = (offset, term)
    try message.serialized().withUnsafeBytes { try body(RecordView($0)) }
  }
}
