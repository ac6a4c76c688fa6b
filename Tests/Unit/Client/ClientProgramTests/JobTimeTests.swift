import LogAPI
import Testing

struct JobTimeTests {
  /// The header, or the refusal; then the warning.
  private func delay(_ text: String, isSeconds: Bool = false) -> [String] {
    var warnings: [String] = []
    do {
      let delay = try JobTimeParser.flags.delay(text, isSeconds: isSeconds) { warnings.append($0) }
      return [JobTimeParser.header(for: delay)] + warnings
    } catch {
      return [error.text]
    }
  }

  private func warns(at text: String) throws -> Bool {
    var warns = false
    _ = try JobTimeParser.flags.time(text) { _ in warns = true }
    return warns
  }

  @Test func `a delay is written in whole milliseconds, and never too short`() {
    let headers = ["10 minutes": "600000ms", "1ns": "1ms", "0": "0ms", "36525d": "3155760000000ms"]
    for (text, header) in headers { #expect(delay(text) == [header]) }
    let numbers = ["0.1": "100ms", "600.0001": "600001ms", "999999999": "999999999000ms"]
    for (text, header) in numbers { #expect(delay(text, isSeconds: true) == [header]) }
  }

  @Test func `a delay that looks like a time gets a warning`() {
    for found in [
      delay("1800000000", isSeconds: true), delay("1.8e9", isSeconds: true), delay("1800000000s"),
    ] {
      #expect(found.first == "1800000000000ms")
      #expect(found.last?.contains("looks like a time") == true)
    }
    #expect(delay("1800000000ms") == ["1800000000ms"])
  }

  @Test func `a refused delay names its cause`() {
    let causes = [
      "600": "the unit is missing", "3M": "minutes or months", "-5m": "from 0 to",
      "36526d": "more than a hundred years", "2030-01-31T12:00:00Z": "for a time, use --at",
      "PT10M": "ISO 8601", String(repeating: "0s", count: 129): "longer than 256 bytes",
    ]
    for (text, cause) in causes { #expect(delay(text)[0].contains(cause), "\(text)") }
    let ofNumbers = ["-1": "from 0 to", "1e999": "hundred years", "1800000000000": "use --at"]
    for (text, cause) in ofNumbers { #expect(delay(text, isSeconds: true)[0].contains(cause)) }
  }

  @Test func `only a number that means a time before 2001 gets a warning`() throws {
    for text in ["0", "600", "1200", "@1200", "20300131", "203001311200", "978307199"] {
      #expect(try warns(at: text), "\(text)")
    }
    for text in ["978307200", "1800000000000", "1999-12-31", "1970-01-01T00:00:00Z"] {
      #expect(try !warns(at: text), "\(text)")
    }
  }

  @Test func `a date before 1970 gets a warning as a flag, and is refused in JSON`() throws {
    for text in ["1969-12-31T00:00:00Z", "0001-01-01T00:00:00Z", "0203-01-31T12:00:00Z"] {
      #expect(try warns(at: text), "\(text)")
      let refusal = #expect(throws: JobTimeParser.Refusal.self) {
        try JobTimeParser.json.time(text) { _ in }
      }
      #expect(refusal?.text.hasSuffix("before 1970") == true, "\(text)")
    }
  }

  @Test func `a refused time names its cause`() {
    let causes = [
      "10m": "use --delay", "+10m": "use --delay", "2030-01-31 12:00": "zone is missing",
      "2600-01-01": "before the year 2554", "1800000000.5": "whole number",
      "2030-02-30T12:00:00Z": "does not exist", "2030-01-31T24:00:00Z": "does not exist",
      String(repeating: "1", count: 257): "longer than 256 bytes",
    ]
    for (text, cause) in causes {
      let refusal = #expect(throws: JobTimeParser.Refusal.self) { try warns(at: text) }
      #expect(refusal?.text.contains(cause) == true, "\(text)")
    }
  }
}
