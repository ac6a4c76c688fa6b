/// Parses counts, such as `5000`, `12,000`, `200k` or `1.5M`.
package enum CountText {
  private static let units: [String: UInt64] = [
    "": 1, "k": 1_000, "K": 1_000, "M": 1_000_000, "G": 1_000_000_000,
  ]

  /// Nil unless the text is a whole number of at most 64 bits. `1.000` is none: it may mean 1 or 1000.
  package static func parse(_ text: String) -> UInt64? {
    var rest = Substring(TypedText.trimmed(text))
    if let plain = UInt64(rest) { return plain }
    guard let number = DecimalNumber(takenFrom: &rest), let unit = units[String(rest)],
      unit == 1 ? !number.hasPoint : !number.mayHaveDecimalComma, number.isWhole(times: unit)
    else { return nil }
    return number.times(unit)
  }
}
