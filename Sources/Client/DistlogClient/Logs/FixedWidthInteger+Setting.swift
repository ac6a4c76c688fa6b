/// The fields of requests in which 0 means "not set".
extension FixedWidthInteger {
  /// Refuses a value of 0, which a server would ignore.
  static func setting(_ value: Int?, _ name: String) throws(DistlogError) -> Self {
    guard let value else { return 0 }
    guard let field = Self(exactly: value), field > 0 else {
      throw .invalidArgument("\(name) is too \(value > 0 ? "large" : "small"): \(value)")
    }
    return field
  }

  /// In milliseconds.
  static func setting(_ value: Duration?, _ name: String) throws(DistlogError) -> Self {
    let milliseconds = value.map { Int(clamping: $0.attoseconds / 1_000_000_000_000_000) }
    return try setting(milliseconds, "\(name) in milliseconds")
  }
}
