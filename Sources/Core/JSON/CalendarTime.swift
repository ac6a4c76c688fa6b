/// Converts between nanoseconds since 1970 and RFC 3339 dates and times. A `UInt64` covers the years 1970 to 2554.
package enum CalendarTime {
  /// Parses a time such as `2026-11-23T01:50:13.5Z`. Accepts `Z` or an offset (`+02:00`), and a space or `t` for the
  /// `T`. A date alone means midnight UTC. Returns nil for any other text.
  package static func parse(_ text: String) -> UInt64? {
    nanoseconds(text).flatMap { UInt64(exactly: $0) }
  }

  /// Like `parse`, but accepts the years 0 to 9999. The result is negative for times before 1970.
  package static func nanoseconds(_ text: String) -> Int128? {
    var text: String = text
    return text.withUTF8 { nanoseconds(UnsafeRawBufferPointer($0)) }
  }

  package static func nanoseconds(_ text: UnsafeRawBufferPointer) -> Int128? {
    var fields = Fields(text)
    guard let year = fields.number(4), fields.take("-"), let month = fields.number(2),
      fields.take("-"), let day = fields.number(2),
      (1...12).contains(month), (1...daysIn(month, of: year)).contains(day)
    else { return nil }
    var seconds = daysSince1970(year: year, month: month, day: day) * 86_400
    var nanoseconds: Int64 = 0
    if !fields.isAtEnd {
      guard fields.take("T") || fields.take("t") || fields.take(" "),
        let hour = fields.number(2), fields.take(":"),
        let minute = fields.number(2), fields.take(":"), let second = fields.number(2),
        hour < 24, minute < 60, second <= 60
      else { return nil }
      seconds += hour * 3600 + minute * 60 + second
      if fields.take(".") {
        guard let fraction = fields.fraction() else { return nil }
        nanoseconds = fraction
      }
      guard let offset = fields.zone(), fields.isAtEnd else { return nil }
      seconds -= offset
    }
    return Int128(seconds) * 1_000_000_000 + Int128(nanoseconds)
  }

  /// Formats a time in UTC with nine fractional digits, so that times sort as text.
  package static func format(_ nanoseconds: UInt64) -> String {
    String(unsafeUninitializedCapacity: textBytes) { text in
      text.baseAddress.map { write(nanoseconds, to: UnsafeMutableRawPointer($0)) } ?? 0
    }
  }

  static let textBytes: Int = 30

  /// Writes the text of `format`, and returns its length.
  static func write(_ nanoseconds: UInt64, to text: UnsafeMutableRawPointer) -> Int {
    let seconds = Int64(nanoseconds / 1_000_000_000)
    let (year, month, day) = date(daysSince1970: seconds / 86_400)
    let time = seconds % 86_400
    var end = 0
    @inline(__always) func put(_ value: Int64, digits: Int, then separator: Unicode.Scalar) {
      (text + end).storeDecimal(UInt64(value), digits: digits)
      text.storeBytes(of: UInt8(ascii: separator), toByteOffset: end + digits, as: UInt8.self)
      end += digits + 1
    }
    put(year, digits: 4, then: "-")
    put(month, digits: 2, then: "-")
    put(day, digits: 2, then: "T")
    put(time / 3600, digits: 2, then: ":")
    put(time / 60 % 60, digits: 2, then: ":")
    put(time % 60, digits: 2, then: ".")
    put(Int64(nanoseconds % 1_000_000_000), digits: 9, then: "Z")
    return end
  }

  package static func daysIn(_ month: Int64, of year: Int64) -> Int64 {
    switch month {
    case 2: year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28
    case 4, 6, 9, 11: 30
    default: 31
    }
  }

  /// Sunday is 0.
  package static func weekday(daysSince1970 days: Int64) -> Int64 { (days % 7 + 11) % 7 }

  // The next two functions follow Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms". In them, a year begins
  // in March, so that the leap day is its last day.

  package static func daysSince1970(year: Int64, month: Int64, day: Int64) -> Int64 {
    let year = month <= 2 ? year - 1 : year
    let era = year / 400
    let yearOfEra = year - era * 400
    let dayOfYear = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1
    let dayOfEra = yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear
    return era * 146_097 + dayOfEra - 719_468
  }

  package static func date(daysSince1970: Int64) -> (year: Int64, month: Int64, day: Int64) {
    let days = daysSince1970 + 719_468
    let era = days / 146_097
    let dayOfEra = days - era * 146_097
    let yearOfEra =
      (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
    let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
    let shifted = (5 * dayOfYear + 2) / 153
    let month = shifted < 10 ? shifted + 3 : shifted - 9
    let year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0)
    return (year, month, dayOfYear - (153 * shifted + 2) / 5 + 1)
  }
}

/// A parser for the parts of an RFC 3339 time.
private struct Fields {
  private var rest: Slice<UnsafeRawBufferPointer>

  init(_ text: UnsafeRawBufferPointer) { rest = text[...] }

  var isAtEnd: Bool { rest.isEmpty }

  mutating func take(_ character: Unicode.Scalar) -> Bool {
    guard rest.first == UInt8(ascii: character) else { return false }
    rest.removeFirst()
    return true
  }

  /// Parses a number of exactly `count` digits.
  mutating func number(_ count: Int) -> Int64? {
    var value: Int64 = 0
    for _ in 0..<count {
      guard let next = rest.first, (0x30...0x39).contains(next) else { return nil }
      value = value * 10 + Int64(next - 0x30)
      rest.removeFirst()
    }
    return value
  }

  /// Parses the digits after the decimal point as nanoseconds. Digits after the ninth are ignored.
  mutating func fraction() -> Int64? {
    var value: Int64 = 0
    var count = 0
    while let next = rest.first, (0x30...0x39).contains(next) {
      if count < 9 { value = value * 10 + Int64(next - 0x30) }
      count += 1
      rest.removeFirst()
    }
    guard count > 0 else { return nil }
    for _ in min(count, 9)..<9 { value *= 10 }
    return value
  }

  /// Parses an offset from UTC, such as `+02:00`, and returns it in seconds. East of Greenwich is positive.
  mutating func zone() -> Int64? {
    if take("Z") || take("z") { return 0 }
    let sign: Int64
    if take("+") { sign = 1 } else if take("-") { sign = -1 } else { return nil }
    guard let hours = number(2), take(":"), let minutes = number(2), hours < 24, minutes < 60
    else { return nil }
    return sign * (hours * 3600 + minutes * 60)
  }
}
