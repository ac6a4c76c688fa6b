/// The size of a stream's receive window, which follows the round trip and the rate at which the receiver processes data.
/// Data that only arrives changes nothing. Times are in nanoseconds.
package struct ReceiveWindow: Sendable {
  package static let maxBytes: Int = 16 << 20
  /// Room for data that is being processed, such as records that wait for a sync: that of a second, up to this.
  private static let maxProcessingBytes: Double = 1_048_576
  /// Room for data on the wire. It must exceed one round trip, or a rate that the window limits could never rise.
  private static let roundTrips: Double = 4
  /// A peer can make its round trip look as long as it likes.
  private static let maxRoundTrip: UInt64 = 400_000_000
  private static let minSampleBytes: Int = 128 << 10
  /// A commit frees many bytes at once. On a short link, that would look like a window in each round trip.
  private static let minSampleTime: UInt64 = 10_000_000

  package private(set) var size: Int
  private let initial: Int
  private var sampleBytes: Int = 0
  private var sampleStart: UInt64

  package init(size: Int, at now: UInt64) {
    (self.size, initial, sampleStart) = (size, size, now)
  }

  /// Counts processed bytes. Returns true if `resize` is due.
  package mutating func processed(_ bytes: Int) -> Bool {
    sampleBytes += bytes
    return sampleBytes >= max(size / 2, Self.minSampleBytes)
  }

  /// - Parameter share: by how many bytes the window may exceed its initial size.
  package mutating func resize(at now: UInt64, roundTrip: UInt64, share: Int) {
    let trip: UInt64 = min(roundTrip, Self.maxRoundTrip)
    // Data comes in bursts, so a shorter time would overstate the rate.
    let elapsed: UInt64 = max(now - min(now, sampleStart), trip, Self.minSampleTime)
    let rate = Double(sampleBytes) / Double(elapsed)
    let wanted: Double =
      min(rate * 1e9, Self.maxProcessingBytes) + rate * Double(trip) * Self.roundTrips
    size = max(initial, min(max(Int(wanted), size / 2), initial + share, Self.maxBytes))
    (sampleBytes, sampleStart) = (0, now)
  }
}
