import Protobuf

/// One of protobuf's ten integer types.
package struct IntegerKind: Sendable {
  enum Encoding {
    case varint
    case zigZag
    case fixed
  }

  static let ofEnums: IntegerKind = .init(bits: 32, isSigned: true, encoding: .varint)

  package let bits: Int
  package let isSigned: Bool
  let encoding: Encoding

  package var range: ClosedRange<Int128> {
    let count: Int128 = 1 << bits
    return isSigned ? (-count / 2)...(count / 2 - 1) : 0...(count - 1)
  }

  /// The number that the bits of a field mean.
  func value(of raw: UInt64) -> Int128 {
    let kept: UInt64 = bits == 32 ? raw & 0xFFFF_FFFF : raw
    if encoding == .zigZag { return Int128(Varint.unZigZag(kept)) }
    guard isSigned else { return Int128(kept) }
    return bits == 32 ? Int128(Int32(truncatingIfNeeded: kept)) : Int128(Int64(bitPattern: kept))
  }

  /// - Parameter value: within `range`.
  func write(_ value: Int128, field: UInt32, always: Bool, to writer: inout WireWriter) {
    switch encoding {
    case .varint: writer.signed(field, value, always: always)
    case .zigZag: writer.zigZag(field, Int64(value), always: always)
    case .fixed where bits == 32:
      writer.fixed32(field, UInt32(truncatingIfNeeded: value), always: always)
    case .fixed: writer.fixed64(field, UInt64(truncatingIfNeeded: value), always: always)
    }
  }

  /// Reads `15`, `15.0` or `1.5e1` without rounding. Nil unless that is a whole number within `range`.
  func parse(_ text: [UInt8]) -> Int128? {
    let isNegative: Bool = text.first == UInt8(ascii: "-")
    let halves: [ArraySlice<UInt8>] = text.dropFirst(isNegative ? 1 : 0)
      .split(maxSplits: 1, omittingEmptySubsequences: false) { $0 | 0x20 == UInt8(ascii: "e") }
    let parts: [ArraySlice<UInt8>] = halves[0].split(
      separator: UInt8(ascii: "."), maxSplits: 1, omittingEmptySubsequences: false)
    guard parts.allSatisfy({ !$0.isEmpty && $0.allSatisfy { (0x30...0x39).contains($0) } }),
      let exponent = halves.count == 1 ? 0 : Int32(String(decoding: halves[1], as: UTF8.self))
    else { return nil }
    var digits: ArraySlice<UInt8> = Array(parts.joined()).drop { $0 == 0x30 }
    guard !digits.isEmpty else { return 0 }
    var zeros = Int(exponent) - (parts.count == 2 ? parts[1].count : 0)
    while digits.last == 0x30 { (digits, zeros) = (digits.dropLast(), zeros + 1) }
    // 2^64 has 20 digits.
    guard zeros >= 0, digits.count + zeros <= 20 else { return nil }
    var value: Int128 = digits.reduce(0) { $0 * 10 + Int128($1 - 0x30) }
    for _ in 0..<zeros { value *= 10 }
    if isNegative { value.negate() }
    return range.contains(value) ? value : nil
  }
}
