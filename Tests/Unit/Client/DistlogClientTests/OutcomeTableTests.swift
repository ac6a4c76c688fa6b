import DistlogClient
import GRPCWire
import LogAPI
import Protobuf
import RPC
import Synchronization
import TestSupport
import Testing

/// Tests a client with all errors of a server, at each point of a call. The client must never
/// report a record as not written that may be in the log.
@Suite struct OutcomeTableTests {
  private struct Case {
    let status: Status
    /// Whether the records may be in the log if a server answers a request with `status`.
    let mayBeWritten: Bool
  }

  /// The reasons that mean that nothing was written, with their status codes.
  private static let refusals: [(StatusCode, [String])] = [
    (.notFound, ["LOG_NOT_FOUND"]),
    (
      .invalidArgument,
      [
        "INVALID_ARGUMENT", "MALFORMED_MESSAGE", "RECORD_TOO_LARGE", "CHECKSUM_MISMATCH",
      ]
    ),
    (
      .unavailable,
      [
        "NOT_LEADER", "NO_LEADER", "NOT_READY", "NOT_MEMBER", "DRAINING", "STORAGE_FAILED",
      ]
    ),
    (
      .failedPrecondition,
      [
        "OFFSET_MISMATCH", "PRODUCER_FENCED", "SEQUENCE_GAP", "PRODUCER_UNKNOWN", "LOG_READ_ONLY",
        "FEATURE_LEVEL", "GUARD_STALE", "NOT_INDEXED",
      ]
    ),
    (
      .resourceExhausted,
      [
        "DISK_FULL", "RATE_LIMITED", "TOO_MANY_FILES",
      ]
    ),
    (.unauthenticated, ["NO_CREDENTIALS", "TOKEN_EXPIRED", "TOKEN_INVALID"]),
    (.permissionDenied, ["ACL_DENIED"]),
    (.aborted, ["CONFLICT"]),
    (.outOfRange, ["OFFSET_OUT_OF_RANGE"]),
  ]

  private static let cases: [Case] = {
    let bare = (1...17 as ClosedRange<UInt32>).map { number in
      let code = StatusCode(rawValue: number)
      let neverBegun: [StatusCode] = [
        .invalidArgument, .notFound, .unauthenticated, .unimplemented,
      ]
      return Case(status: Status(code, "no reason"), mayBeWritten: !neverBegun.contains(code))
    }
    let refused = refusals.flatMap { code, reasons in
      reasons.map { Case(status: Status(code, $0, reason: $0), mayBeWritten: false) }
    }
    let unknown: [(StatusCode, String)] = [
      (.aborted, "OUTCOME_UNKNOWN"), (.unavailable, "OUTCOME_UNKNOWN"),
      (.deadlineExceeded, "OUTCOME_UNKNOWN"), (.deadlineExceeded, "DEADLINE_EXCEEDED"),
      (.failedPrecondition, "SEQUENCE_TOO_OLD"), (.resourceExhausted, "MESSAGE_TOO_LARGE"),
      (.dataLoss, "RECORD_CORRUPT"), (.unavailable, "A_REASON_OF_A_LATER_VERSION"),
    ]
    return bare + refused
      + unknown.map { Case(status: Status($0, $1, reason: $1), mayBeWritten: true) }
  }()

