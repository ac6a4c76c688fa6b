import GRPCWire
import ReplicaRunner
import Replication
import LogOperations
import Protobuf
import RPC
import Testing

@testable import GRPCFrontend

struct StatusMappingTests {
  @Test func `operations and the transport report the same failure alike`() {
    #expect(Status(OperationError.stopping) == .stopping)
    #expect(Status(OperationError.notReady) == .notReady)
    #expect(Status(OperationError.deadlineExceeded) == .deadlineExceeded)
    #expect(Status(OperationError.undecodable("M", .truncated)) == .undecodable("M", .truncated))
    #expect(Status(LogFailure.caller(.tooMany(limit: 3))) == .tooManyChanges(limit: 3))
  }

  @Test(arguments: UInt32(1)...16)
  func `the leader's status reaches the client unchanged`(code: UInt32) {
    let code = StatusCode(rawValue: code)
    let detailed = Status(
      code, "text", reason: "WHY", metadata: [("b", "1"), ("a", "")], violations: [("f", "wrong")],
      retryAfter: .milliseconds(1_200), localized: "for users")
    for status in [detailed, Status(code, "text")] {
      #expect(Status(OperationError(status)) == status)
    }
  }

  @Test func `only a write with an unknown outcome may be stored, also if it was forwarded`() {
    for (failure, expected) in [
      (LogFailure.noLeader, true), (.leadershipLost(term: 1, index: 2), false),
    ] {
      #expect(OperationError(failure).isNotWritten == expected)
      #expect(OperationError(Status(failure)).isNotWritten == expected)
    }
  }
}
