/// Parses and formats durations, such as `500ms`, `1h30m` or `2.4 s`.
package enum DurationText {
  private static let units: [(name: String, nanoseconds: Double)] = [
    ("ns", 1), ("us", 1e3), ("ms", 1e6), ("s", 1e9), ("m", 60e9), ("min", 60e9),
    ("h", 3600e9), ("d", 86_400e9),
  ]

  /// Parses one or more numbers, each followed by a unit (ns us ms s m min h d); nil for any other text. Zero needs no
  /// unit. The maximum is about 290 years, the range of 64-bit nanoseconds.
  package static func parse(_ text: String) -> Duration? {
    if text == "0" { return .zero }
    var rest = Substring(text)
    guard !rest.isEmpty else { return nil }
    var total = 0.0
    while !rest.isEmpty {
      let digits = rest.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
      rest = rest.dropFirst(digits.count).drop { $0 == " " }
      let name = rest.prefix { $0.isASCII && $0.isLetter }
      rest = rest.dropFirst(name.count)
      guard let number = Double(digits), let unit = units.first(where: { $0.name == name })
      else { return nil }
      total += number * unit.nanoseconds
    }
    guard total < 9.2e18 else { return nil }
    return .nanoseconds(Int64(total))
  }

  /// Formats a duration in the largest unit that divides it: `30 d`, `90 min`.
  package static func exact(_ duration: Duration) -> String {
    let nanoseconds = duration.inNanoseconds
    let unit = units.last { nanoseconds % Int64($0.nanoseconds) == 0 } ?? units[0]
    return "\(nanoseconds / Int64(unit.nanoseconds)) \(unit.name)"
  }

  /// Formats a duration in units that fit its size: `6.1 ms`, `2.4 s`, `3 min 20 s`.
  package static func format(_ duration: Duration) -> String {
    let nanoseconds = duration.inNanoseconds
    switch nanoseconds {
    case ..<1_000: return "\(nanoseconds) ns"
    case ..<1_000_000: return DecimalText.oneDigit(nanoseconds, per: 1_000) + " us"
    case ..<1_000_000_000: return DecimalText.oneDigit(nanoseconds, per: 1_000_000) + " ms"
    case ..<100_000_000_000: return DecimalText.oneDigit(nanoseconds, per: 1_000_000_000) + " s"
    default:
      let seconds = nanoseconds / 1_000_000_000
      if seconds < 3600 { return "\(seconds / 60) min \(seconds % 60) s" }
      return "\(seconds / 3600) h \(seconds / 60 % 60) min"
    }
  }
}

extension Duration {
  /// The duration in whole nanoseconds, clamped to the 64-bit range of about 290 years.
  package var inNanoseconds: Int64 {
    let (seconds, attoseconds) = components
    let (product, overflow) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
    guard !overflow else { return seconds < 0 ? .min : .max }
    return product.addingReportingOverflow(attoseconds / 1_000_000_000).partialValue
  }

  package var inSeconds: Double { Double(inNanoseconds) / 1e9 }
}
