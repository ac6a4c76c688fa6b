import JSON
import Protobuf

/// The headers of a record that a queue acts on. Stored jobs are parsed again, so a valid value must never change its meaning.
package struct JobHeaders {
  package static let idName: String = "distlog-id"
  package static let delayName: String = "distlog-delay"
  package static let atName: String = "distlog-at"
  package static let maxIDBytes: Int = 256
  /// The longest delay of a new job: 30 years, in nanoseconds. A time since 1970 that is taken for a delay is longer.
  private static let maxNewDelay: UInt64 = 10_958 * 86_400_000_000_000
  /// The longest delay of a stored job: a hundred years, in nanoseconds.
  private static let maxDelay: UInt64 = 36_525 * 86_400_000_000_000
  /// The earliest time of a new job: 1971. A duration, or a time in a larger unit, that is taken for nanoseconds is earlier.
  private static let minNewTime: UInt64 = 365 * 86_400_000_000_000

  /// Points into the record.
  package private(set) var id: UnsafeRawBufferPointer?
  /// In nanoseconds.
  package private(set) var delay: UInt64?
  /// In nanoseconds since 1970.
  package private(set) var at: UInt64?
  /// The record's timestamp; 0 if `fields` has none.
  package private(set) var written: UInt64 = 0
  /// Why a queue refuses the record; nil if it does not. A stored job keeps its delay or time, even if a new one may not have it.
  package private(set) var flaw: String?

  /// - Parameter fields: an encoded log.v1.Record, or only its headers.
  package init(_ fields: UnsafeRawBufferPointer) {
    var reader = WireReader(fields)
    do throws(ProtobufError) {
      while let tag = try reader.next() {
        switch tag {
        case .fixed64(9): written = try reader.fixed64()
        case .length(10): try add(reader.content())
        default: try reader.skip(tag)
        }
      }
    } catch {
      flaw = "its headers cannot be decoded"
    }
    if delay != nil, at != nil { flaw = "it has both \(Self.delayName) and \(Self.atName)" }
  }

  /// When the job is due; nil if that is at once. A time in the past does not move a job ahead of others.
  package var due: UInt64? {
    let time: UInt64 = at ?? min(written, .max - Self.maxDelay) + (delay ?? 0)
    return time > written ? time : nil
  }

  private mutating func add(_ header: UnsafeRawBufferPointer) throws(ProtobufError) {
    var reader = WireReader(header)
    var name = UnsafeRawBufferPointer(start: nil, count: 0)
    var value: UnsafeRawBufferPointer = name
    while let tag = try reader.next() {
      switch tag {
      case .length(1): name = try reader.content()
      case .length(2): value = try reader.content()
      default: try reader.skip(tag)
      }
    }
    if Self.matches(name, "distlog-id") {
      if id != nil { flaw = "it has \(Self.idName) twice" }
      id = value
      guard !(1...Self.maxIDBytes).contains(value.count) || !Self.isText(value) else { return }
      flaw = "\(Self.idName) must be 1 to \(Self.maxIDBytes) bytes of UTF-8"
    } else if Self.matches(name, "distlog-delay") {
      if delay != nil { flaw = "it has \(Self.delayName) twice" }
      delay = Self.duration(value)
      if let delay, delay <= Self.maxNewDelay { return }
      flaw =
        "\(Self.delayName) must be a duration of up to 30 years with the units ms, s, m, h, d or w, as in 1h30m; for a time, use \(Self.atName)"
    } else if Self.matches(name, "distlog-at") {
      if at != nil { flaw = "it has \(Self.atName) twice" }
      at = value.count <= 64 ? CalendarTime.parse(String(decoding: value, as: UTF8.self)) : nil
      if let at, at >= Self.minNewTime { return }
      flaw =
        "\(Self.atName) must be a time from 1971 to 2553 with a zone in RFC 3339, as in 2030-01-31T12:00:00Z"
    }
  }

  /// Ignores case: a header that is missed would make its job run early, or twice.
  package static func matches(_ name: UnsafeRawBufferPointer, _ known: StaticString) -> Bool {
    name.count == known.utf8CodeUnitCount
      && name.indices.allSatisfy { (place: Int) -> Bool in
        let (byte, lower): (UInt8, UInt8) = (name[place], known.utf8Start[place])
        return byte == lower || byte &+ 32 == lower && lower != UInt8(ascii: "-")
      }
  }

  private static func isText(_ bytes: UnsafeRawBufferPointer) -> Bool {
    bytes.allSatisfy { $0 < 0x80 } || String(validating: bytes, as: UTF8.self) != nil
  }

  /// Numbers with the units ms, s, m, min, h, d or w. Zero needs no unit.
  private static func duration(_ text: UnsafeRawBufferPointer) -> UInt64? {
    var (next, total): (Int, UInt64) = (0, 0)
    func take(_ range: ClosedRange<UInt8>) -> UnsafeRawBufferPointer {
      let start: Int = next
      while next < text.count, range.contains(text[next]) { next += 1 }
      return UnsafeRawBufferPointer(start: text.baseAddress.map { $0 + start }, count: next - start)
    }
    let (digits, space): (ClosedRange<UInt8>, ClosedRange<UInt8>) = (0x30...0x39, 0x20...0x20)
    _ = take(space)
    repeat {
      let whole: UnsafeRawBufferPointer = take(digits)
      guard (1...15).contains(whole.count) else { return nil }
      if next < text.count, text[next] == UInt8(ascii: ".") { next += 1 }
      let fraction: UnsafeRawBufferPointer = take(digits)
      _ = take(space)
      let name: UnsafeRawBufferPointer = take(0x61...0x7A)
      _ = take(space)
      guard var unit = unit(name) else { return text.elementsEqual("0".utf8) ? 0 : nil }
      let count: UInt64 = whole.reduce(0) { 10 * $0 + UInt64($1 - 0x30) }
      guard count <= (maxDelay - min(maxDelay, total)) / unit else { return nil }
      total += count * unit
      for digit in fraction {
        unit /= 10
        total += UInt64(digit - 0x30) * unit
      }
    } while next < text.count
    return total <= maxDelay ? total : nil
  }

  private static func unit(_ name: UnsafeRawBufferPointer) -> UInt64? {
    if matches(name, "ms") { return 1_000_000 }
    if matches(name, "s") { return 1_000_000_000 }
    if matches(name, "m") || matches(name, "min") { return 60_000_000_000 }
    if matches(name, "h") { return 3_600_000_000_000 }
    if matches(name, "d") { return 86_400_000_000_000 }
    return matches(name, "w") ? 604_800_000_000_000 : nil
  }
}
