/// Identifies a span of a trace across processes: the headers `traceparent` and `tracestate` of W3C Trace Context.
package struct TraceContext: Equatable, Sendable {
  package struct TraceID: Equatable, Sendable {
    package var high: UInt64
    package var low: UInt64

    package init(high: UInt64, low: UInt64) { (self.high, self.low) = (high, low) }
  }

  package var traceID: TraceID
  /// 0 in a trace that has no span yet.
  package var spanID: UInt64
  /// Whether the creator of the span has recorded it, and asks others to record theirs.
  package private(set) var isSampled = true
  /// The value of `tracestate`, which belongs to tracing vendors; empty for none.
  package private(set) var state = ""

  /// Size of a `traceparent` of version 00: "00-", 32 digits, "-", 16 digits, "-", 2 digits.
  private static let parentBytes = 55
  /// A longer `tracestate` loses whole entries, first the long ones (section 3.3.1.5 of the standard).
  private static let maxStateBytes = 512
  private static let longEntryBytes = 128
  private static let maxEntries = 32

  /// A new trace, without a span.
  package init(traceID: TraceID) {
    self.traceID = traceID
    spanID = 0
  }

  /// Parses a `traceparent`; nil if it is invalid. Of later versions, the fields of version 00 are read (section 3.2.4).
  package init?(parent bytes: UnsafeRawBufferPointer) {
    func number(_ range: Range<Int>) -> UInt64? { Self.number(bytes[range]) }
    func isDash(_ position: Int) -> Bool { bytes[position] == UInt8(ascii: "-") }
    guard bytes.count >= Self.parentBytes, isDash(2), isDash(35), isDash(52),
      let version = number(0..<2), version != 0xff,
      bytes.count == Self.parentBytes || version > 0 && isDash(Self.parentBytes),
      let high = number(3..<19), let low = number(19..<35), high | low != 0,
      let span = number(36..<52), span != 0, let flags = number(53..<55)
    else { return nil }
    traceID = TraceID(high: high, low: low)
    spanID = span
    isSampled = flags & 1 == 1
  }

  /// Parses the headers of a request; nil unless there is exactly one `traceparent`, and that is valid.
  package init?(parents: [String], states: [String]) {
    guard parents.count == 1, var parent = parents.first,
      let context = parent.withUTF8({ TraceContext(parent: UnsafeRawBufferPointer($0)) })
    else { return nil }
    self = context
    setState(states.joined(separator: ",").utf8)
  }

  /// Keeps a `tracestate`, or as much of it as fits, unless it is not printable ASCII.
  package mutating func setState(_ bytes: some Collection<UInt8>) {
    // The blanks around an entry may be tabs.
    let text: [UInt8] = bytes.map { $0 == 0x09 ? 0x20 : $0 }
    guard text.allSatisfy({ (0x20...0x7e).contains($0) }) else { return }
    state = String(
      decoding: text.count > Self.maxStateBytes ? Self.truncated(text) : text, as: UTF8.self)
  }

  private static func truncated(_ state: [UInt8]) -> [UInt8] {
    let comma = UInt8(ascii: ",")
    var entries: [ArraySlice<UInt8>] = []
    for entry in state.split(separator: comma, maxSplits: maxEntries).prefix(maxEntries) {
      guard let last = entry.lastIndex(where: { $0 != 0x20 }) else { continue }
      entries.append(entry[...last].drop { $0 == 0x20 })
    }
    while entries.reduce(-1, { $0 + $1.count + 1 }) > maxStateBytes {
      entries.remove(at: entries.lastIndex { $0.count > longEntryBytes } ?? entries.count - 1)
    }
    return Array(entries.joined(separator: [comma]))
  }

  package var traceIDText: String { Self.digits(traceID.high) + Self.digits(traceID.low) }
  package var spanIDText: String { Self.digits(spanID) }

  /// Both headers in one text, for messages between servers: `traceparent`, a space, `tracestate`.
  package var text: String { "00-\(traceIDText)-\(spanIDText)-\(isSampled ? "01" : "00") \(state)" }

  /// Parses `text`.
  package init?(text: String) {
    let parent = String(decoding: text.utf8.prefix(Self.parentBytes), as: UTF8.self)
    self.init(parents: [parent], states: [])
    setState(text.utf8.dropFirst(Self.parentBytes + 1))
  }

  /// Parses lower-case hexadecimal digits.
  private static func number(_ digits: Slice<UnsafeRawBufferPointer>) -> UInt64? {
    var number: UInt64 = 0
    for digit in digits {
      switch digit {
      case 0x30...0x39: number = number << 4 | UInt64(digit - 0x30)
      case 0x61...0x66: number = number << 4 | UInt64(digit - 0x61 + 10)
      default: return nil
      }
    }
    return number
  }

  private static func digits(_ number: UInt64) -> String {
    let digits = String(number, radix: 16)
    return String(repeating: "0", count: 16 - digits.utf8.count) + digits
  }
}
