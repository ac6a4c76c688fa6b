package import GRPCWire

/// The methods of the gRPC service raft.v1.Raft, by path.
package enum RaftMethod: String, CaseIterable, Sendable {
  case deliver = "/raft.v1.Raft/Deliver"
  case meet = "/raft.v1.Raft/Meet"
  case report = "/raft.v1.Raft/Report"
  case fetch = "/raft.v1.Raft/Fetch"
  case state = "/raft.v1.Raft/State"
  case join = "/raft.v1.Raft/Join"
  case append = "/raft.v1.Raft/Append"
  case call = "/raft.v1.Raft/Call"

  package var path: String { rawValue }
  package var shape: StreamingShape {
    switch self {
    case .deliver: .clientStreaming
    case .state: .serverStreaming
    case .append: .bidirectional
    case .meet, .report, .fetch, .join, .call: .unary
    }
  }
}
