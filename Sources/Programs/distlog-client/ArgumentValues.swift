import ArgumentParser
import ClientProgram
import DistlogClient
import Glibc

import enum LogAPI.TimePoint

// Parsing of command-line values. An invalid value is rejected with a list of the accepted forms.

extension Framing: ExpressibleByArgument {}
extension LineEncoding.Name: ExpressibleByArgument {}
extension ProduceSettings.AckOutput: ExpressibleByArgument {}

/// A command-line value with several accepted forms, for use as an option's `transform: Value.read`.
protocol ArgumentValue: SendableMetatype {
  /// The accepted forms, for help texts and errors.
  static var forms: String { get }
  static func parse(_ text: String) -> Self?
  /// Why a refused text could mean several values; nil if it is simply wrong.
  static func ambiguity(of text: String) -> String?
}

extension ArgumentValue {
  static func ambiguity(of text: String) -> String? { nil }

  @Sendable static func read(_ text: String) throws -> Self {
    guard let value = parse(text) else {
      throw ValidationError((ambiguity(of: text).map { "\($0); " } ?? "") + "expected \(forms)")
    }
    return value
  }
}

extension StartPosition: ArgumentValue {
  static func ambiguity(of text: String) -> String? { TimePoint.ambiguity(of: text) }
}

extension StopPosition: ArgumentValue {
  static func ambiguity(of text: String) -> String? { TimePoint.ambiguity(of: text) }
}

extension TimePoint: ArgumentValue {}

struct HeaderValue: ArgumentValue {
  static let forms = "name=value"
  let header: Record.Header

  static func parse(_ text: String) -> HeaderValue? {
    guard let equals = text.firstIndex(of: "="), equals > text.startIndex else { return nil }
    let value = Array(text[text.index(after: equals)...].utf8)
    return HeaderValue(header: Record.Header(name: String(text[..<equals]), value: value))
  }
}

struct SeparatorValue: ArgumentValue {
  static let forms: String = #"text that is not empty, with the escapes \t \0 \xHH and \\"#
  let bytes: [UInt8]

  static func parse(_ text: String) -> SeparatorValue? {
    // A backslash by itself begins no escape.
    let bytes: [UInt8] = text == "\\" ? [0x5C] : (try? RecordFormat.unescaped(text)) ?? []
    return bytes.isEmpty ? nil : SeparatorValue(bytes: bytes)
  }
}

func validateCount(_ count: Int?, of flag: String, upTo limit: Int) throws {
  if let count, !(1...limit).contains(count) {
    throw ValidationError("\(flag) must be 1 to \(limit).")
  }
}

enum WallClock {
  /// Nanoseconds since 1970.
  static var now: UInt64 {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
  }
}
