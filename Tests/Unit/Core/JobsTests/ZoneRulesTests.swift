import Jobs
import Testing

@Suite struct ZoneRulesTests {
  private let table = [(time: ZoneFiles.second("2000-01-01 00:00"), type: UInt8(1))]

  private func noon(_ day: String, in file: [UInt8]) throws -> String {
    let times = try ZoneFiles.times("0 12 * * *", after: day + " 00:00", in: ZoneRules(tzif: file))
    return String(times.joined().suffix(5))
  }

  @Test func `the first type holds before the table, and the footer after it`() throws {
    let file = ZoneFiles.file(offsets: [-1800, 3600], transitions: table, footer: ZoneFiles.berlin)
    #expect(try noon("1999-07-01", in: file) == "12:30")
    #expect(try noon("2000-01-02", in: file) == "11:00")
    #expect(try noon("2000-07-01", in: file) == "10:00")
    #expect(try noon("2553-07-01", in: file) == "10:00")
  }

  @Test(arguments: [nil, ""])
  func `without a rule, the last offset stays`(_ footer: String?) throws {
    let file = ZoneFiles.file(offsets: [0, 3600], transitions: table, footer: footer)
    #expect(try noon("2040-07-01", in: file) == "11:00")
  }

  /// Each row has the first day of a new offset, and noon in UTC on the day before and on that day.
  @Test(arguments: [
    ("<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", "2040-10-06", "2040-10-07", "01:30", "01:00"),
    ("IST-1GMT0,M10.5.0,M3.5.0/1", "2040-10-27", "2040-10-28", "11:00", "12:00"),
    ("<-02>2<-01>,M3.5.0/-1,M10.5.0/0", "2040-03-24", "2040-03-25", "14:00", "13:00"),
    ("EET-2EEST,M3.4.4/50,M10.4.4/50", "2040-03-23", "2040-03-24", "10:00", "09:00"),
    ("AAA+0BBB,J60,J300", "2040-02-29", "2040-03-01", "12:00", "11:00"),
    ("AAA0BBB,59,300", "2040-02-28", "2040-02-29", "12:00", "11:00"),
    ("EST5EDT,0/0,J365/25", "2040-12-31", "2041-01-01", "16:00", "16:00"),
  ])
  func `every form of a footer is understood`(
    _ footer: String, _ dayBefore: String, _ day: String, _ before: String, _ after: String
  ) throws {
    #expect(try noon(dayBefore, in: ZoneFiles.file(footer: footer)) == before)
    #expect(try noon(day, in: ZoneFiles.file(footer: footer)) == after)
  }

  @Test func `a file that breaks the format, or counts leap seconds, is refused`() {
    var files = [
      ZoneFiles.file(offsets: [], footer: ""), ZoneFiles.file(offsets: [100_000], footer: ""),
      ZoneFiles.file(transitions: [(0, 1)], footer: ""),
      ZoneFiles.file(transitions: [(5, 0), (4, 0)], footer: ""),
      ZoneFiles.file(leapSeconds: 1, footer: ""),
    ]
    for footer in ["CET", "1", "<CET-1", "CET-25", "CET-1CEST", "A1B,M13.1.0,1", "A1B,1,2,3"] {
      files.append(ZoneFiles.file(footer: footer))
    }
    for file in files { #expect(ZoneRules(tzif: file) == nil, "\(file)") }
  }

  @Test func `a cut file is refused, and no changed byte does harm`() throws {
    let file = ZoneFiles.file(offsets: [0, 3600], transitions: table, footer: ZoneFiles.berlin)
    let daily = try CronExpression("@daily")
    for position in file.indices {
      #expect(ZoneRules(tzif: Array(file[..<position])) == nil)
      for byte: UInt8 in [0x39, 0x7F, 0x80] {
        var changed = file
        changed[position] = byte
        guard let zone = ZoneRules(tzif: changed) else { continue }
        #expect(try #require(daily.next(after: 1_800_000_000, in: zone)) > 1_800_000_000)
      }
    }
  }
}
