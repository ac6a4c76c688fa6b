package import Raft

/// How many bytes of the bucket a server may still download to check them. The last object may overdraw it.
package struct CheckBudget: Sendable {
  private static let day: Double = 86_400e9

  private let bytesPerDay: Double
  private var bytes: Double
  private var updated: Instant?

  /// Begins with the bytes of an hour, and saves up those of a day.
  package init(bytesPerDay: UInt64) {
    self.bytesPerDay = Double(bytesPerDay)
    bytes = self.bytesPerDay / 24
  }

  package var isLeft: Bool { bytes > 0 }

  package mutating func refill(at now: Instant) {
    let passed = Double(now.since(updated ?? now))
    (bytes, updated) = (min(bytesPerDay, bytes + bytesPerDay * passed / Self.day), now)
  }

  package mutating func spend(_ count: UInt64) { bytes -= Double(count) }
}
