import JSON

/// The rule for the years after a TZif file's table, such as `CET-1CEST,M3.5.0,M10.5.0/3` (RFC 9636 section 3.3).
struct ZoneFooter {
  /// A yearly change of the clocks: its day since 1970, and the seconds after that day's local midnight.
  private typealias Change = (day: (_ year: Int64) -> Int64, time: Int64)

  /// Covers every time that `CronExpression` looks at.
  private static let years: ClosedRange<Int64> = 1969...2600

  private var rest: ArraySlice<UInt8>
  private var standard: Int64 = 0
  private var summer: (offset: Int64, start: Change, end: Change)?

  init?(_ text: ArraySlice<UInt8>) {
    rest = text
    // POSIX counts offsets westward.
    guard takeName(), let west = takeTime(maxHours: 24) else { return nil }
    standard = -west
    if rest.isEmpty { return }
    guard takeName(),
      let summerWest = rest.first == UInt8(ascii: ",") ? west - 3600 : takeTime(maxHours: 24),
      let start = takeChange(), let end = takeChange(), rest.isEmpty
    else { return nil }
    summer = (-summerWest, start, end)
  }

  /// Appends the transitions that follow the table's last.
  func extend(_ table: inout [ZoneRules.Transition]) {
    if table.count == 1 { table[0].offset = standard }
    guard let summer else { return }
    for year in Self.years {
      let start = summer.start.day(year) * 86_400 + summer.start.time - standard
      let end = summer.end.day(year) * 86_400 + summer.end.time - summer.offset
      let changes: [ZoneRules.Transition] = [(start, summer.offset), (end, standard)]
      // Where summer time never ends, it starts again at the same instant. The later entry counts.
      for change in start <= end ? changes : changes.reversed()
      where change.time >= table[table.count - 1].time {
        table.append(change)
      }
    }
  }

  private mutating func take(_ character: Unicode.Scalar) -> Bool {
    rest.first == UInt8(ascii: character) && rest.popFirst() != nil
  }

  private mutating func takeName() -> Bool {
    let isQuoted = take("<")
    let name = rest.prefix { isQuoted ? $0 != UInt8(ascii: ">") : (97...122).contains($0 | 0x20) }
    rest = rest[name.endIndex...]
    return !name.isEmpty && (!isQuoted || take(">"))
  }

  private mutating func takeNumber(in range: ClosedRange<Int64>) -> Int64? {
    let digits = rest.prefix { (0x30...0x39).contains($0) }
    rest = rest[digits.endIndex...]
    return Int64(String(decoding: digits, as: UTF8.self)).flatMap { range.contains($0) ? $0 : nil }
  }

  /// Parses `[+-]hh[:mm[:ss]]` as seconds.
  private mutating func takeTime(maxHours: Int64) -> Int64? {
    let sign: Int64 = take("+") || !take("-") ? 1 : -1
    guard let hours = takeNumber(in: 0...maxHours),
      let minutes = take(":") ? takeNumber(in: 0...59) : 0,
      let seconds = take(":") ? takeNumber(in: 0...59) : 0
    else { return nil }
    return sign * (hours * 3600 + minutes * 60 + seconds)
  }

  private mutating func takeChange() -> Change? {
    guard take(","), let day = takeDay(), let time = take("/") ? takeTime(maxHours: 167) : 7200
    else { return nil }
    return (day, time)
  }

  /// Parses `Mm.w.d` (week 5 is the last), `Jn` (from 1, without February 29) or `n` (from 0, with it).
  private mutating func takeDay() -> ((_ year: Int64) -> Int64)? {
    guard take("M") else {
      let skipsLeapDay = take("J")
      guard let number = takeNumber(in: (skipsLeapDay ? 1 : 0)...365) else { return nil }
      let month: Int64 = skipsLeapDay && number >= 60 ? 3 : 1
      let day: Int64 = month == 3 ? number - 59 : skipsLeapDay ? number : number + 1
      return { CalendarTime.daysSince1970(year: $0, month: month, day: day) }
    }
    guard let month = takeNumber(in: 1...12), take("."), let week = takeNumber(in: 1...5),
      take("."), let weekday = takeNumber(in: 0...6)
    else { return nil }
    return { year in
      let first = CalendarTime.daysSince1970(year: year, month: month, day: 1)
      let days = (weekday + 7 - CalendarTime.weekday(daysSince1970: first)) % 7 + 7 * (week - 1)
      return first + (days < CalendarTime.daysIn(month, of: year) ? days : days - 7)
    }
  }
}
