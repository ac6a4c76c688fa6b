import DistlogClient
import GRPCWire
import LogAPI
import Protobuf
import RPC
import Synchronization
import TestSupport
import Testing

/// Tests how a client reports the outcome of records after a failed call.
@Suite struct OutcomeTests {
  private func failure(
    of status: Status, answer: [UInt8] = []
  ) async throws -> DistlogError? {
    let produce = RPCMethod(path: LogMethod.produce.path, shape: .unary) { _ in
      Ending(status, after: answer)
    }
    return try await ScriptedServer.with([produce]) { client in
      await #expect(throws: DistlogError.self) { try await client.produce([ClientRecord("one")]) }
    }
  }

  @Test(arguments: [
    Status(.internal, "the stream was reset"), Status(.unknown, "no status"),
    Status(.resourceExhausted, "the answer is too large"), Status(.unavailable, "it broke off"),
    Status(.aborted, "leadership was lost", reason: "OUTCOME_UNKNOWN"),
  ])
  func `records are in doubt unless a server refused them`(status: Status) async throws {
    let error = try #require(try await failure(of: status))
    #expect(error.isOutcomeUnknown, "\(error)")
  }

  @Test(arguments: [
    Status(.resourceExhausted, "the disk is full", reason: "DISK_FULL"),
    Status(.invalidArgument, "no record"),
    Status(.permissionDenied, "not you", reason: "ACL_DENIED"),
  ])
  func `records that a server refused are reported as not written`(status: Status) async throws {
    let error = try #require(try await failure(of: status))
    #expect(!error.isOutcomeUnknown, "\(error)")
  }

  @Test func `records are in doubt if their acknowledgement cannot be decoded`() async throws {
    let error = try #require(try await failure(of: .ok, answer: [0xff]))
    #expect(error.isOutcomeUnknown, "\(error)")
  }

  // MARK: - Streams

  private static let early = [
    Status(.resourceExhausted, "too large", reason: "MESSAGE_TOO_LARGE"),
    Status(.resourceExhausted, "unfinished messages", reason: "RATE_LIMITED"),
    Status(.resourceExhausted, "the disk is full", reason: "DISK_FULL"),
    Status(.invalidArgument, "no record", reason: "INVALID_ARGUMENT"),
    Status(.permissionDenied, "not you"),
  ]

  /// The errors of two records, if a stream receives both, answers neither, and ends with `status`.
  private func streamFailures(of status: Status) async throws -> [DistlogError] {
    let stream = RPCMethod(path: LogMethod.produceStream.path, shape: .bidirectional) { _ in
      Ending(status, at: 2)
    }
    return try await ScriptedServer.with([stream]) { client in
      var options = ProducerOptions()
      options.isIdempotent = false
      options.maxRecords = 1
      let producer = try await client.producer(options)
      let receipts = [
        try await producer.send(ClientRecord("one")), try await producer.send(ClientRecord("two")),
      ]
      var errors: [DistlogError] = []
      for receipt in receipts {
        let error = await #expect(throws: DistlogError.self) { try await receipt.offset() }
        errors.append(try #require(error))
      }
      return errors
    }
  }

  @Test(arguments: early)
  func `records that a stream leaves without an answer are in doubt`(
    status: Status
  ) async throws {
    for error in try await streamFailures(of: status) {
      #expect(error.isOutcomeUnknown, "\(error)")
      #expect(error.hint?.contains("may be in the log") == true)
    }
  }

  @Test func `a server can say that it wrote no unanswered record`() async throws {
    let status = Status(.resourceExhausted, "the disk is full", reason: "DISK_FULL")
    for error in try await streamFailures(of: status.markingUnansweredNotWritten) {
      #expect(!error.isOutcomeUnknown, "\(error)")
      #expect(error.hint?.hasPrefix("nothing was written") == true)
    }
    let unknown = Status(.aborted, "leadership was lost", reason: "OUTCOME_UNKNOWN")
    #expect(unknown.markingUnansweredNotWritten == unknown)
  }

  @Test func `an evicted producer gets no new id while its records may be in the log`()
    async throws
  {
    // The first stream receives a record and ends early. The second one does not
    // know the producer any more.
    let ends = [
      Status(.resourceExhausted, "unfinished messages", reason: "RATE_LIMITED"),
      Status(.failedPrecondition, "forgotten", reason: "PRODUCER_UNKNOWN")
        .markingUnansweredNotWritten,
      Status(.internal, "a third stream"),
    ]
    let streams = Counter()
    let ids = Counter()
    let methods = [
      RPCMethod(path: LogMethod.initProducer.path, shape: .unary) { _ in
        Ending(
          .ok,
          after: InitProducerResponse(producerID: UInt64(ids.next() + 1), producerEpoch: 0)
            .serialized())
      },
      RPCMethod(path: LogMethod.produceStream.path, shape: .bidirectional) { _ in
        Ending(ends[min(streams.next(), 2)])
      },
    ]
    let error = try await ScriptedServer.with(methods) { client in
      let receipt = try await client.producer().send(ClientRecord("one"))
      return await #expect(throws: DistlogError.self) { try await receipt.offset() }
    }
    #expect(error?.reason == "PRODUCER_UNKNOWN")
    #expect(error?.isOutcomeUnknown == true)
    #expect(ids.next() == 1, "requests for a producer id")
  }
}

/// Counts calls of a method.
private final class Counter: Sendable {
  private let count = Atomic(0)

  /// Returns the number of earlier calls.
  func next() -> Int { count.wrappingAdd(1, ordering: .relaxed).oldValue }
}
