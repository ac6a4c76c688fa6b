/// Writes the primitive types of Kafka's protocol into one frame with a size prefix.
package struct KafkaWriter: Sendable {
  /// From this size a field of bytes becomes a chunk of its own, and is not copied.
  private static let minSharedBytes = 4096
  static let prefixBytes = 4
  /// For a `KafkaCoder` that reads. It allocates nothing.
  static let unused: KafkaWriter = KafkaWriter(chunks: [])

  /// Whether lengths are compact, and structures end with tagged fields.
  private let isFlexible: Bool
  private var chunks: [[UInt8]] = []
  private var current: [UInt8] = []

  package init(isFlexible: Bool = false) {
    self.isFlexible = isFlexible
    current.reserveCapacity(128)
    integer(Int32(0))
  }

  private init(chunks: [[UInt8]]) { (isFlexible, self.chunks) = (false, chunks) }

  /// Cuts text at the format's 32,767 bytes, which an error message that quotes a name can exceed.
  package mutating func string(_ value: String) {
    var utf8 = value.utf8.prefix(Int(Int16.max) + 1)
    if utf8.count > Int16.max {
      while let last = utf8.popLast(), UTF8.isContinuation(last) {}
    }
    stringLength(utf8.count)
    current.append(contentsOf: utf8)
  }

  mutating func nullableString(_ value: String?) {
    if let value { string(value) } else { stringLength(-1) }
  }

  mutating func bytes(_ value: [UInt8]) {
    length(value.count)
    if value.count < Self.minSharedBytes {
      current += value
    } else {
      chunks += [current, value]
      current = []
    }
  }

  /// The frame, as chunks to send in order.
  package consuming func finish() -> [[UInt8]] {
    if !current.isEmpty { chunks.append(exchange(&current, with: [])) }
    let size = Int32(chunks.reduce(0) { $0 + $1.count } - Self.prefixBytes)
    chunks[0].withUnsafeMutableBytes { $0.storeBytes(of: size.bigEndian, as: Int32.self) }
    return chunks
  }

  mutating func noTaggedFields() { if isFlexible { current.append(0) } }

  /// Of bytes or an array.
  mutating func length(_ length: Int) {
    if isFlexible { compactLength(length) } else { integer(Int32(length)) }
  }

  private mutating func stringLength(_ length: Int) {
    if isFlexible { compactLength(length) } else { integer(Int16(length)) }
  }

  private mutating func compactLength(_ length: Int) {
    var rest = length + 1
    while rest >= 0x80 {
      current.append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    current.append(UInt8(rest))
  }

  mutating func integer(_ value: some FixedWidthInteger) {
    withUnsafeBytes(of: value.bigEndian) { current.append(contentsOf: $0) }
  }
}
