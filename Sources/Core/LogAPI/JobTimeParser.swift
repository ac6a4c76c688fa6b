import JSON

/// Parses a job's delay and time, for the flags of `produce`, its JSON lines, and the HTTP port.
///
/// It takes more forms than the job's headers, whose grammar is fixed: each leader parses stored headers again.
package struct JobTimeParser: Sendable {
  /// Its text begins with the name of the flag or member.
  package struct Refusal: Error {
    package let text: String
  }

  package static let flags: Self = .init(delayName: "--delay", atName: "--at")
  package static let json: Self = .init(delayName: "`delay`", atName: "`at`")

  /// 30 years, as in `JobHeaders`.
  private static let maxDelaySeconds: Double = 10_958 * 86_400
  /// 2001-01-01T00:00:00Z, in nanoseconds.
  private static let earliestPlausible: UInt64 = 978_307_200_000_000_000
  private static let maxTextBytes: Int = 256

  private let delayName: String
  private let atName: String

  /// The value of the header `distlog-delay`. It is rounded up, so that no job begins early.
  package static func header(for delay: Duration) -> String {
    let (whole, rest) = max(0, delay.inNanoseconds).quotientAndRemainder(dividingBy: 1_000_000)
    return "\(whole + rest.signum())ms"
  }

  /// - Parameter isSeconds: whether `text` is a JSON number, which needs no unit.
  package func delay(_ text: String, isSeconds: Bool = false)
    throws(Refusal) -> Duration
  {
    try checkLength(of: text, named: delayName)
    let exact: Duration? = isSeconds ? nil : DurationText.parse(text)
    guard let seconds = isSeconds ? Double(text) : exact?.inSeconds, seconds >= 0 else {
      throw refusal(
        "\(delayName) must be a duration from 0 to 30 years, such as 90s, 10m or 1h30m",
        cause(ofDelay: text))
    }
    guard seconds <= Self.maxDelaySeconds else {
      throw refusal("\(delayName) is more than 30 years", "for a time since 1970, use \(atName)")
    }
    return exact ?? .microseconds(Int64((seconds * 1e6).rounded()))
  }

  /// Takes the absolute forms of a `TimePoint`, and returns nanoseconds since 1970.
  package func time(_ text: String) throws(Refusal) -> UInt64 {
    try checkLength(of: text, named: atName)
    let forms: String =
      "\(atName) must be a time in RFC 3339 (2030-01-31T12:00:00Z), or a number of seconds, ms, us or ns since 1970"
    guard case .at(let time)? = TimePoint.parse(text) else {
      throw refusal(forms, cause(ofTime: text))
    }
    guard time >= Self.earliestPlausible else {
      throw refusal(
        forms,
        text.contains("-")
          ? "this date is before 2001"
          : "this number means a time before 2001; for a duration, use \(delayName)")
    }
    return time
  }

  private func checkLength(of text: String, named name: String) throws(Refusal) {
    guard text.utf8.count > Self.maxTextBytes else { return }
    throw refusal("\(name) is longer than \(Self.maxTextBytes) bytes", nil)
  }

  private func cause(ofDelay text: String) -> String? {
    if text.contains(":"), TimePoint.parse(text) != nil { return "for a time, use \(atName)" }
    let isISO: Bool = text.hasPrefix("P") && text.contains(where: \.isNumber)
    return isISO ? "the durations of ISO 8601 are not supported" : DurationText.ambiguity(of: text)
  }

  private func cause(ofTime text: String) -> String? {
    if DurationText.parse(String(text.drop { "+-".contains($0) })) != nil {
      return "for a duration, use \(delayName)"
    }
    if let cause = TimePoint.ambiguity(of: text) { return cause }
    let tooLate: String = "it must be before the year 2554"
    if CalendarTime.nanoseconds(TimePoint.asRFC3339(text)) != nil { return tooLate }
    if Double(text) != nil {
      return text.allSatisfy(\.isNumber) ? tooLate : "it must be a whole number"
    }
    // The same digits in a date that exists.
    let shape = String(TimePoint.asRFC3339(text).map { $0.isNumber ? "1" : $0 })
    return CalendarTime.nanoseconds(shape) == nil ? nil : "this date or time of day does not exist"
  }

  private func refusal(_ rule: String, _ cause: String?) -> Refusal {
    Refusal(text: cause.map { "\(rule): \($0)" } ?? rule)
  }
}
