import JSON

/// A time on the command line: absolute, or relative to now.
package enum TimePoint: Equatable, Sendable {
  /// Nanoseconds since 1970; 0 for earlier times, because no record is that old.
  case at(UInt64)
  case before(Duration)

  /// The accepted forms, for help texts and errors.
  package static let forms =
    "RFC 3339 (2026-01-31T12:00:00Z), seconds, ms, us or ns since 1970, or -1h30m before now"

  /// Parses RFC 3339, a number since 1970, `-DURATION` or `now`; returns nil for any other text. The number of digits
  /// determines the unit: up to 11 for seconds, 12 to 14 for ms, 15 to 17 for us, more for ns. So every time from
  /// 1973 to 5138 can be given in each unit. A leading `@` is ignored.
  package static func parse(_ text: String) -> TimePoint? {
    let text = TypedText.trimmed(text.dropFirst(text.hasPrefix("@") ? 1 : 0))
    if text.hasPrefix("-") {
      return DurationText.parse(String(text.dropFirst())).map { .before($0) }
    }
    if text == "now" { return .before(.zero) }
    if !text.isEmpty, text.utf8.allSatisfy({ (0x30...0x39).contains($0) }) {
      guard let count = UInt64(text), !resemblesDate(text) else { return nil }
      let unit: UInt64
      switch text.utf8.count {
      case ...11: unit = 1_000_000_000
      case ...14: unit = 1_000_000
      case ...17: unit = 1_000
      default: unit = 1
      }
      let (nanoseconds, overflow) = count.multipliedReportingOverflow(by: unit)
      return overflow ? nil : .at(nanoseconds)
    }
    guard let nanoseconds = CalendarTime.nanoseconds(asRFC3339(text)) else { return nil }
    return UInt64(exactly: max(0, nanoseconds)).map { .at($0) }
  }

  /// Why `parse` refuses a text that could mean several times; nil for other texts.
  package static func ambiguity(of text: String) -> String? {
    let text = String(text.drop { $0 == "@" })
    guard parse(text) == nil else { return nil }
    if resemblesDate(text) {
      return "this may be a date, or a count since 1970: write a date as in 2026-01-31"
    }
    if parse(text + "Z") != nil { return "the time zone is missing: add Z for UTC, or +02:00" }
    if DurationText.parse(text) != nil { return "a time before now is written as @-\(text)" }
    let isDuration = text.hasPrefix("-") && text.contains(where: \.isLetter)
    return isDuration ? DurationText.ambiguity(of: String(text.dropFirst())) : nil
  }

  /// Digits such as 2026, 202601, 20260131 or 202601311200. As counts since 1970, they are before 1977 or after 2600.
  private static func resemblesDate(_ text: String) -> Bool {
    [4, 6, 8, 12, 14].contains(text.utf8.count) && text.hasPrefix("20") && UInt64(text) != nil
  }

  /// Rewrites a time without seconds, or with a zone such as ` UTC` (as `cert show` prints it), `+0200` or `+02`.
  package static func asRFC3339(_ text: String) -> String {
    let time = text.dropFirst(11).prefix { $0.isNumber || $0 == ":" || $0 == "." }
    guard !time.isEmpty else { return text }
    var zone = TypedText.trimmed(text[time.endIndex...])
    if zone.uppercased() == "UTC" { zone = "Z" }
    if zone.count == 3 { zone += "00" }
    if zone.count == 5 { zone = "\(zone.prefix(3)):\(zone.suffix(2))" }
    return "\(text.prefix(11))\(time)\(time.count == 5 ? ":00" : "")\(zone)"
  }

  /// The time in nanoseconds since 1970; 0 for times before 1970. `now` has the same unit.
  package func resolved(now: UInt64) -> UInt64 {
    switch self {
    case .at(let nanoseconds): nanoseconds
    case .before(let duration): now - min(now, UInt64(max(0, duration.inNanoseconds)))
    }
  }
}
