/// Decoder for the fields of one protobuf message.
///
/// Call `next()` for a tag, then the method for its type, or `skip`. Lengths are checked against the remaining bytes
/// before memory is allocated.
///
/// A reader holds a raw pointer, so it is only valid inside `withUnsafeBytes`. To store a safe `RawSpan` instead, a
/// struct needs the experimental feature `Lifetimes` (Swift 6.3).
@usableFromInline package struct WireReader {
  /// Maximum nesting depth of messages and groups, not counting the outermost message.
  @usableFromInline package static let maxDepth = 100

  @usableFromInline let bytes: UnsafeRawBufferPointer
  @usableFromInline var position = 0
  @usableFromInline let depth: Int

  /// Creates a reader for a message that may contain nested messages up to `depth`. The bytes must outlive the reader.
  @inlinable
  package init(_ bytes: UnsafeRawBufferPointer, depth: Int = WireReader.maxDepth) {
    self.bytes = bytes
    self.depth = depth
  }

  @inlinable
  package var isAtEnd: Bool { position == bytes.count }

  @inlinable
  var remaining: Int { bytes.count - position }

  /// Reads the tag of the next field; nil at the end of the message.
  @inlinable
  package mutating func next() throws(ProtobufError) -> WireTag? {
    guard !isAtEnd else { return nil }
    let tag = try tag()
    if case .endGroup = tag { throw .unmatchedGroup }
    return tag
  }

  @inlinable
  mutating func tag() throws(ProtobufError) -> WireTag {
    let start = position
    let encoded = try varint()
    // A tag is a 32-bit varint: at most five bytes, even with padding.
    guard position - start <= 5 else { throw .invalidTag }
    guard let tag = WireTag(encoded: encoded) else { throw .invalidTag }
    return tag
  }

  // MARK: - Values

  @inlinable
  package mutating func varint() throws(ProtobufError) -> UInt64 {
    guard let base = bytes.baseAddress else { throw .truncated }
    let (value, used) = Varint.read(base + position, limit: remaining)
    guard used > 0 else { throw remaining < Varint.maxSize ? .truncated : .malformedVarint }
    position += used
    return value
  }

  /// Reads a `uint32`. Higher bits are dropped, as protobuf requires.
  @inlinable
  package mutating func uint32() throws(ProtobufError) -> UInt32 {
    UInt32(truncatingIfNeeded: try varint())
  }

  /// Reads an `int32` or enum. Higher bits are dropped, as protobuf requires.
  @inlinable
  package mutating func int32() throws(ProtobufError) -> Int32 {
    Int32(truncatingIfNeeded: try varint())
  }

  @inlinable
  package mutating func int64() throws(ProtobufError) -> Int64 {
    Int64(bitPattern: try varint())
  }

  @inlinable
  package mutating func sint32() throws(ProtobufError) -> Int32 {
    Int32(truncatingIfNeeded: Varint.unZigZag(UInt64(try uint32())))
  }

  @inlinable
  package mutating func sint64() throws(ProtobufError) -> Int64 {
    Varint.unZigZag(try varint())
  }

  @inlinable
  package mutating func bool() throws(ProtobufError) -> Bool {
    try varint() != 0
  }

  @inlinable
  package mutating func fixed32() throws(ProtobufError) -> UInt32 {
    let part = try take(4)
    return UInt32(littleEndian: part.loadUnaligned(as: UInt32.self))
  }

  @inlinable
  package mutating func fixed64() throws(ProtobufError) -> UInt64 {
    let part = try take(8)
    return UInt64(littleEndian: part.loadUnaligned(as: UInt64.self))
  }

  @inlinable
  package mutating func byteArray() throws(ProtobufError) -> [UInt8] {
    [UInt8](try content())
  }

  /// Reads a `string`. `field` is the field number that the error names if the bytes are not valid UTF-8.
  @usableFromInline
  package mutating func string(field: UInt32) throws(ProtobufError) -> String {
    let content = try content()
    guard !content.isEmpty else { return "" }
    // `init(validating:)` is not specialized, and slow.
    if content.allSatisfy({ $0 < 0x80 }) { return String(decoding: content, as: UTF8.self) }
    guard let text = String(validating: content, as: UTF8.self) else {
      throw .invalidUTF8(field: field)
    }
    return text
  }

  /// Reads a length-delimited field without copying its bytes.
  @inlinable
  package mutating func content() throws(ProtobufError) -> UnsafeRawBufferPointer {
    let start = position
    let length = try varint()
    // A length is a 32-bit varint: at most five bytes, even with padding.
    guard position - start <= 5 else { throw .malformedVarint }
    guard length <= UInt64(remaining) else { throw .truncated }
    return try take(Int(length))
  }

  // MARK: - Nesting

  /// Reads a singular message field and merges it into `message`, as protobuf requires for repeated occurrences.
  @inlinable
  package mutating func message<Message: ProtobufMessage>(
    into message: inout Message?
  ) throws(ProtobufError) {
    // Move the message out of the optional: otherwise it would be copied each time the field occurs.
    var merged = message.take() ?? Message()
    try read(&merged)
    message = merged
  }

  /// Reads one element of a repeated message field.
  @inlinable
  package mutating func message<Message: ProtobufMessage>(
    appendingTo messages: inout [Message]
  ) throws(ProtobufError) {
    var message = Message()
    try read(&message)
    messages.append(message)
  }

  @inlinable
  mutating func read<Message: ProtobufMessage>(
    _ message: inout Message
  ) throws(ProtobufError) {
    var inner = try nested()
    try message.merge(from: &inner)
  }

  /// Returns a reader for the nested message at this position.
  @inlinable
  package mutating func nested() throws(ProtobufError) -> WireReader {
    let content = try content()
    guard depth > 0 else { throw .tooDeep }
    return WireReader(content, depth: depth - 1)
  }

  /// Reads a packed repeated field; `body` reads one value.
  @inlinable
  package mutating func packed(
    _ body: (inout WireReader) throws(ProtobufError) -> Void
  ) throws(ProtobufError) {
    var inner = WireReader(try content(), depth: depth)
    while !inner.isAtEnd { try body(&inner) }
  }

  /// Reads one occurrence of a repeated `uint32` or `uint64` field, which a sender may pack or not.
  @inlinable
  package mutating func varints<Value: FixedWidthInteger>(
    _ tag: WireTag, appendingTo values: inout [Value]
  ) throws(ProtobufError) {
    guard case .length = tag else { return values.append(Value(truncatingIfNeeded: try varint())) }
    try packed { reader throws(ProtobufError) in
      values.append(Value(truncatingIfNeeded: try reader.varint()))
    }
  }

  // MARK: - Skipping

  @usableFromInline
  package mutating func skip(_ tag: WireTag) throws(ProtobufError) {
    switch tag {
    case .varint: _ = try varint()
    case .fixed64: _ = try take(8)
    case .length: _ = try content()
    case .fixed32: _ = try take(4)
    case .endGroup: throw .unmatchedGroup
    case .startGroup(let number): try skipGroup(number)
    }
  }

  /// Skips a group without recursion, because deeply nested groups from an untrusted sender could overflow the stack.
  private mutating func skipGroup(_ number: UInt32) throws(ProtobufError) {
    var open = [number]
    guard depth > 0 else { throw .tooDeep }
    while let innermost = open.last {
      switch try tag() {
      case .startGroup(let number):
        guard open.count < depth else { throw .tooDeep }
        open.append(number)
      case .endGroup(let number):
        guard number == innermost else { throw .unmatchedGroup }
        open.removeLast()
      case let other:
        try skip(other)
      }
    }
  }

  @inlinable
  mutating func take(_ count: Int) throws(ProtobufError) -> UnsafeRawBufferPointer {
    guard count <= remaining else { throw .truncated }
    defer { position += count }
    return UnsafeRawBufferPointer(rebasing: bytes[position..<position + count])
  }
}
