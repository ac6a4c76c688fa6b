import GRPCWire

/// Counts the open calls of one caller on one event loop. Memory alone would allow so many that a single step for each, as
/// when their connections close, takes longer than the election timeout.
final class OpenCalls {
  static let limit = 32_768
  static let refusal = Status(
    .resourceExhausted, "this client has \(limit) open calls, which is the limit: end some",
    reason: "RATE_LIMITED", metadata: [("limit", "\(limit)")], retryAfter: .seconds(1))

  var count = 0
  /// Number of the caller's connections.
  var connections = 0
}
