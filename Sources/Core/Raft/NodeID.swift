/// Permanent identity of a server, also called data folder id: created with the data folder. A server whose disk was
/// wiped gets a new id, even under its old name, because its votes and acknowledgements are lost (rule 20).
@usableFromInline package struct NodeID: Hashable, Comparable, Sendable, CustomStringConvertible {
  @usableFromInline package let high: UInt64
  @usableFromInline package let low: UInt64

  /// Written out instead of synthesized, so that it can be inlined: every message compares ids.
  @inlinable
  package static func == (left: NodeID, right: NodeID) -> Bool {
    left.low == right.low && left.high == right.high
  }

  package init(high: UInt64 = 0, low: UInt64) {
    self.high = high
    self.low = low
  }

  @usableFromInline package static func < (left: NodeID, right: NodeID) -> Bool {
    left.high == right.high ? left.low < right.low : left.high < right.high
  }

  /// Formatted as a UUID. Ids below 1000, which only tests use, are formatted as "n" and the number, such as "n7".
  @usableFromInline package var description: String {
    guard high != 0 || low > 999 else { return "n\(low)" }
    let digits = NodeID.hexadecimal(high) + NodeID.hexadecimal(low)
    var text = ""
    for (place, digit) in digits.enumerated() {
      if [8, 12, 16, 20].contains(place) { text.append("-") }
      text.append(digit)
    }
    return text
  }

  private static func hexadecimal(_ number: UInt64) -> String {
    let digits = String(number, radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
  }
}
