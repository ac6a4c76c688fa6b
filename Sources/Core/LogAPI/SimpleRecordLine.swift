package import JSON

/// A line of JSON that gives a record in one of the common ways, found in one pass and without allocations.
///
/// The command line and the HTTP port each have a general reader of such lines, which knows all members, and explains what is
/// wrong with a line. They try this type first. It takes only lines that mean the same to both, apart from the encoding of a
/// value or key that names none:
///
///     {"key":"aw==","value":"dg=="}
///     {"offset":0,"timestamp":"…Z","key":"aw==","term":1,"value":"dg=="}
///     {"offset":0,"time":"…Z","key":{"encoding":"text","value":"k"},"encoding":"json","value":[1]}
///
/// The key and the time may be missing, and so may the offset of the last form. For everything else it returns nil, and never
/// an error: for headers, escapes in a string, or any mistake.
package struct SimpleRecordLine {
  package enum Encoding: Sendable {
    case json
    case text
    case base64
  }

  /// A value or a key.
  package struct Field {
    /// As it stands in the line.
    fileprivate let written: UnsafeRawBufferPointer
    /// nil if the line names none.
    package let encoding: Encoding?

    package var isString: Bool { written.first == UInt8(ascii: "\"") }
  }

  package let value: Field
  package let key: Field?
  /// Whether the line has the member "term", as those of `consume --frame json` do. It then names no encoding.
  package let isPrinted: Bool
  private let timestamp: UInt64

  package init?(_ line: UnsafeRawBufferPointer) {
    guard let members = Members(line), let value = members.field else { return nil }
    (self.value, isPrinted) = (value, members.term != nil)
    let time: UnsafeRawBufferPointer? = isPrinted ? members.timestamp : members.time
    if isPrinted {
      guard members.offset != nil, members.time == nil, value.encoding == nil else { return nil }
    } else {
      guard members.timestamp == nil, value.encoding != nil || (members.offset ?? time) == nil
      else { return nil }
    }
    guard let timestamp = time == nil ? 0 : time.flatMap(Self.timestamp) else { return nil }
    self.timestamp = timestamp
    key = members.key.flatMap(Self.key)
    guard (key == nil) == (members.key == nil) else { return nil }
  }

  /// Passes the record to `body`. Returns false instead if the general reader has to decode it.
  ///
  /// - Parameters:
  ///   - implied: the encoding of a string for which the line names none. Other values are then JSON.
  ///   - buffer: holds the decoded bytes meanwhile.
  package func withRecord<Failure: Error>(
    implying implied: Encoding, in buffer: inout OutputBuffer,
    _ body: (RecordView) throws(Failure) -> Void
  ) throws(Failure) -> Bool {
    buffer.removeAll()
    guard Self.decode(value, implied, to: &buffer) else { return false }
    let valueEnd: Int = buffer.count
    if let key, !Self.decode(key, implied, to: &buffer) { return false }
    try buffer.withUnsafeBytes { bytes throws(Failure) in
      var record: RecordView = RecordView()
      record.value = UnsafeRawBufferPointer(rebasing: bytes[..<valueEnd])
      record.key = UnsafeRawBufferPointer(rebasing: bytes[valueEnd...])
      record.timestamp = timestamp
      try body(record)
    }
    return true
  }

  private static func decode(_ field: Field, _ implied: Encoding, to buffer: inout OutputBuffer)
    -> Bool
  {
    switch field.encoding ?? (field.isString ? implied : .json) {
    case .json: buffer.append(field.written)
    case .text:
      guard let content = JSONSyntax.content(ofPlainString: field.written) else { return false }
      buffer.append(content)
    case .base64:
      // A backslash is no digit, so an escape fails here.
      return field.isString && buffer.append(decodingBase64: field.written.withoutQuotes)
    }
    return true
  }

  private static func timestamp(_ text: UnsafeRawBufferPointer) -> UInt64? {
    guard let content = JSONSyntax.content(ofPlainString: text),
      let nanoseconds = CalendarTime.nanoseconds(content), nanoseconds > 0
    else { return nil }
    return UInt64(exactly: nanoseconds)
  }

  /// A string, or an object with just an encoding and a value.
  private static func key(_ text: UnsafeRawBufferPointer) -> Field? {
    if text.first == UInt8(ascii: "\"") { return Field(written: text, encoding: nil) }
    guard let members = Members(text), members.count == 2, members.encoding != nil else {
      return nil
    }
    return members.field
  }
}

/// The members of an object, as they are written.
private struct Members {
  private(set) var value: UnsafeRawBufferPointer?
  private(set) var encoding: UnsafeRawBufferPointer?
  private(set) var key: UnsafeRawBufferPointer?
  private(set) var offset: UnsafeRawBufferPointer?
  private(set) var term: UnsafeRawBufferPointer?
  private(set) var time: UnsafeRawBufferPointer?
  private(set) var timestamp: UnsafeRawBufferPointer?
  private(set) var count: Int = 0

  /// nil unless the text is an object with only these members, each at most once.
  init?(_ object: UnsafeRawBufferPointer) {
    let isKnown: Bool? = try? JSONSyntax.forEachMember(of: object) { name, value in
      add(
        UnsafeRawBufferPointer(rebasing: object[name]).withoutQuotes,
        UnsafeRawBufferPointer(rebasing: object[value]))
    }
    guard isKnown == true else { return nil }
  }

  /// The value with its encoding; nil if there is no value, or the encoding is unknown.
  var field: SimpleRecordLine.Field? {
    guard let value else { return nil }
    guard let encoding else { return .init(written: value, encoding: nil) }
    if encoding.equals(#""base64""#) { return .init(written: value, encoding: .base64) }
    if encoding.equals(#""text""#) { return .init(written: value, encoding: .text) }
    return encoding.equals(#""json""#) ? .init(written: value, encoding: .json) : nil
  }

  private mutating func add(_ name: UnsafeRawBufferPointer, _ text: UnsafeRawBufferPointer) -> Bool
  {
    count += 1
    func set(_ member: inout UnsafeRawBufferPointer?) -> Bool {
      exchange(&member, with: text) == nil
    }
    let isNumber: Bool = (0x30...0x39).contains(text[0])
    if name.equals("value") { return set(&value) }
    if name.equals("encoding") { return set(&encoding) }
    if name.equals("key") { return set(&key) }
    if name.equals("offset") { return isNumber && set(&offset) }
    if name.equals("term") { return isNumber && set(&term) }
    if name.equals("time") { return set(&time) }
    return name.equals("timestamp") && set(&timestamp)
  }
}

extension UnsafeRawBufferPointer {
  fileprivate var withoutQuotes: UnsafeRawBufferPointer { Self(rebasing: self[1..<count - 1]) }
}
