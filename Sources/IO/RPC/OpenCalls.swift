import GRPCWire

/// Counts the open calls on one event loop by caller. Memory alone would allow so many that a single step for each, as when
/// their connections close, takes longer than the election timeout.
struct OpenCalls {
  /// The calls of one caller.
  final class Count {
    fileprivate let caller: [UInt8]
    fileprivate let limit: Int
    fileprivate var calls = 0
    fileprivate var isListed = true

    fileprivate init(_ caller: [UInt8], limit: Int) { (self.caller, self.limit) = (caller, limit) }
  }

  /// Has the callers with open calls, and the one whose last call has ended last: that one often goes on at once.
  private var counts: [[UInt8]: Count] = [:]
  private var idle: Count?

  /// Counts a call whose rights have been checked. Returns the status that refuses it if its caller has too many.
  mutating func begin(_ call: ServerCall, on connection: ServerConnection) -> Status? {
    let hasToken = call.tokenAuthorization != nil
    var count = connection.callsOfCaller
    if hasToken {
      count =
        connection.callsOfToken?.caller === call.tokenAuthorization
        ? connection.callsOfToken?.count : nil
    }
    if count?.isListed != true {
      // Clients with tokens may share their address with anybody.
      let isKnown = hasToken || connection.info.identity != nil
      let caller =
        Array((hasToken ? call.subject : connection.info.caller).utf8) + [isKnown ? 1 : 0]
      count = counts[caller] ?? Count(caller, limit: isKnown ? 32_768 : 4_096)
      counts[caller] = count
      if let own = call.tokenAuthorization {
        connection.callsOfToken = (own, count)
      } else {
        connection.callsOfCaller = count
      }
    }
    guard let count else { return nil }
    guard count.calls < count.limit else {
      return Status(
        reason: .rateLimited,
        "this client has \(count.limit) open calls, which is the limit: end some",
        metadata: [("limit", "\(count.limit)")], retryAfter: .seconds(1))
    }
    count.calls += 1
    call.counted = count
    return nil
  }

  mutating func end(_ count: Count) {
    count.calls -= 1
    guard count.calls == 0, count !== idle else { return }
    if let idle, idle.calls == 0 { (idle.isListed, counts[idle.caller]) = (false, nil) }
    idle = count
  }
}
