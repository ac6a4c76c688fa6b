internal import LogAPI
internal import Protobuf

/// A writer waits until a consumer has passed its record, and then finds that write in the consumer's read model.
extension DistlogClient {
  /// A server that has stopped answering is noticed after this time.
  private static let longestAwait: Duration = .seconds(2)

  /// Returns once a cursor is committed beyond the record at `offset`. It also waits for a cursor that does not exist yet.
  ///
  /// Throws DEADLINE_EXCEEDED after `timeout`, by default that of the client.
  public func awaitOffset(
    _ offset: UInt64, cursor: String, in log: String, timeout: Duration? = nil
  ) async throws(DistlogError) {
    var request = AwaitCursorRequest()
    (request.log, request.name, request.offset) = (log, cursor, offset)
    try await wait(.awaitCursor, for: "the cursor \"\(cursor)\"", toPass: offset, timeout) {
      request.waitMs = $0
      return request.serialized()
    }
  }

  /// Returns once a group has handled, skipped or given up all its records of a log, up to and including the one at `offset`.
  /// `log` may be nil if the group reads only one.
  ///
  /// Throws DEADLINE_EXCEEDED after `timeout`, by default that of the client.
  public func awaitOffset(
    _ offset: UInt64, group: String, in log: String? = nil, timeout: Duration? = nil
  ) async throws(DistlogError) {
    var request = AwaitGroupRequest()
    (request.log, request.group, request.offset) = (log ?? "", group, offset)
    try await wait(.awaitGroup, for: "the group \"\(group)\"", toPass: offset, timeout) {
      request.waitMs = $0
      return request.serialized()
    }
  }

  /// - Parameter request: makes the request for a wait of so many milliseconds.
  private func wait(
    _ method: LogMethod, for reader: String, toPass offset: UInt64, _ timeout: Duration?,
    request: (UInt32) -> [UInt8]
  ) async throws(DistlogError) {
    let timeout: Duration = timeout ?? configuration.timeout
    let deadline: ContinuousClock.Instant = .now + timeout
    repeat {
      let wait: Duration = min(max(deadline - .now, .zero), Self.longestAwait)
      let response: AwaitResponse = try await callLeader(
        path: method.path, request(UInt32((wait / .milliseconds(1)).rounded(.up))),
        isRepeatable: true, longPoll: wait + Self.longestAwait * 2)
      if response.passed { return }
    } while .now < deadline
    throw DistlogError(
      .client, reason: .deadlineExceeded,
      "\(reader) has not passed offset \(offset) within \(timeout)",
      hint: "check that its consumer runs: `distlog-client cursor list` or `group show` has its lag"
    )
  }
}
