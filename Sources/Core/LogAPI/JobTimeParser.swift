import JSON

/// Parses a job's delay and time, for the flags of `produce`, its JSON lines, and the HTTP port.
///
/// It takes more forms than the job's headers, whose grammar is fixed: a leader of 1.4 parses stored headers again.
package struct JobTimeParser: Sendable {
  /// Its text, like that of a warning, begins with the name of the flag or member.
  package struct Refusal: Error {
    package let text: String
  }

  package static let flags: Self = .init(delayName: "--delay", atName: "--at")
  /// HTTP's warnings are quoted strings, so they have no quotes of their own.
  package static let json: Self = .init(delayName: "`delay`", atName: "`at`")

  /// A hundred years, as in `JobHeaders`.
  private static let maxDelaySeconds: Double = 36_525 * 86_400
  /// Over 31 years. As a time since 1970 it is in 2001.
  private static let timeLikeSeconds: Double = 1e9
  /// 2001-01-01T00:00:00Z, in nanoseconds.
  private static let earliestPlausible: UInt64 = 978_307_200_000_000_000

  private let delayName: String
  private let atName: String

  /// The value of the header `distlog-delay`. It is rounded up, so that no job begins early.
  package static func header(for delay: Duration) -> String {
    let (whole, rest) = max(0, delay.inNanoseconds).quotientAndRemainder(dividingBy: 1_000_000)
    return "\(whole + rest.signum())ms"
  }

  /// - Parameter isSeconds: whether `text` is a JSON number, which needs no unit.
  package func delay(_ text: String, isSeconds: Bool = false, warn: (String) -> Void)
    throws(Refusal) -> Duration
  {
    let exact: Duration? = isSeconds ? nil : DurationText.parse(text)
    guard let seconds = isSeconds ? Double(text) : exact?.inSeconds, seconds >= 0 else {
      let isTime: Bool = text.contains(":") && TimePoint.parse(text) != nil
      throw refusal(
        "\(delayName) must be a duration from 0 to a hundred years, such as 90s, 10m or 1h30m",
        isTime ? "for a time, use \(atName)" : DurationText.ambiguity(of: text))
    }
    // Someone who means decades writes days.
    let hasManyDigits: Bool = isSeconds || text.prefix(while: \.isNumber).count >= 10
    let advice: String? =
      hasManyDigits && seconds >= Self.timeLikeSeconds
      ? "it looks like a time since 1970; for that, use \(atName)" : nil
    guard seconds <= Self.maxDelaySeconds else {
      throw refusal("\(delayName) is more than a hundred years", advice)
    }
    if let advice { warn("\(delayName) is more than 31 years: \(advice)") }
    return exact ?? .microseconds(Int64((seconds * 1e6).rounded()))
  }

  /// Takes the absolute forms of a `TimePoint`, and returns nanoseconds since 1970.
  package func time(_ text: String, warn: (String) -> Void) throws(Refusal) -> UInt64 {
    let advice: String = "for a duration, use \(delayName)"
    guard case .at(let time)? = TimePoint.parse(text) else {
      let isDuration: Bool = DurationText.parse(String(text.drop { "+-".contains($0) })) != nil
      throw refusal(
        "\(atName) must be a time before the year 2554, in RFC 3339 (2030-01-31T12:00:00Z) "
          + "or as a whole number of seconds, ms, us or ns since 1970",
        isDuration ? advice : TimePoint.ambiguity(of: text))
    }
    let isDate: Bool = text.contains("-")
    if !isDate, time < Self.earliestPlausible {
      warn("\(atName) is a number that means a time before 2001, which is due at once: \(advice)")
    }
    return time
  }

  private func refusal(_ rule: String, _ cause: String?) -> Refusal {
    Refusal(text: cause.map { "\(rule): \($0)" } ?? rule)
  }
}
