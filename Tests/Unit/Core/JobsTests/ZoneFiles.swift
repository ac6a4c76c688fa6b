import JSON
import Jobs
import Testing

/// Builds TZif files, and times in the form that tests read.
enum ZoneFiles {
  static let berlin = "CET-1CEST,M3.5.0,M10.5.0/3"

  /// Without a footer, the file has version 1.
  static func file(
    offsets: [Int64] = [0], transitions: [(time: Int64, type: UInt8)] = [], leapSeconds: Int = 0,
    footer: String?
  ) -> [UInt8] {
    func bytes(_ value: Int64, _ size: Int) -> [UInt8] {
      (0..<size).reversed().map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
    }
    func block(timeBytes: Int) -> [UInt8] {
      var block = Array("TZif".utf8) + [footer == nil ? 0 : 0x33]
      block += [UInt8](repeating: 0, count: 15)
      for count in [0, 0, leapSeconds, transitions.count, offsets.count, 1] {
        block += bytes(Int64(count), 4)
      }
      block += transitions.flatMap { bytes($0.time, timeBytes) }
      block += transitions.map(\.type)
      block += offsets.flatMap { bytes($0, 4) + [0, 0] }
      return block + [UInt8](repeating: 0, count: 1 + leapSeconds * (timeBytes + 4))
    }
    guard let footer else { return block(timeBytes: 4) }
    return block(timeBytes: 4) + block(timeBytes: 8) + Array("\n\(footer)\n".utf8)
  }

  /// Parses `2027-03-28 01:00`, in UTC.
  static func second(_ text: String) -> Int64 {
    Int64((CalendarTime.nanoseconds(text + ":00Z") ?? 0) / 1_000_000_000)
  }

  /// The next `count` matches, in UTC.
  static func times(
    _ cron: String, after start: String, in zone: ZoneRules? = .utc, count: Int = 1
  ) throws -> [String] {
    let expression = try CronExpression(cron)
    let rules = try #require(zone)
    return sequence(first: second(start)) { expression.next(after: $0, in: rules) }
      .dropFirst().prefix(count).map {
        let text = CalendarTime.format(UInt64($0) * 1_000_000_000)
        return "\(text.prefix(10)) \(text.dropFirst(11).prefix(5))"
      }
  }
}
