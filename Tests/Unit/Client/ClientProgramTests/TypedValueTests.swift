import DistlogClient
import JSON
import LogAPI
import Testing

@testable import ClientProgram

struct TypedValueTests {
  private static let seeds: [UInt64] = [1, 2, 3]

  /// Numbers of every magnitude, below 2^62.
  private func numbers(_ seed: UInt64) -> [UInt64] {
    var random = SeededGenerator(seed: seed)
    return (0..<300).map { _ in random.next() >> UInt64.random(in: 2...63, using: &random) }
  }

  @Test func `sizes are read as people type them`() {
    let sizes: [String: UInt64] = [
      "1Gi": 1_073_741_824, "1gb": 1_000_000_000, "1.5GiB": 1_610_612_736, "1.0 GiB": 1_073_741_824,
      "1G": 1_073_741_824, "2k": 2048, "1KB": 1000, " 64 mib\n": 67_108_864, "4,096 bytes": 4096,
      "1,023.5 KiB": 1_048_064, "18446744073709551615": .max,
    ]
    for (text, bytes) in sizes { #expect(ByteCountText.parse(text) == bytes, "\(text)") }
    for text in ["", ".", "GiB", "1.000", "1..5G", "1 0", "1,5GiB", "1,500GiB", "16384PiB"] {
      #expect(ByteCountText.parse(text) == nil, "\(text)")
    }
    #expect(ByteCountText.ambiguity(of: "1,500GiB")?.contains("comma") == true)
  }

  @Test func `durations are read as people type them`() {
    let seconds = [
      "1w": 604_800, "7 days": 604_800, "1 Hour 30 mins": 5400, "24H": 86_400, ".5m": 30, "5.s": 5,
      "1,000.0 ms": 1, "1s ": 1, "4.35h": 15_660,
    ]
    for (text, count) in seconds { #expect(DurationText.parse(text) == .seconds(count), "\(text)") }
    for (text, cause) in ["6M": "months", "1y": "365d", "30": "unit", "1,500s": "comma"] {
      #expect(DurationText.ambiguity(of: text)?.contains(cause) == true, "\(text)")
    }
  }

  @Test func `an age that may mean months is refused`() {
    for text in ["6m", " 6 m", "1.5m", "6m15d"] { #expect(DurationText.parseAge(text) == nil) }
    #expect(DurationText.ambiguity(ofAge: "6m")?.hasSuffix("6min, or days as in 180d") == true)
    for (text, count) in ["6min": 360, "1h30m": 5400, "6m30s": 390, "6ms 994ms": 1, "1d": 86_400] {
      #expect(DurationText.parseAge(text) == .seconds(count), "\(text)")
    }
  }

  @Test(arguments: ["2026", "202601", "@20260131", "202601311200", "20260131120000"])
  func `digits that may be a date are no count since 1970`(text: String) {
    #expect(TimePoint.parse(text) == nil)
    #expect(TimePoint.ambiguity(of: text)?.contains("2026-01-31") == true)
  }

  @Test func `times are read with common zones, and never without one`() {
    for time in ["22:13:00 UTC", "22:13Z", "23:13:00+01", "23:43:00 +0130", "21:13:00.0-01:00"] {
      #expect(StartPosition.parse("2023-11-14 \(time)") == .time(.at(1_699_999_980_000_000_000)))
    }
    #expect(TimePoint.ambiguity(of: "@2023-11-14 22:13")?.contains("zone") == true)
  }

  @Test(arguments: seeds)
  func `every printed value is read again, within its rounding`(seed: UInt64) throws {
    for number in numbers(seed) + [1_048_575, 999_999_999] {
      #expect(CountText.parse(DecimalText.grouped(number)) == number)
      #expect(TimePoint.parse(CalendarTime.format(number)) == .at(number))
      let duration = Duration.nanoseconds(number)
      #expect(DurationText.parse(DurationText.exact(duration)) == duration)
      let time = try #require(DurationText.parse(DurationText.format(duration)))
      let size = try #require(ByteCountText.parse(ByteCountText.format(number)))
      for read in [UInt64(time.inNanoseconds), size] {
        let error: UInt64 = max(read, number) - min(read, number)
        #expect(error <= number / 20)
      }
    }
  }

  @Test(arguments: seeds)
  func `a size is its number times its unit in any spelling, or too large`(seed: UInt64) {
    let units: [String: UInt64] = ["Ki": 1024, "MB": 1_000_000, "GiB": 1_073_741_824]
    for number in numbers(seed) {
      for (name, unit) in units {
        let quarters: UInt128 = UInt128(number) * 4 + 1
        let bytes = UInt64(exactly: quarters * UInt128(unit) / 4)
        #expect(ByteCountText.parse("\(number).25\(name)") == bytes)
        #expect(
          ByteCountText.parse("\(DecimalText.grouped(number)).250 \(name.lowercased())") == bytes)
      }
    }
  }

  @Test(arguments: seeds)
  func `blanks around any text change nothing, and no text stops a parser`(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let pieces = "0 1 500 18446744073709551615 . , _ - + : s w M Gi k \u{663} 2026-01-31T 12:00 Z"
      .split(separator: " ").map(String.init)
    for _ in 0..<1000 {
      let count = Int.random(in: 0...5, using: &random)
      let text = (0..<count).map { _ in pieces.randomElement(using: &random) ?? "" }.joined()
      let padded = "\t \(text)\u{A0}\r\n"
      #expect(ByteCountText.parse(padded) == ByteCountText.parse(text))
      #expect(DurationText.parse(padded) == DurationText.parse(text))
      #expect(CountText.parse(padded) == CountText.parse(text))
      #expect(TimePoint.parse(padded) == TimePoint.parse(text))
    }
  }

  @Test func `only localhost loses the final dot of its name`() throws {
    #expect(try ServerAddress(" localhost.:1").host == "localhost")
    #expect(try ServerAddress("a.example.:1").host == "a.example.")
  }

  @Test func `values of options get their plain spelling, and records stay as they are`() {
    let typed = [
      "produce", "-ojson", "-Ha=1k", "--rate=1k", "1k", "~/a", "--", "-n1", "--rate", "1k",
    ]
    let plain = [
      "produce", "-o", "json", "-H", "a=1k", "--rate=1000", "1k", "~/a", "--", "-n1", "--rate",
      "1k",
    ]
    #expect(ArgumentRewriting.withPlainValues(typed) == plain)
  }

  @Test(arguments: ["--before", "--from", "--to", "--expect-offset", "-n"])
  func `an offset or a count with a sign is refused`(flag: String) throws {
    for words in [[flag, "+3"], ["\(flag)=+3k"]] {
      let failure = #expect(throws: ProgramFailure.self) {
        try DoubtfulInput.refuse(arguments: words)
      }
      #expect(failure?.message.hasPrefix(flag) == true)
    }
    try DoubtfulInput.refuse(arguments: [flag, "3", "--by", "+3", "--", flag, "+3"])
  }
}
