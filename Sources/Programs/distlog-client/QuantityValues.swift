import ClientProgram
import LogAPI

struct DurationValue: ArgumentValue {
  static let forms = "a duration with a unit, such as 500ms, 10s, 1h30m or 7d"
  let duration: Duration

  var milliseconds: Int64 { duration.inNanoseconds / 1_000_000 }

  static func parse(_ text: String) -> DurationValue? {
    DurationText.parse(text).map { DurationValue(duration: $0) }
  }

  static func ambiguity(of text: String) -> String? { DurationText.ambiguity(of: text) }
}

/// A duration that may well be months.
struct AgeValue: ArgumentValue {
  static let forms: String = "a duration with a unit, such as 90min, 12h or 7d"
  let duration: Duration

  var milliseconds: Int64 { duration.inNanoseconds / 1_000_000 }

  static func parse(_ text: String) -> AgeValue? {
    DurationText.parseAge(text).map { AgeValue(duration: $0) }
  }

  static func ambiguity(of text: String) -> String? { DurationText.ambiguity(ofAge: text) }
}

struct ByteCountValue: ArgumentValue {
  static let forms = "a size, such as 4096, 64KiB or 10GiB"
  let bytes: UInt64

  static func parse(_ text: String) -> ByteCountValue? {
    ByteCountText.parse(text).map { ByteCountValue(bytes: $0) }
  }

  static func ambiguity(of text: String) -> String? { ByteCountText.ambiguity(of: text) }
}

extension Limit {
  static func ambiguity(of text: String) -> String? { Value.ambiguity(of: text) }
}

/// A number of records forwards, or backwards with a minus sign.
struct DistanceValue: ArgumentValue {
  static let forms = "a number of records, such as 1 or -100"
  let records: Int128

  static func parse(_ text: String) -> DistanceValue? {
    let isBack = text.hasPrefix("-")
    return CountText.parse(String(text.dropFirst(isBack || text.hasPrefix("+") ? 1 : 0)))
      .map { DistanceValue(records: isBack ? -Int128($0) : Int128($0)) }
  }
}
