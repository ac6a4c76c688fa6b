package import CommitLog
import LogState

/// The free space of a server's disk at one moment.
package struct SpaceMeasurement: Sendable {
  /// Includes the reserve, and what the open segment has taken ahead.
  package let free: UInt64
  package let plan: SpacePlan
  /// The bytes of all entries that this process had written before.
  package let written: UInt64
  package let reserveUses: ReserveUses
  /// The size for which `plan` is made.
  package let state: StateSize
}

/// The serialized size of the replicated state as of one applied entry.
package struct StateSize: Sendable {
  /// For each log: what its first records, a truncation, its deletion, and settings other than labels can add. Those are never refused.
  package static let bytesOfLog: UInt64 = 192

  package let bytes: UInt64
  package let logs: UInt64
  /// `StateGrowth.total` as of that entry.
  package let growth: UInt64

  init(_ state: ReplicatedState, growth: UInt64) {
    bytes = UInt64(state.serialized().count)
    logs = UInt64(state.logs.count)
    self.growth = growth
  }

  package var withAllowance: UInt64 { bytes + logs * Self.bytesOfLog }
}
