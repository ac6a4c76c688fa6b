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

  package mutating func bool() throws(KafkaWireError) -> Bool { try int8() != 0 }
  package mutating func int8() throws(KafkaWireError) -> Int8 { try integer() }
  package mutating func int16() throws(KafkaWireError) -> Int16 { try integer() }
  package mutating func int32() throws(KafkaWireError) -> Int32 { try integer() }
  package mutating func int64() throws(KafkaWireError) -> Int64 { try integer() }

  package mutating func string() throws(KafkaWireError) -> String { try text(stringLength()) }

  package mutating func nullableString() throws(KafkaWireError) -> String? {
    let length = try stringLength()
    return length == -1 ? nil : try text(length)
  }

  /// A copy, so that keeping it does not keep the request.
  package mutating func bytes() throws(KafkaWireError) -> [UInt8] {
    Array(try take(length()))
  }

  /// Shares the storage of the request.
  package mutating func nullableSlice() throws(KafkaWireError) -> ArraySlice<UInt8>? {
    let count = try length()
    return count == -1 ? nil : try take(count)
  }

  package mutating func array<Element: KafkaDecodable>(version: Int16) throws(KafkaWireError)
    -> [Element]
  {
    try elements(length(), version: version)
  }

  package mutating func nullableArray<Element: KafkaDecodable>(version: Int16)
    throws(KafkaWireError) -> [Element]?
  {
    let count = try length()
    return count == -1 ? nil : try elements(count, version: version)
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

  private mutating func stringLength() throws(KafkaWireError) -> Int {
    try isFlexible ? unsignedVarint() - 1 : Int(int16())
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

  private mutating func elements<Element: KafkaDecodable>(_ count: Int, version: Int16)
    throws(KafkaWireError) -> [Element]
  {
    try admit(elements: count)
    var elements: [Element] = []
    for _ in 0..<count { elements.append(try Element(from: &self, version: version)) }
    return elements
  }

  private mutating func text(_ length: Int) throws(KafkaWireError) -> String {
    guard let text = String(validating: try take(length), as: UTF8.self) else { throw .invalidUTF8 }
    return text
  }

  private mutating func integer<Value: FixedWidthInteger & BitwiseCopyable>() throws(KafkaWireError)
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
