/// A histogram of durations in nanoseconds, up to 18 minutes, with a relative error of at most 1/128. Its buckets
/// are those of an HDR histogram.
///
/// Recording a duration does not allocate memory.
package struct LatencyHistogram: Sendable {
  /// Number of bits that split each power of two into buckets: 7 bits give 128 buckets.
  private static let splitBits = 7
  private static let largest: UInt64 = (1 << 40) - 1

  private var counts = [UInt64](repeating: 0, count: (41 - splitBits) << splitBits)
  package private(set) var count: UInt64 = 0
  package private(set) var maximum: UInt64 = 0

  package init() {}

  package mutating func record(_ nanoseconds: UInt64, times: UInt64 = 1) {
    counts[Self.bucket(nanoseconds)] += times
    count += times
    maximum = max(maximum, nanoseconds)
  }

  package mutating func add(_ other: LatencyHistogram) {
    for bucket in counts.indices { counts[bucket] += other.counts[bucket] }
    count += other.count
    maximum = max(maximum, other.maximum)
  }

  /// The duration that this share (0...1) of all durations do not exceed, rounded up to the end of its bucket.
  package func quantile(_ share: Double) -> UInt64 {
    let wanted = max(1, UInt64((share * Double(count)).rounded(.up)))
    var seen: UInt64 = 0
    for bucket in counts.indices {
      seen += counts[bucket]
      if seen >= wanted { return min(Self.upperBound(bucket), maximum) }
    }
    return maximum
  }

  private static func bucket(_ value: UInt64) -> Int {
    let value = min(value, largest)
    guard value >= 1 << splitBits else { return Int(value) }
    let power = 63 - value.leadingZeroBitCount
    let shift = power - splitBits
    return (shift + 1) << splitBits + Int(value >> UInt64(shift)) - 1 << splitBits
  }

  private static func upperBound(_ bucket: Int) -> UInt64 {
    guard bucket >= 1 << splitBits else { return UInt64(bucket) }
    let shift = UInt64(bucket >> splitBits - 1)
    let part = UInt64(bucket & (1 << splitBits - 1)) + 1 << splitBits
    return (part + 1) << shift - 1
  }
}
