/// How much a server needs disk space.
package enum CleaningPressure: Comparable, CaseIterable, Sendable {
  case none
  /// Free space is below `storage.low`.
  case low
  /// Records are about to be refused.
  case high
  case full

  /// Under this pressure, a file is worth copying if one part in so many of it is dead.
  package var deadOneIn: UInt64 {
    switch self {
    case .none, .low: 2
    case .high: 16
    case .full: 128
    }
  }
}
