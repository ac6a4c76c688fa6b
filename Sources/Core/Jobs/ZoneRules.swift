/// A time zone's offsets from UTC, as a TZif file of tzdata gives them (RFC 9636).
package struct ZoneRules: Sendable {
  /// From `time` on, clocks are `offset` ahead of UTC. Both are in seconds.
  typealias Transition = (time: Int64, offset: Int64)

  package static let utc: ZoneRules = .init(transitions: [(.min, 0)])

  /// Invariant: sorted by time, and the first is at `Int64.min`.
  private let transitions: [Transition]

  private init(transitions: [Transition]) { self.transitions = transitions }

  /// Returns nil for a damaged file, and for one that counts leap seconds, as those below `right/` do.
  package init?(tzif: [UInt8]) {
    var rest = tzif[...]
    guard var table = Self.readTable(&rest, timeBytes: 4) else { return nil }
    // From version 2 on, the table comes again with longer times, and a footer follows.
    if tzif[4] != 0 {
      let newline = UInt8(ascii: "\n")
      guard let longTable = Self.readTable(&rest, timeBytes: 8), rest.popFirst() == newline,
        let end = rest.firstIndex(of: newline)
      else { return nil }
      table = longTable
      if end > rest.startIndex {
        guard let footer = ZoneFooter(rest[..<end]) else { return nil }
        footer.extend(&table)
      }
    }
    transitions = table
  }

  /// What the zone's clocks show at a time. Both are in seconds since 1970.
  package func localTime(at time: UInt64) -> UInt64 {
    UInt64(clamping: Int128(time) + Int128(period(at: Int64(clamping: time)).offset))
  }

  /// The offset at `time`, and the time of the next transition.
  func period(at time: Int64) -> (offset: Int64, end: Int64) {
    var low = 0
    var high = transitions.count
    while high - low > 1 {
      let middle = (low + high) / 2
      if transitions[middle].time <= time { low = middle } else { high = middle }
    }
    return (transitions[low].offset, high < transitions.count ? transitions[high].time : .max)
  }

  /// Reads a header and its data block (sections 3.1 and 3.2).
  private static func readTable(_ rest: inout ArraySlice<UInt8>, timeBytes: Int) -> [Transition]? {
    let bytes = rest
    func signed(at position: Int, size: Int) -> Int64 {
      let digits = bytes[position..<position + size]
      return digits.reduce(bytes[position] < 0x80 ? 0 : -1) { $0 << 8 | Int64($1) }
    }
    guard bytes.count >= 44, bytes.starts(with: "TZif".utf8) else { return nil }
    // UT indicators, standard indicators, leap seconds, transitions, types, and bytes of abbreviations.
    let counts = (0..<6).map { Int(signed(at: bytes.startIndex + 20 + 4 * $0, size: 4)) }
    let timesStart = bytes.startIndex + 44
    let indexesStart = timesStart + counts[3] * timeBytes
    let typesStart = indexesStart + counts[3]
    let end = typesStart + counts[4] * 6 + counts[5] + counts[1] + counts[0]
    guard counts.allSatisfy({ $0 >= 0 }), counts[2] == 0, counts[4] > 0, end <= bytes.endIndex
    else { return nil }
    let offsets = (0..<counts[4]).map { signed(at: typesStart + 6 * $0, size: 4) }
    guard offsets.allSatisfy({ (-89_999...93_599).contains($0) }) else { return nil }
    var table: [Transition] = [(.min, offsets[0])]
    for place in 0..<counts[3] {
      let time = signed(at: timesStart + place * timeBytes, size: timeBytes)
      let type = Int(bytes[indexesStart + place])
      guard type < offsets.count, time >= table[place].time else { return nil }
      table.append((time, offsets[type]))
    }
    rest = bytes[end...]
    return table
  }
}
