import JSON

/// The times that five cron fields describe, with the meaning that they have in Debian's cron.
package struct CronExpression: Sendable, Hashable {
  private static let maxBytes: Int = 400
  /// February 29 can take 40 years to fall on a weekday again. No other match takes longer.
  private static let horizon: Int64 = 41 * 366 * 86_400
  /// Clocks are never set back by more than this.
  private static let maxSetback: Int64 = 3 * 86_400
  private static let nicknames: [String: String] = [
    "@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0", "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
  ]

  private let minutes: CronField
  private let hours: CronField
  private let days: CronField
  private let months: CronField
  private let weekdays: CronField

  package init(_ text: String) throws(CronError) {
    guard text.utf8.count <= Self.maxBytes else {
      throw CronError(message: "the cron expression is longer than \(Self.maxBytes) bytes")
    }
    var fields = text.split(whereSeparator: \.isWhitespace)
    if fields.count == 1, let meaning = Self.nicknames[fields[0].lowercased()] {
      fields = meaning.split(separator: " ")
    }
    if let remedy = Self.remedy(forOtherDialect: fields) {
      throw CronError(message: "the cron expression \"\(text)\" \(remedy)")
    }
    guard fields.count == 5 else {
      throw CronError(
        message: "the cron expression \"\(text)\" needs five fields (minute, hour, day of month, "
          + "month, day of week), or one of \(Self.nicknames.keys.sorted().joined(separator: ", "))"
      )
    }
    minutes = try CronField(fields[0], called: "minute", in: 0...59)
    hours = try CronField(fields[1], called: "hour", in: 0...23)
    days = try CronField(fields[2], called: "day of month", in: 1...31)
    months = try CronField(
      fields[3], called: "month", in: 1...12,
      names: ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"])
    weekdays = try CronField(
      fields[4], called: "day of week", in: 0...7,
      names: ["sun", "mon", "tue", "wed", "thu", "fri", "sat", "sun"])
  }

  /// What to write instead of the forms of Quartz, Spring, AWS and Go's libraries. They are not translated: these dialects
  /// number the days of the week differently, and a sixth field is a second in one and a year in another.
  private static func remedy(forOtherDialect fields: [Substring]) -> String? {
    guard let first = fields.first else { return nil }
    let rest: String = fields.dropFirst().joined(separator: " ")
    if let prefix = ["CRON_TZ=", "TZ="].first(where: first.hasPrefix) {
      let zone: Substring = first.dropFirst(prefix.count)
      return "has a zone: write \"\(rest)\", and set the schedule's zone (--zone \(zone))"
    }
    if first.lowercased() == "@every" {
      return "is an interval: set that instead of a cron expression (--every \(rest))"
    }
    let weekdays: String = "days of the week by name, or from 0 for Sunday"
    if fields.count == 6 || fields.count == 7 {
      return
        "needs five fields: leave out the seconds at its start and a year at its end, and write "
        + "* for ?, and \(weekdays). For less than a minute, set an interval (--every 30s)"
    }
    guard fields.count == 5, fields.contains("?") else { return nil }
    let plain: String = fields.map { $0 == "?" ? "*" : $0 }.joined(separator: " ")
    return "has a ?: write \"\(plain)\", with \(weekdays)"
  }

  /// The first match after `second`, in seconds since 1970. Nil if there is none, or if `second` is after the year 2554.
  ///
  /// A fixed time matches when the zone's clocks first reach or pass it. With `*` in the hour or minute, a time matches
  /// whenever the clocks show it: twice or not at all when they change.
  package func next(after second: Int64, in zone: ZoneRules) -> Int64? {
    guard second <= UInt64.max / 1_000_000_000 else { return nil }
    let start = max(second, -1) + 1
    let followsClock = minutes.hasStar || hours.hasStar
    // Walks through periods of one offset. Those before `start` only show how far the clocks have been.
    var time = start - Self.maxSetback
    var firstUnreached = Int64.min
    while time < start + Self.horizon {
      let period = zone.period(at: time)
      let end = min(period.end, time < start ? start : start + Self.horizon)
      let from = followsClock ? time + period.offset : firstUnreached
      if time >= start, let local = firstMatch(from: from, before: end + period.offset) {
        return max(local - period.offset, time)
      }
      firstUnreached = max(firstUnreached, end + period.offset)
      time = end
    }
    return nil
  }

  /// All three times are local.
  private func firstMatch(from start: Int64, before end: Int64) -> Int64? {
    // Division rounds toward zero, and a local time can be just before 1970.
    var day = (start + Self.maxSetback) / 86_400 - Self.maxSetback / 86_400
    while day * 86_400 < end {
      let date = CalendarTime.date(daysSince1970: day)
      guard months.contains(date.month) else {
        day += CalendarTime.daysIn(date.month, of: date.year) - date.day + 1
        continue
      }
      if matches(day: date.day, weekday: CalendarTime.weekday(daysSince1970: day)),
        let minute = firstMinuteOfDay(from: (max(start - day * 86_400, 0) + 59) / 60)
      {
        let match = day * 86_400 + minute * 60
        return match < end ? match : nil
      }
      day += 1
    }
    return nil
  }

  private func matches(day: Int64, weekday: Int64) -> Bool {
    let isWeekday = weekdays.contains(weekday) || weekdays.contains(weekday + 7)
    return days.hasStar || weekdays.hasStar
      ? days.contains(day) && isWeekday : days.contains(day) || isWeekday
  }

  private func firstMinuteOfDay(from start: Int64) -> Int64? {
    if hours.contains(start / 60), let minute = minutes.first(from: start % 60) {
      return start / 60 * 60 + minute
    }
    guard let hour = hours.first(from: start / 60 + 1), let minute = minutes.first(from: 0)
    else { return nil }
    return hour * 60 + minute
  }
}
