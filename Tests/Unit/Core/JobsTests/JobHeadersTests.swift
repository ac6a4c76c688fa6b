import Protobuf
import Testing

import Jobs

@Suite struct JobHeadersTests {
  private typealias Parsed = (id: String?, due: UInt64?, flaw: String?)

  private static let second: UInt64 = 1_000_000_000

  private func parse(_ headers: [(String, [UInt8])], written: UInt64 = second) -> Parsed {
    var writer = WireWriter(capacity: 64)
    writer.fixed64(9, written)
    for (name, value) in headers {
      writer.nested(10) {
        $0.string(1, name)
        $0.bytes(2, value)
      }
    }
    return writer.withUnsafeBytes { bytes in
      let job = JobHeaders(bytes)
      return (job.id.map { String(decoding: $0, as: UTF8.self) }, job.due, job.flaw)
    }
  }

  private func parse(_ headers: KeyValuePairs<String, String>) -> Parsed {
    parse(headers.map { ($0.key, Array($0.value.utf8)) })
  }

  @Test(
    arguments: [
      ("1500ms", 1_500), ("90s", 90_000), ("10m", 600_000), ("10min", 600_000), ("1.5s", 1_500),
      ("1h30m", 5_400_000), (" 1h 30 m ", 5_400_000), ("7d", 604_800_000), ("1w", 604_800_000),
    ] as [(String, UInt64)])
  func `a delay counts from the time of the write`(_ text: String, _ milliseconds: UInt64) {
    let job = parse(["distlog-delay": text])
    #expect(job.flaw == nil)
    #expect(job.due == Self.second + milliseconds * 1_000_000)
  }

  @Test(arguments: [
    "", "10", "-5s", "s", ".5s", "1e3s", "10M", "10 years", "1h30", "36526d", "36525d1ms",
    "999999999999999w", "9999999999999999ms", "1800000000s", "1800000000000ms",
  ])
  func `a delay without a unit, or over 30 years, is a flaw`(_ text: String) {
    #expect(parse(["distlog-delay": text]).flaw?.hasPrefix("distlog-delay must be") == true)
  }

  @Test func `a job is due at once without a delay, or with a time in the past`() {
    let cases: [KeyValuePairs<String, String>] = [
      [:], ["other": "x"], ["distlog-delay": "0"], ["distlog-delay": "0ms"],
    ]
    for headers in cases {
      let job = parse(headers)
      #expect(job.due == nil && job.flaw == nil && job.id == nil)
    }
    let past = parse([("distlog-at", Array("2020-01-01T00:00:00Z".utf8))], written: .max)
    #expect(past.due == nil && past.flaw == nil)
  }

  @Test func `a time needs its zone`() {
    let job = parse(["distlog-at": "1971-01-01T01:01:00+01:00"])
    #expect(job.flaw == nil && job.due == (365 * 86_400 + 60) * Self.second)
    #expect(parse(["distlog-at": "2030-01-31T12:00:00"]).flaw != nil)
    #expect(parse(["distlog-at": "tomorrow"]).flaw != nil)
  }

  @Test func `an id is 1 to 256 bytes of UTF-8, under a name in any case`() {
    #expect(parse(["Distlog-ID": "grüß"]).id == "grüß")
    #expect(parse(["distlog-id": String(repeating: "x", count: 256)]).flaw == nil)
    for value: [UInt8] in [[], [0xFF], Array(repeating: 0x78, count: 257)] {
      #expect(parse([("distlog-id", value)]).flaw != nil)
    }
  }

  @Test func `headers that contradict each other are a flaw`() {
    #expect(parse(["distlog-id": "a", "distlog-id": "b"]).flaw == "it has distlog-id twice")
    #expect(
      parse(["distlog-delay": "1s", "distlog-at": "2030-01-31T12:00:00Z"]).flaw
        == "it has both distlog-delay and distlog-at")
  }

  @Test func `the latest timestamp does not overflow`() {
    #expect(parse([("distlog-delay", Array("36525d".utf8))], written: .max).due == nil)
  }

  @Test func `a stored job keeps a delay or time that a new one may not have`() {
    let (far, early) = (
      parse(["distlog-delay": "36525d"]), parse(["distlog-at": "1970-01-01T00:20:00Z"])
    )
    #expect(far.flaw != nil && far.due == (1 + 36_525 * 86_400) * Self.second)
    #expect(early.flaw != nil && early.due == 1_200 * Self.second)
  }
}