  @Test func `a failed request counts as not written only if its error proves it`() async throws {
    let received = Mutex<Set<Int>>([])
    let method = RPCMethod.produce { _ in
      Script { message, _, call in
        let number = Self.number(in: message)
        received.withLock { _ = $0.insert(number) }
        call.finish(Self.cases[number].status)
      }
    }
    // The client repeats requests that were not written until the timeout.
    try await ScriptedServer.with([method], timeout: .milliseconds(300)) { client in
      for (number, one) in Self.cases.enumerated() {
        var error: DistlogError?
        // On a busy machine, the timeout can pass before the request is sent.
        for _ in 0..<100 where !received.withLock({ $0.contains(number) }) {
          error = await #expect(throws: DistlogError.self) {
            try await client.produce([ClientRecord("\(number)")])
          }
        }
        let saysNotWritten = error?.isOutcomeUnknown == false
        #expect(!saysNotWritten || !one.mayBeWritten, "\(one.status)")
      }
    }
  }

  /// The number in the value of a request's first record.
  private static func number(in message: [UInt8]) -> Int {
    let value = (try? ProduceRequest(serialized: message))?.records.first?.value ?? []
    return Int(String(decoding: value, as: UTF8.self)) ?? 0
  }

  /// Sends three records, of which the server answers the first `answered` ones.
  /// Returns the error of each record.
  private static func outcomes(
    _ client: DistlogClient, _ number: Int, answered: Int
  ) async throws -> [DistlogError?] {
    var options = ProducerOptions()
    options.isIdempotent = false
    options.maxRecords = 1
    let producer = try await client.producer(options)
    var receipts: [Receipt] = []
    for value in [answered, 0, number] {
      receipts.append(try await producer.send(ClientRecord("\(value)")))
    }
    var errors: [DistlogError?] = []
    for receipt in receipts {
      do throws(DistlogError) {
        _ = try await receipt.offset()
        errors.append(nil)
      } catch {
        errors.append(error)
      }
    }
    return errors
  }

  /// Receives three records. The first one says how many to answer, the last one
  /// with which status to end.
  /// - Parameter retry: ends a stream that begins with the second record.
  private static func stream(retry: Status? = nil, _ status: @escaping @Sendable (Int) -> Status)
    -> RPCMethod
  {
    .produceStream { _ in
      var answered = 0
      return Script { message, count, call in
        if count == 1 { answered = number(in: message) }
        if count == 1, answered == 0, let retry { return call.finish(retry) }
        guard count == 3 else { return }
        for offset in 0..<UInt64(answered) {
          call.send(ProduceResponse(offset: offset, lastOffset: offset))
        }
        call.finish(status(number(in: message)))
      }
    }
  }

  @Test(arguments: 0...3)
  func `when a stream ends, answered records are acknowledged and the others are in doubt`(
    answered: Int
  ) async throws {
    let method = Self.stream { Self.cases[$0].status }
    try await ScriptedServer.with([method], timeout: .seconds(5)) { client in
      for (number, one) in Self.cases.enumerated() {
        let errors = try await Self.outcomes(client, number, answered: answered)
        #expect(errors.prefix(answered).allSatisfy { $0 == nil }, "\(one.status)")
        // The status is about one request. The others may have been written.
        #expect(
          errors.dropFirst(answered).allSatisfy { $0?.isOutcomeUnknown == true }, "\(one.status)")
      }
    }
  }

  @Test func `unanswered records of a stream count as not written only if the server says so`()
    async throws
  {
    let retry = Status(.permissionDenied, "", reason: "ACL_DENIED").markingUnansweredNotWritten
    let method = Self.stream(retry: retry) { Self.cases[$0].status.markingUnansweredNotWritten }
    try await ScriptedServer.with([method], timeout: .seconds(5)) { client in
      for (number, one) in Self.cases.enumerated() where one.status.errorInfo() != nil {
        let errors = try await Self.outcomes(client, number, answered: 1)
        #expect(errors[0] == nil, "\(one.status)")
        let isSaid = one.status.markingUnansweredNotWritten.unansweredNotWritten
        for error in errors.dropFirst() where error?.isOutcomeUnknown == false {
          #expect(isSaid, "\(one.status)")
        }
      }
    }
  }

  @Test func `records are in doubt if their acknowledgement is too large to be received`()
    async throws
  {
    let method = RPCMethod.produce { _ in
      Ending(.ok, after: [UInt8](repeating: 0, count: 17 << 20))
    }
    let error = try await ScriptedServer.with([method]) { client in
      await #expect(throws: DistlogError.self) { try await client.produce([ClientRecord("one")]) }
    }
    #expect(error?.reason == "MESSAGE_TOO_LARGE")
    #expect(error?.origin == .client)
    #expect(error?.isOutcomeUnknown == true)
  }

  @Test(arguments: [
    ProduceResponse(offset: 5), ProduceResponse(offset: 5, lastOffset: 6),
    ProduceResponse(
      offset: 0, lastOffset: 0, failure: Failure(code: 8, message: "the disk is full")),
  ])
  func `records are in doubt if their acknowledgement does not match the request`(
    answer: ProduceResponse
  ) async throws {
    let method = RPCMethod.produce { _ in Ending(.ok, after: answer.serialized()) }
    let error = try await ScriptedServer.with([method]) { client in
      await #expect(throws: DistlogError.self) { try await client.produce([ClientRecord("one")]) }
    }
    #expect(error?.isOutcomeUnknown == true)
  }
}
