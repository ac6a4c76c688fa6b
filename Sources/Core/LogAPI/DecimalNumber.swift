/// A number that is not negative, as people type it and `DecimalText` prints it: `12`, `1.5`, `1,023.9`, `10_000`.
struct DecimalNumber {
  private static let fractionDigits = 18
  private static let fractionScale: UInt128 = 1_000_000_000_000_000_000

  private let whole: UInt64
  private let fraction: UInt64
  let hasPoint: Bool
  /// Whether the number is like `1,500`, which means 1.5 in many countries.
  let mayHaveDecimalComma: Bool

  /// Takes the number, and the blanks after it, from the start of `text`.
  init?(takenFrom text: inout Substring) {
    let number = text.prefix { $0.isASCII && ($0.isNumber || ".,_".contains($0)) }
    let parts = number.split(separator: ".", omittingEmptySubsequences: false)
    let groups = parts[0].split(omittingEmptySubsequences: false) { !$0.isNumber }
    let decimals = parts.count > 1 ? parts[1] : ""
    let isGrouped =
      (1...3).contains(groups[0].count) && groups[0].first != "0"
      && groups.dropFirst().allSatisfy { $0.count == 3 }
    let padded = String(decimals) + String(repeating: "0", count: Self.fractionDigits)
    let digits: String = groups.joined()
    guard parts.count <= 2, number.contains(where: \.isNumber), groups.count == 1 || isGrouped,
      decimals.allSatisfy(\.isNumber), let whole = UInt64("0" + digits),
      let fraction = UInt64(padded.prefix(Self.fractionDigits))
    else { return nil }
    self.whole = whole
    self.fraction = fraction
    hasPoint = parts.count == 2
    mayHaveDecimalComma = parts.count == 1 && groups.count == 2 && number.contains(",")
    text = text.dropFirst(number.count).drop(while: \.isWhitespace)
  }

  /// The product, rounded down; nil if it exceeds 64 bits.
  func times(_ unit: UInt64) -> UInt64? {
    let ofFraction: UInt128 = UInt128(fraction) * UInt128(unit) / Self.fractionScale
    let ofWhole: UInt128 = UInt128(whole) * UInt128(unit)
    return UInt64(exactly: ofWhole + ofFraction)
  }

  /// Whether the product is a whole number.
  func isWhole(times unit: UInt64) -> Bool {
    (UInt128(fraction) * UInt128(unit)).isMultiple(of: Self.fractionScale)
  }

  /// Why a refused text is ambiguous, if a comma is the reason.
  static func ambiguity(of text: String) -> String? {
    zip(text, text.dropFirst()).contains { $0 == "," && $1.isNumber }
      ? "the comma is ambiguous: write a fraction with a point, and thousands without a comma" : nil
  }
}
