package import LogAPI
import Protobuf

/// The valid records of one append, in one buffer. For protocols whose requests do not contain records as they are stored.
/// Any thread may fill it, so that the event loop only has to copy them.
package struct CheckedRecords: Sendable {
  /// Where a record's parts are in `bytes`, and its other fields.
  private struct Entry {
    let value: Range<Int>
    let key: Range<Int>
    let headers: Range<Int>
    let headerCount: Int
    let timestamp: UInt64
    let type: UInt32
    let crc32c: UInt32
    let hasEmptyKey: Bool
    let hasNullValue: Bool

    func view(in bytes: UnsafeRawBufferPointer) -> RecordView {
      var view = RecordView()
      view.value = UnsafeRawBufferPointer(rebasing: bytes[value])
      view.key = UnsafeRawBufferPointer(rebasing: bytes[key])
      view.headers = UnsafeRawBufferPointer(rebasing: bytes[headers])
      view.headerCount = headerCount
      view.timestamp = timestamp
      view.type = type
      view.crc32c = crc32c
      (view.hasEmptyKey, view.hasNullValue) = (hasEmptyKey, hasNullValue)
      return view
    }
  }

  private let validator: RequestValidator
  private var bytes: [UInt8] = []
  private var entries: [Entry] = []
  /// Whether their log must be a queue.
  package var needsQueue: Bool = false
  /// They are stored only if all of these hold. The caller checks the right `consume`.
  package var guards: [Guard] = []
  private(set) var hasID: Bool = false

  package init(_ validator: RequestValidator) { self.validator = validator }

  package var count: Int { entries.count }

  package mutating func add(_ record: Record) throws(OperationError) {
    // Headers are stored as the fields of a record that has nothing else.
    var headers = Record()
    headers.headers = record.headers
    for (place, header) in record.headers.enumerated() where header.hasNullValue {
      headers.headers[place].hasNullValue = header.value.isEmpty
    }
    try add(
      Entry(
        value: copy(record.value), key: copy(record.key),
        headers: copy(record.headers.isEmpty ? [] : headers.serialized()),
        headerCount: record.headers.count, timestamp: record.timestampUnixNano, type: record.type,
        crc32c: record.crc32c, hasEmptyKey: record.hasEmptyKey, hasNullValue: record.hasNullValue))
    hasID = hasID || record.headers.contains { $0.name.lowercased() == "distlog-id" }
  }

  /// Adds a record that has no headers.
  package mutating func add(_ record: RecordView) throws(OperationError) {
    precondition(record.headerCount == 0, "the record has \(record.headerCount) headers")
    try add(
      Entry(
        value: copy(record.value), key: copy(record.key), headers: 0..<0, headerCount: 0,
        timestamp: record.timestamp, type: record.type, crc32c: record.crc32c,
        hasEmptyKey: record.hasEmptyKey, hasNullValue: record.hasNullValue))
  }

  /// Makes room for records with so many bytes in all.
  package mutating func reserve(bytes count: Int) { bytes.reserveCapacity(count) }

  private mutating func add(_ entry: Entry) throws(OperationError) {
    if let refusal = validator.refusal(ofCount: count + 1) { throw refusal }
    if let refusal = bytes.withUnsafeBytes({ validator.refusal(of: entry.view(in: $0), at: nil) }) {
      throw refusal
    }
    entries.append(entry)
  }

  func withViews<Value>(_ body: ([RecordView]) -> Value) -> Value {
    bytes.withUnsafeBytes { bytes in body(entries.map { $0.view(in: bytes) }) }
  }

  private mutating func copy(_ part: some Collection<UInt8>) -> Range<Int> {
    bytes += part
    return bytes.count - part.count..<bytes.count
  }
}
