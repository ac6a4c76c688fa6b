import JSON

extension CalendarTime {
  /// Like `parse`, but also takes the zones `+0100` and `+01` of ISO 8601, which `strftime` and PostgreSQL write.
  static func parseAnyZone(_ text: String) -> UInt64? {
    parse(text) ?? parse("\(text.dropLast(2)):\(text.suffix(2))") ?? parse(text + ":00")
  }
}
