/// Parses and formats durations, such as `500ms`, `1h30m` or `2.4 s`.
package enum DurationText {
  /// The first name is the one that is printed.
  private static let units: [(names: [String], nanoseconds: UInt64)] = [
    (["ns", "nsec", "nanosecond", "nanoseconds"], 1),
    (["us", "\u{B5}s", "\u{3BC}s", "usec", "microsecond", "microseconds"], 1_000),
    (["ms", "msec", "millisecond", "milliseconds"], 1_000_000),
    (["s", "sec", "secs", "second", "seconds"], 1_000_000_000),
    (["min", "m", "mins", "minute", "minutes"], 60_000_000_000),
    (["h", "hr", "hrs", "hour", "hours"], 3_600_000_000_000),
    (["d", "day", "days"], 86_400_000_000_000),
    (["w", "week", "weeks"], 604_800_000_000_000),
  ]

  /// Parses one or more numbers, each followed by a unit (ns us ms s m h d w, or a word); nil for any other text. Zero
  /// needs no unit. The maximum is about 290 years, the range of 64-bit nanoseconds.
  package static func parse(_ text: String) -> Duration? {
    var rest = Substring(TypedText.trimmed(text))
    if rest == "0" { return .zero }
    var total: UInt64 = 0
    repeat {
      guard let number = DecimalNumber(takenFrom: &rest), !number.mayHaveDecimalComma
      else { return nil }
      let name = rest.prefix(while: \.isLetter)
      rest = rest.dropFirst(name.count).drop(while: \.isWhitespace)
      guard name != "M", let unit = units.first(where: { $0.names.contains(name.lowercased()) }),
        let part = number.times(unit.nanoseconds), part < 9_200_000_000_000_000_000 - total
      else { return nil }
      total += part
    } while !rest.isEmpty
    return .nanoseconds(total)
  }

  /// Why `parse` refuses a text that could mean several durations; nil for other texts.
  package static func ambiguity(of text: String) -> String? {
    guard parse(text) == nil else { return nil }
    let names = text.split { !$0.isLetter }
    if names.contains("M") { return "M may mean minutes or months: write min, or days as in 30d" }
    let uneven = ["mo", "month", "months", "y", "yr", "year", "years"]
    if names.contains(where: { uneven.contains($0.lowercased()) }) {
      return "months and years differ in length: write days, as in 30d or 365d"
    }
    if names.isEmpty, parse(text + "s") != nil { return "the unit is missing" }
    return DecimalNumber.ambiguity(of: text)
  }

  /// Like `parse`, for an age that may well be months, such as a retention. There `6m` is refused, although `1h30m` is not.
  package static func parseAge(_ text: String) -> Duration? {
    mayMeanMonths(text) ? nil : parse(text)
  }

  /// Why `parseAge` refuses a text that could mean several durations; nil for other texts.
  package static func ambiguity(ofAge text: String) -> String? {
    guard mayMeanMonths(text), parse(text) != nil else { return ambiguity(of: text) }
    let count: UInt64 = UInt64(TypedText.trimmed(text.prefix { $0 != "m" })) ?? 1
    return "m may mean minutes or months: write \(count)min, or days as in \(30 * count)d"
  }

  /// Whether the text has the unit `m`, and no unit of the clock beside it.
  private static func mayMeanMonths(_ text: String) -> Bool {
    let names: [Substring] = text.split { !$0.isLetter }
    return names.contains("m") && names.allSatisfy { $0 == "m" || "dwDW".contains($0.prefix(1)) }
  }

  /// Formats a duration in the largest unit, up to days, that divides it: `30 d`, `90 min`.
  package static func exact(_ duration: Duration) -> String {
    let nanoseconds = duration.inNanoseconds
    let unit = units.dropLast().last { nanoseconds % Int64($0.nanoseconds) == 0 } ?? units[0]
    return "\(nanoseconds / Int64(unit.nanoseconds)) \(unit.names[0])"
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
