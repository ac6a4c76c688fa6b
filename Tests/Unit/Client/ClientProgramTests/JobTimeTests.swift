import LogAPI
import Testing

struct JobTimeTests {
  /// The header, or the refusal.
  private func delay(_ text: String, isSeconds: Bool = false) -> String {
    do {
      return JobTimeParser.header(for: try JobTimeParser.flags.delay(text, isSeconds: isSeconds))
    } catch {
      return error.text
    }
  }

  @Test func `a delay is written in whole milliseconds, and never too short`() {
    let headers = ["10 minutes": "600000ms", "1ns": "1ms", "0": "0ms", "10958d": "946771200000ms"]
    for (text, header) in headers { #expect(delay(text) == header) }
    let numbers = ["0.1": "100ms", "600.0001": "600001ms", "899999999": "899999999000ms"]
    for (text, header) in numbers { #expect(delay(text, isSeconds: true) == header) }
  }

  @Test func `a delay that looks like a time is refused`() {
    for found in [
      delay("1800000000", isSeconds: true), delay("1.8e9", isSeconds: true), delay("1800000000s"),
    ] {
      #expect(found == "--delay is more than 30 years: for a time since 1970, use --at")
    }
    #expect(delay("1800000000ms") == "1800000000ms")
  }

  @Test func `a refused delay names its cause`() {
    let causes = [
      "600": "the unit is missing", "3M": "minutes or months", "-5m": "from 0 to",
      "36526d": "more than 30 years", "2030-01-31T12:00:00Z": "for a time, use --at",
      "PT10M": "ISO 8601", String(repeating: "0s", count: 129): "longer than 256 bytes",
    ]
    for (text, cause) in causes { #expect(delay(text).contains(cause), "\(text)") }
    let ofNumbers = ["-1": "from 0 to", "1e999": "30 years", "1800000000000": "use --at"]
    for (text, cause) in ofNumbers { #expect(delay(text, isSeconds: true).contains(cause)) }
  }

  @Test func `a time before 2001 is refused`() throws {
    for text in [
      "0", "1200", "@1200", "978307199", "1999-12-31",
      "1969-12-31T00:00:00Z", "0001-01-01T00:00:00Z", "0203-01-31T12:00:00Z",
    ] {
      let refusal = #expect(throws: JobTimeParser.Refusal.self) {
        try JobTimeParser.json.time(text)
      }
      #expect(refusal?.text.contains("before 2001") == true, "\(text)")
    }
    let date = #expect(throws: JobTimeParser.Refusal.self) {
      try JobTimeParser.json.time("20300131")
    }
    #expect(date?.text.contains("write a date as in") == true)
    #expect(try JobTimeParser.flags.time("978307200") == 978_307_200_000_000_000)
    #expect(try JobTimeParser.flags.time("1800000000000") == 1_800_000_000_000_000_000)
  }

  @Test func `a refused time names its cause`() {
    let causes = [
      "10m": "use --delay", "+10m": "use --delay", "2030-01-31 12:00": "zone is missing",
      "2600-01-01": "before the year 2554", "1800000000.5": "whole number",
      "2030-02-30T12:00:00Z": "does not exist", "2030-01-31T24:00:00Z": "does not exist",
      String(repeating: "1", count: 257): "longer than 256 bytes",
    ]
    for (text, cause) in causes {
      let refusal = #expect(throws: JobTimeParser.Refusal.self) {
        try JobTimeParser.flags.time(text)
      }
      #expect(refusal?.text.contains(cause) == true, "\(text)")
    }
  }
}
