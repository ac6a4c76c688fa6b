/// Parses and formats sizes, such as `64KiB` or `3.1 MiB`.
package enum ByteCountText {
  /// By name in lower case. `GB` is decimal; `GiB`, `Gi` and `G` are binary.
  private static let units: [String: UInt64] = {
    var units: [String: UInt64] = ["": 1, "b": 1, "byte": 1, "bytes": 1]
    var (binary, decimal): (UInt64, UInt64) = (1, 1)
    for letter in ["k", "m", "g", "t", "p"] {
      binary *= 1024
      decimal *= 1000
      for ending in ["", "i", "ib"] { units[letter + ending] = binary }
      units[letter + "b"] = decimal
    }
    return units
  }()

  /// Parses a number with or without a unit, and rounds down to whole bytes. Nil for any other text, or if the size
  /// exceeds 64 bits.
  package static func parse(_ text: String) -> UInt64? {
    var rest = Substring(TypedText.trimmed(text))
    guard let number = DecimalNumber(takenFrom: &rest), let unit = units[rest.lowercased()],
      unit == 1 ? !number.hasPoint : !number.mayHaveDecimalComma
    else { return nil }
    return number.times(unit)
  }

  /// Why `parse` refuses a text that could mean several sizes; nil for other texts.
  package static func ambiguity(of text: String) -> String? {
    parse(text) == nil ? DecimalNumber.ambiguity(of: text) : nil
  }

  /// Formats a size in the largest binary unit that gives a number of at least 1.
  package static func format(_ bytes: UInt64) -> String {
    let value = Int64(clamping: bytes)
    switch bytes {
    case ..<(1 << 10): return "\(bytes) B"
    case ..<(1 << 20): return DecimalText.oneDigit(value, per: 1 << 10) + " KiB"
    case ..<(1 << 30): return DecimalText.oneDigit(value, per: 1 << 20) + " MiB"
    case ..<(1 << 40): return DecimalText.oneDigit(value, per: 1 << 30) + " GiB"
    default: return DecimalText.oneDigit(value, per: 1 << 40) + " TiB"
    }
  }
}
