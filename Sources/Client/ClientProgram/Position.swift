package import LogAPI

/// The start position of a read, as given by `--from`.
package enum StartPosition: Equatable, Sendable {
  case earliest
  /// Only records written after the read has started.
  case next
  /// This number of records before the end of the log.
  case tail(UInt64)
  case offset(UInt64)
  case time(TimePoint)
  case cursor(String)

  package static let forms =
    "earliest, latest (only new records), tail:N, an offset, @TIME or cursor:NAME"

  package static func parse(_ text: String) -> StartPosition? {
    switch text {
    case "earliest", "beginning": return .earliest
    case "latest", "next", "end": return .next
    default: break
    }
    if text.hasPrefix("tail:") {
      return CountText.parse(String(text.dropFirst(5))).map { .tail($0) }
    }
    if text.hasPrefix("cursor:"), text.count > 7 { return .cursor(String(text.dropFirst(7))) }
    if isTime(text) { return TimePoint.parse(text).map { .time($0) } }
    return CountText.parse(text).map { .offset($0) }
  }
}

/// A date needs no `@`, because it cannot be taken for an offset.
private func isTime(_ text: String) -> Bool {
  text.hasPrefix("@") || text.dropFirst(4).first == "-"
}

/// The stop position of a read, as given by `--to`.
package enum StopPosition: Equatable, Sendable {
  /// Stop at the end that the log has when the read starts.
  case end
  /// Stop before this offset.
  case offset(UInt64)
  /// Stop before the first record whose timestamp is this time or later.
  case time(TimePoint)

  package static let forms = "end, an offset or @TIME"

  package static func parse(_ text: String) -> StopPosition? {
    if text == "end" { return .end }
    if isTime(text) { return TimePoint.parse(text).map { .time($0) } }
    return CountText.parse(text).map { .offset($0) }
  }
}
