package import Raft

/// A voter that has been much slower than a majority for some time.
package struct SlowServer: Equatable, Sendable {
  package enum Cause: String, Sendable { case disk, link }

  package let node: NodeID
  package let cause: Cause
  /// What it needs for a write or a round trip, and what a majority needs, in nanoseconds.
  package let time: UInt64
  package let usual: UInt64
}
