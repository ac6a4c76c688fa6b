import ClusterProtocol
import Raft
import Testing

@testable import Replication

/// A suite that tests parts of `Replica` on their own.
protocol PartSuite {}

extension PartSuite {
  func node(_ number: UInt64) -> NodeID { NodeID(low: number) }

  func ms(_ milliseconds: UInt64) -> Instant { Instant(nanoseconds: milliseconds * 1_000_000) }

  /// The learners have joined by themselves.
  func members(voters: UInt64, learners: UInt64 = 0) -> [Member] {
    (1...voters + learners).map {
      var member = Member(node($0), name: "n\($0)", address: "", isLearner: $0 > voters)
      member.mayVote = member.isLearner
      return member
    }
  }

  /// Compares descriptions, because effects and steps are not `Equatable`.
  func expect<Value>(
    _ found: Value, _ expected: Value, sourceLocation: SourceLocation = #_sourceLocation
  ) {
    #expect(
      String(describing: found) == String(describing: expected), sourceLocation: sourceLocation)
  }
}
