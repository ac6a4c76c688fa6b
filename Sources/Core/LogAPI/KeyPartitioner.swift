/// How a record's key chooses its partition: `log.v1.Partitioner`. An open enum, as in proto3.
@usableFromInline package struct KeyPartitioner: RawRepresentable, Hashable, Sendable {
  @usableFromInline package var rawValue: Int32

  @inlinable package init(rawValue: Int32) { self.rawValue = rawValue }

  @inlinable package static func == (left: KeyPartitioner, right: KeyPartitioner) -> Bool {
    left.rawValue == right.rawValue
  }

  @inlinable package static var unspecified: KeyPartitioner { KeyPartitioner(rawValue: 0) }
  /// The default of Kafka's Java client.
  package static var murmur2: KeyPartitioner { KeyPartitioner(rawValue: 1) }
  /// The default of librdkafka, `consistent_random`.
  package static var crc32: KeyPartitioner { KeyPartitioner(rawValue: 2) }

  /// May follow the topic's name in a request with a partitioner. Servers that would ignore the partitioner refuse such a name.
  package static let nameSuffix: String = "@key"

  package init?(name: String) {
    switch name {
    case "murmur2": self = .murmur2
    case "crc32": self = .crc32
    default: return nil
    }
  }

  package var isKnown: Bool { self == .murmur2 || self == .crc32 }

  /// A key's partition is this modulo their number; nil if any will do. Java hashes an empty key, and librdkafka treats it
  /// as missing.
  package func hash(of key: UnsafeRawBufferPointer, hasEmptyKey: Bool) -> UInt32? {
    guard self == .murmur2 else { return key.isEmpty ? nil : Self.checksum(of: key) }
    return key.isEmpty && !hasEmptyKey ? nil : Self.murmurHash(of: key) & 0x7FFF_FFFF
  }

  /// MurmurHash2 of 32 bits, with Kafka's seed.
  private static func murmurHash(of key: UnsafeRawBufferPointer) -> UInt32 {
    let factor: UInt32 = 0x5BD1_E995
    let whole: Int = key.count & ~3
    var hash: UInt32 = 0x9747_B28C ^ UInt32(truncatingIfNeeded: key.count)
    for start in stride(from: 0, to: whole, by: 4) {
      let word: UInt32 = key.loadUnaligned(fromByteOffset: start, as: UInt32.self).littleEndian
      let mixed: UInt32 = word &* factor
      hash = (hash &* factor) ^ ((mixed ^ (mixed >> 24)) &* factor)
    }
    for place in whole..<key.count { hash ^= UInt32(key[place]) << (8 * (place - whole)) }
    if whole < key.count { hash &*= factor }
    hash = (hash ^ (hash >> 13)) &* factor
    return hash ^ (hash >> 15)
  }

  /// The CRC-32 of RFC 1952, not the CRC-32C of records.
  private static func checksum(of key: UnsafeRawBufferPointer) -> UInt32 {
    let table: [UInt32] = remainders
    var sum: UInt32 = .max
    for byte in key { sum = table[Int(UInt8(truncatingIfNeeded: sum) ^ byte)] ^ (sum >> 8) }
    return ~sum
  }

  private static let remainders: [UInt32] = (0..<256).map { (byte: UInt32) -> UInt32 in
    var rest: UInt32 = byte
    for _ in 0..<8 { rest = (rest >> 1) ^ (rest & 1 == 0 ? 0 : 0xEDB8_8320) }
    return rest
  }
}
