/// Finds the fields of an encoded `Record` and its headers. Handles only the common encodings, which all standard
/// encoders produce. For any other record the caller must use `ProduceRequestReader`, which accepts or rejects it.
enum RecordScanner {
  /// Parses the record in `content` into an empty view. Returns false if the encoding is uncommon.
  ///
  /// - Parameter trusted: whether all strings are known to be valid UTF-8. If not, only ASCII strings are accepted.
  @inline(__always)
  static func scan(
    _ content: UnsafeRawBufferPointer, trusted: Bool, maxHeaders: Int,
    into record: inout RecordView
  ) -> Bool {
    var fields = Int.max
    return scan(content, trusted: trusted, maxHeaders: maxHeaders, fields: &fields, into: &record)
  }

  /// - Parameter fields: how many more fields may be read. Returns false if the record has more.
  @inline(__always)
  static func scan(
    _ content: UnsafeRawBufferPointer, trusted: Bool, maxHeaders: Int, fields: inout Int,
    into record: inout RecordView
  ) -> Bool {
    guard let base = content.baseAddress else { return true }
    var cursor = ByteCursor(base, count: content.count)
    while let tag = cursor.byte() {
      guard fields > 0 else { return false }
      fields &-= 1
      switch tag {
      case 0x0A:
        guard let value = cursor.content() else { return false }
        record.value = value
      case 0x20:
        guard let type = cursor.varint() else { return false }
        record.type = UInt32(truncatingIfNeeded: type)
      case 0x42:
        guard let key = cursor.content() else { return false }
        record.key = key
      case 0x49:
        guard let timestamp = cursor.fixed64() else { return false }
        record.timestamp = timestamp
      case 0x52:
        let field = cursor.position - 1
        guard record.headerCount < maxHeaders, let content = cursor.canonicalContent() else {
          return false
        }
        let whole = UnsafeRawBufferPointer(start: field, count: cursor.position - field)
        guard add(header: content, in: whole, trusted: trusted, to: &record) else { return false }
      case 0x5D:
        guard let crc32c = cursor.fixed32() else { return false }
        record.crc32c = crc32c
      case 0x60:
        guard let flag = cursor.varint() else { return false }
        record.hasEmptyKey = flag != 0
      case 0x68:
        guard let flag = cursor.varint() else { return false }
        record.hasNullValue = flag != 0
      default:
        guard cursor.skipField(tag) else { return false }
      }
    }
    return true
  }

  /// Adds a header to a record's view. Returns false if the header does not directly follow the previous one, or if its
  /// encoding is not canonical: the view's header bytes are stored as they are.
  ///
  /// - Parameter field: the header with its tag and length.
  private static func add(
    header content: UnsafeRawBufferPointer, in field: UnsafeRawBufferPointer, trusted: Bool,
    to record: inout RecordView
  ) -> Bool {
    guard let header = header(content), trusted || header.name.isASCII else { return false }
    if record.headerCount == 0 {
      record.headers = field
    } else {
      guard let first = record.headers.baseAddress, let start = field.baseAddress,
        first + record.headers.count == start
      else { return false }
      record.headers = UnsafeRawBufferPointer(
        start: first, count: record.headers.count + field.count)
    }
    record.headerCount += 1
    let id: String.UTF8View = "distlog-id".utf8
    if header.name.count == id.count, header.name.elementsEqual(id, by: { $0 | 0x20 == $1 }) {
      record.mayHaveID = true
    }
    return true
  }

  /// Parses a header; nil unless the encoding is canonical: each field at most once, in order, omitted if empty, and no
  /// unknown fields.
  static func header(_ content: UnsafeRawBufferPointer) -> HeaderViews.Element? {
    let empty = UnsafeRawBufferPointer(start: nil, count: 0)
    var header = HeaderViews.Element(name: empty, value: empty)
    guard let base = content.baseAddress else { return header }
    var cursor = ByteCursor(base, count: content.count)
    var lastTag: UInt8 = 0
    while let tag = cursor.byte() {
      if tag == 0x18 {
        header.hasNullValue = true
        return header.value.isEmpty && cursor.byte() == 1 && cursor.byte() == nil ? header : nil
      }
      guard tag > lastTag, let part = cursor.canonicalContent(), !part.isEmpty else { return nil }
      switch tag {
      case 0x0A: header.name = part
      case 0x12: header.value = part
      default: return nil
      }
      lastTag = tag
    }
    return header
  }
}
