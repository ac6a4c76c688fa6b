/// Base64 (RFC 4648). Text is decoded with or without its padding.
///
/// Both directions use tables, so that their loops have no branch that depends on the data. Encoding looks up two digits at
/// once. Decoding looks up the bits that each digit has in its group of four, and with them the digit's class. It collects the
/// classes, and compares them with the alphabet only at the end.
package enum Base64 {
  /// The digits for 62 and 63.
  package enum Alphabet: Sendable {
    /// `+` and `/` (section 4).
    case standard
    /// `-` and `_` (section 5).
    case urlSafe
    /// Reads both, as parsers of protobuf's JSON form must. Writes the standard one.
    case either
  }

  package static func encode(
    _ bytes: [UInt8], alphabet: Alphabet = .standard, isPadded: Bool = false
  ) -> String {
    String(unsafeUninitializedCapacity: paddedCount(of: bytes.count)) { text in
      bytes.withUnsafeBytes { encode($0, alphabet: alphabet, into: .init(text)) }
      return isPadded ? paddedCount(of: bytes.count) : (bytes.count * 4 + 2) / 3
    }
  }

  /// Decodes base64. nil for a character outside the alphabet, misplaced padding, or an impossible length.
  package static func decode(_ text: some StringProtocol, alphabet: Alphabet = .standard)
    -> [UInt8]?
  {
    var text: String = String(text)
    return text.withUTF8 { decode(UnsafeRawBufferPointer($0), alphabet: alphabet) }
  }

  package static func decode(_ text: UnsafeRawBufferPointer, alphabet: Alphabet = .standard)
    -> [UInt8]?
  {
    var written: Int?
    let bytes: [UInt8] = Array(unsafeUninitializedCapacity: space(toDecode: text.count)) {
      written = decode(text, alphabet: alphabet, into: .init($0))
      $1 = written ?? 0
    }
    return written == nil ? nil : bytes
  }

  // MARK: Into the caller's memory

  /// The length of the text for so many bytes, with its padding.
  package static func paddedCount(of byteCount: Int) -> Int { (byteCount + 2) / 3 * 4 }

  /// The memory that decoding needs. It writes past the bytes that it returns.
  package static func space(toDecode digitCount: Int) -> Int { digitCount / 4 * 3 + 4 }

  /// Writes the text with its padding.
  package static func encode(
    _ bytes: UnsafeRawBufferPointer, alphabet: Alphabet = .standard,
    into text: UnsafeMutableRawBufferPointer
  ) {
    precondition(text.count >= paddedCount(of: bytes.count), "no space for \(bytes.count) bytes")
    guard var source = bytes.baseAddress, var target = text.baseAddress else { return }
    let end: UnsafeRawPointer = source + bytes.count
    (alphabet == .urlSafe ? urlSafePairs : standardPairs).withUnsafeBufferPointer { pairs in
      /// Writes four digits for the lowest 24 bits.
      func put(_ group: UInt64) {
        let (high, low) = (pairs[Int(group >> 12 & 0xFFF)], pairs[Int(group & 0xFFF)])
        target.storeBytes(of: high, as: UInt16.self)
        target.storeBytes(of: low, toByteOffset: 2, as: UInt16.self)
        target += 4
      }
      while end - source >= 8 {
        let word: UInt64 = source.loadUnaligned(as: UInt64.self).bigEndian
        put(word >> 40)
        put(word >> 16)
        source += 6
      }
      while source < end {
        let present: Int = min(3, end - source)
        var group: UInt64 = 0
        for place in 0..<present {
          group |= UInt64(source.load(fromByteOffset: place, as: UInt8.self)) << (16 - 8 * place)
        }
        put(group)
        for place in present..<3 { (target + place - 3).storeBytes(of: padding, as: UInt8.self) }
        source += present
      }
    }
  }

  /// Returns the number of bytes; nil if the text is not base64.
  package static func decode(
    _ text: UnsafeRawBufferPointer, alphabet: Alphabet, into bytes: UnsafeMutableRawBufferPointer
  ) -> Int? {
    precondition(bytes.count >= space(toDecode: text.count), "no space for \(text.count) digits")
    guard let start = text.baseAddress, let target = bytes.baseAddress else { return 0 }
    var count: Int = text.count
    if count % 4 == 0 {
      for _ in 0..<2 where count > 0 && text[count - 1] == padding { count -= 1 }
    }
    guard count % 4 != 1 else { return nil }
    let classes: UInt32 = digitBits.withUnsafeBufferPointer { [count] table in
      decode(start.assumingMemoryBound(to: UInt8.self), count: count, by: table, into: target)
    }
    let foreign: UInt32 =
      switch alphabet {
      case .standard: onlyURLSafe
      case .urlSafe: onlyStandard
      case .either: 0
      }
    return classes & (noDigit | foreign) == 0 ? count * 3 / 4 : nil
  }

  /// Decodes digits without padding, and returns their classes. This is no closure, because it changes several variables:
  /// see scripts/check/closures.sh.
  private static func decode(
    _ start: UnsafePointer<UInt8>, count: Int, by table: UnsafeBufferPointer<UInt32>,
    into bytes: UnsafeMutableRawPointer
  ) -> UInt32 {
    func bits(_ digits: UnsafePointer<UInt8>, _ place: Int) -> UInt32 {
      table[place << 8 &+ Int(digits[place])]
    }
    let groupsEnd: UnsafePointer<UInt8> = start + count / 4 * 4
    var digits: UnsafePointer<UInt8> = start
    var target: UnsafeMutableRawPointer = bytes
    var classes: UInt32 = 0
    while digits < groupsEnd {
      let group: UInt32 = bits(digits, 0) | bits(digits, 1) | bits(digits, 2) | bits(digits, 3)
      target.storeBytes(of: group.littleEndian, as: UInt32.self)
      classes |= group
      digits += 4
      target += 3
    }
    guard count % 4 > 0 else { return classes }
    let rest: UInt32 = bits(digits, 0) | bits(digits, 1) | (count % 4 == 3 ? bits(digits, 2) : 0)
    target.storeBytes(of: rest.littleEndian, as: UInt32.self)
    return classes | rest
  }

  // MARK: Tables

  private static let padding: UInt8 = 0x3D
  private static let commonDigits: String =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

  // The classes of digits, in the highest byte of `digitBits`.
  private static let noDigit: UInt32 = 1 << 24
  private static let onlyStandard: UInt32 = 1 << 25
  private static let onlyURLSafe: UInt32 = 1 << 26

  private static let standardPairs: [UInt16] = pairs(of: commonDigits + "+/")
  private static let urlSafePairs: [UInt16] = pairs(of: commonDigits + "-_")

  /// The two digits for each number of 12 bits.
  private static func pairs(of alphabet: String) -> [UInt16] {
    let digits: [UInt16] = alphabet.utf8.map(UInt16.init)
    return (0..<4_096).map { (digits[$0 >> 6] | digits[$0 & 63] << 8).littleEndian }
  }

  /// For each of the four places in a group, and each byte there: its part of the group's three bytes, and its class.
  private static let digitBits: [UInt32] = {
    var table: [UInt32] = Array(repeating: noDigit, count: 4 * 256)
    for (last, only) in [("+/", onlyStandard), ("-_", onlyURLSafe)] {
      for (value, digit) in (commonDigits + last).utf8.enumerated() {
        for place in 0..<4 {
          let bits: UInt32 = (UInt32(value) << (26 - 6 * place)).byteSwapped
          table[place << 8 + Int(digit)] = bits | (value < 62 ? 0 : only)
        }
      }
    }
    return table
  }()
}
