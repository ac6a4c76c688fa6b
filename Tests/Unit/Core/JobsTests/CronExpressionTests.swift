import Jobs
import Testing

@Suite struct CronExpressionTests {
  private let berlin = ZoneRules(tzif: ZoneFiles.file(footer: ZoneFiles.berlin))

  /// January 4, 2027 is a Monday.
  @Test(arguments: [
    ("* * * * *", ["2027-01-04 12:01", "2027-01-04 12:02"]),
    ("0 12 * * *", ["2027-01-05 12:00"]),
    ("10-30/20,59 12 * * *", ["2027-01-04 12:10", "2027-01-04 12:30", "2027-01-04 12:59"]),
    ("50/5 23 * * *", ["2027-01-04 23:50", "2027-01-04 23:55", "2027-01-05 23:50"]),
    ("0 0 31 * *", ["2027-01-31 00:00", "2027-03-31 00:00"]),
    (" 0\t0 1 Feb,DEC *\n", ["2027-02-01 00:00", "2027-12-01 00:00"]),
    ("0 0 * * 7", ["2027-01-10 00:00"]),
    ("0 0 * * sat-sun", ["2027-01-09 00:00", "2027-01-10 00:00", "2027-01-16 00:00"]),
    ("0 0 * * sun-mon", ["2027-01-10 00:00", "2027-01-11 00:00", "2027-01-17 00:00"]),
    ("0 0 13 * fri", ["2027-01-08 00:00", "2027-01-13 00:00"]),
    ("0 0 */2 * fri", ["2027-01-15 00:00", "2027-01-29 00:00"]),
    ("0 0 30 2 mon", ["2027-02-01 00:00"]),
    (
      "0 0 29 2 */7",
      ["2032-02-29 00:00", "2060-02-29 00:00", "2088-02-29 00:00", "2128-02-29 00:00"]
    ),
    ("@hourly", ["2027-01-04 13:00"]), ("@daily", ["2027-01-05 00:00"]),
    ("@midnight", ["2027-01-05 00:00"]), ("@weekly", ["2027-01-10 00:00"]),
    ("@monthly", ["2027-02-01 00:00"]), ("@yearly", ["2028-01-01 00:00"]),
    ("@annually", ["2028-01-01 00:00"]),
  ])
  func `fields have the meaning of Debian's cron`(_ cron: String, _ times: [String]) throws {
    #expect(try ZoneFiles.times(cron, after: "2027-01-04 12:00", count: times.count) == times)
  }

  /// Berlin skips 02:00 to 03:00 on March 28 at 01:00 UTC, and repeats it on October 31 at 01:00 UTC.
  @Test(arguments: [
    ("15,30 2 * * *", "2027-03-28 00:00", ["2027-03-28 01:00", "2027-03-29 00:15"]),
    ("0 2,3 * * *", "2027-03-28 00:59", ["2027-03-28 01:00", "2027-03-29 00:00"]),
    ("*/30 2 * * *", "2027-03-28 00:00", ["2027-03-29 00:00"]),
    ("30 2 * * *", "2027-10-31 00:00", ["2027-10-31 00:30", "2027-11-01 01:30"]),
    ("30 2 * * *", "2027-10-31 01:10", ["2027-11-01 01:30"]),
    ("0 3 * * *", "2027-10-31 00:00", ["2027-10-31 02:00"]),
    ("*/30 2 31 10 *", "2027-10-31 00:30", ["2027-10-31 01:00", "2027-10-31 01:30"]),
    ("@hourly", "2027-10-30 23:30", ["2027-10-31 00:00", "2027-10-31 01:00", "2027-10-31 02:00"]),
  ])
  func `when clocks change, a fixed time runs once and a star follows them`(
    _ cron: String, _ start: String, _ times: [String]
  ) throws {
    #expect(try ZoneFiles.times(cron, after: start, in: berlin, count: times.count) == times)
  }

  @Test func `a skipped time is found from the last second before the gap`() throws {
    let gap = ZoneFiles.second("2027-03-28 01:00")
    #expect(try CronExpression("30 2 * * *").next(after: gap - 1, in: #require(berlin)) == gap)
  }

  @Test(arguments: ["0 0 30 2 *", "* * 31 apr,jun *", "* 2 25-31 3 */7"])
  func `an expression that never matches has no next time`(_ cron: String) throws {
    #expect(try ZoneFiles.times(cron, after: "2027-01-04 12:00", in: berlin) == [])
  }

  @Test func `any second is safe`() throws {
    let west = try #require(ZoneRules(tzif: ZoneFiles.file(footer: "EST5")))
    #expect(try CronExpression("0 20 * * *").next(after: .min, in: west) == 3600)
    #expect(try CronExpression("* * * * *").next(after: .max, in: west) == nil)
  }

  @Test(arguments: [
    ("", "needs five fields"), ("0 0 3 * * *", "needs five fields"), ("@reboot", "@daily"),
    ("0 0 3 ? * MON 2030", "leave out the seconds"), ("0 3 ? * mon", "write \"0 3 * * mon\""),
    (
      "CRON_TZ=Asia/Tokyo 0 3 * * *",
      "write \"0 3 * * *\", and set the schedule's zone (--zone Asia/Tokyo)"
    ),
    ("@every 5m", "--every 5m"),
    ("60 * * * *", "minute \"60\" needs a number from 0 to 59, not \"60\""),
    ("* 1,,2 * * *", "hour \"1,,2\" needs a number from 0 to 23, not \"\""),
    ("* * 0 * *", "from 1 to 31"), ("* * L * *", "day of month \"L\""),
    ("* * * mon *", "or a name such as jan"), ("* * * * 8", "from 0 to 7"),
    ("*/0 * * * *", "a step from 1 to 60"), ("*/90 * * * *", "a step from 1 to 60"),
    ("*/ * * * *", "a step"), ("* 22-2 * * *", "ends before it starts"),
    ("-1 * * * *", "needs a number"), ("*-5 * * * *", "needs a number"),
    ("99999999999999999999 * * * *", "needs a number"),
    (String(repeating: "1,", count: 500) + "1 * * * *", "longer than 400 bytes"),
  ])
  func `a wrong expression is refused with the cause`(_ cron: String, _ cause: String) {
    let error = #expect(throws: CronError.self) { try CronExpression(cron) }
    #expect(error?.message.contains(cause) == true, "\(String(describing: error))")
  }
}
