/// Reads the primitive types of Kafka's protocol from one request, without its size prefix.
///
/// Memory is allocated only for bytes that are present, never for a stated length or count.
package struct KafkaReader: Sendable {
  /// For all arrays of a request together, since a decoded element is larger than its encoding. Enough for all
  /// logs of a cluster, each as a topic with one partition.
  package static let maxElements = 250_000

  /// The array elements announced so far.
  package private(set) var elementCount = 0
  /// Whether lengths are compact, and structures end with tagged fields.
  var isFlexible: Bool = false
  private let frame: ArraySlice<UInt8>
  private var position: Int

  package init(_ frame: ArraySlice<UInt8>) {
    self.frame = frame
    position = frame.startIndex
  }

  package init(_ frame: [UInt8]) { self.init(frame[...]) }

  package var remaining: Int { frame.endIndex - position }

  package mutating func int8() throws(KafkaWireError) -> Int8 { try integer() }
  package mutating func int16() throws(KafkaWireError) -> Int16 { try integer() }
  package mutating func int32() throws(KafkaWireError) -> Int32 { try integer() }
  package mutating func int64() throws(KafkaWireError) -> Int64 { try integer() }

  package mutating func read<Value: KafkaValue>(_: Value.Type = Value.self, version: Int16 = 0)
    throws(KafkaWireError) -> Value
  {
    try KafkaCoder.read(from: &self, version: version)
  }

  mutating func nullableString() throws(KafkaWireError) -> String? {
    let length: Int = try isFlexible ? unsignedVarint() - 1 : Int(int16())
    guard length != -1 else { return nil }
    guard length <= Int16.max else { throw .stringTooLong(length) }
    let content: ArraySlice<UInt8> = try take(length)
    // `init(validating:)` is not specialized, and slow to start.
    if length <= 64, content.allSatisfy({ $0 < 0x80 }) {
      return String(decoding: content, as: UTF8.self)
    }
    guard let text = String(validating: content, as: UTF8.self) else { throw .invalidUTF8 }
    return text
  }

  /// Shares the storage of the request.
  package mutating func nullableSlice() throws(KafkaWireError) -> ArraySlice<UInt8>? {
    let count = try length()
    return count == -1 ? nil : try take(count)
  }

  /// Nil for a null array.
  mutating func arrayLength() throws(KafkaWireError) -> Int? {
    let count: Int = try length()
    guard count != -1 else { return nil }
    try admit(elements: count)
    return count
  }

  mutating func skipTaggedFields() throws(KafkaWireError) {
    guard isFlexible else { return }
    let count = try unsignedVarint()
    try admit(elements: count)
    for _ in 0..<count {
      _ = try unsignedVarint()
      _ = try take(unsignedVarint())
    }
  }

  mutating func take(_ length: Int) throws(KafkaWireError) -> ArraySlice<UInt8> {
    try require(length)
    defer { position += length }
    return frame[position..<position + length]
  }

  /// Of bytes or an array.
  private mutating func length() throws(KafkaWireError) -> Int {
    try isFlexible ? unsignedVarint() - 1 : Int(int32())
  }

  private func require(_ length: Int) throws(KafkaWireError) {
    guard length >= 0 else { throw .negativeLength(length) }
    guard length <= remaining else { throw .truncated(needed: length, remaining: remaining) }
  }

  private mutating func admit(elements count: Int) throws(KafkaWireError) {
    try require(count)
    elementCount += count
    guard elementCount <= Self.maxElements else { throw .tooManyElements(limit: Self.maxElements) }
  }

  mutating func integer<Value: FixedWidthInteger & BitwiseCopyable>() throws(KafkaWireError)
    -> Value
  {
    let bytes = try take(MemoryLayout<Value>.size)
    return Value(bigEndian: bytes.withUnsafeBytes { $0.loadUnaligned(as: Value.self) })
  }

  private mutating func unsignedVarint() throws(KafkaWireError) -> Int {
    var value = 0
    for shift in stride(from: 0, to: 32, by: 7) {
      let byte = try int8()
      value |= Int(byte & 0x7f) << shift
      if byte >= 0 { return value }
    }
    throw .invalidVarint
  }
}
