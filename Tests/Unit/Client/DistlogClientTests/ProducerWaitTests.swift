import DistlogClient
import GRPCWire
import LogAPI
import NIOCore
import RPC
import Testing

/// Tests that every wait of a producer ends, and with the correct result.
@Suite struct ProducerWaitTests {
  private static func options(idempotent: Bool = true) -> ProducerOptions {
    var options = ProducerOptions()
    options.isIdempotent = idempotent
    options.maxRecords = 1
    return options
  }

  private static let brokeOff = Status(.unavailable, "it broke off")

  @Test
  func `an idle producer goes on after two lost connections, more than a timeout apart`()
    async throws
  {
    let log = FakeLog()
    let server = try await ScriptedServer.start([
      .produceStream { _ in
        Script { message, _, call in log.write(message).map { call.send($0) } }
      }
    ])
    let proxy = try await CuttingProxy(to: server.port)
    let timeout = Duration.seconds(2)
    let client = try ScriptedServer.client(of: [proxy.port], timeout: timeout)
    let offsets = try await bounded {
      let producer = try await client.producer(Self.options())
      let first = try await producer.send(ClientRecord("first")).offset()
      await proxy.cut()
      // The time between the two losses must be longer than the timeout.
      try await Task.sleep(for: timeout * 1.2)
      await proxy.cut()
      // A producer that gives up would do so within this time.
      try await Task.sleep(for: .milliseconds(300))
      let second = try await producer.send(ClientRecord("second")).offset()
      try await producer.finish()
      return [first, second]
    }
    #expect(offsets == [0, 1])
    #expect(log.values == ["first", "second"])
    await client.close()
    try await proxy.stop()
    try await server.stop()
  }

  @Test func `a request that is never answered fails at its timeout, even after a failed attempt`()
    async throws
  {
    let calls = Occurrence()
    let stream = RPCMethod.produceStream { _ in
      if calls.happened() == 1 { return Ending(Self.brokeOff) }
      return Script { _, _, _ in }
    }
    let error = try await ScriptedServer.with([stream], timeout: .seconds(1)) { client in
      let receipt = try await client.producer(Self.options()).send(ClientRecord("one"))
      return await #expect(throws: DistlogError.self) { try await receipt.offset() }
    }
    #expect(error?.code == "DEADLINE_EXCEEDED")
    #expect(error?.isOutcomeUnknown == true)
  }

  @Test func `finish does not wait for a server that never ends the stream`() async throws {
    let log = FakeLog()
    let stream = RPCMethod.produceStream { _ in
      Script { message, _, call in
        log.write(message).map { call.send($0) }
      } end: { _ in
      }
    }
    try await ScriptedServer.with([stream]) { client in
      let producer = try await client.producer(Self.options())
      let receipt = try await producer.send(ClientRecord("one"))
      try await producer.finish()
      #expect(try await receipt.offset() == 0)
    }
  }

  @Test func `closing the client ends the waits of a producer`() async throws {
    let taken = Occurrence()
    let stream = RPCMethod.produceStream { _ in Script { _, _, _ in taken.happened() } }
    try await ScriptedServer.with([stream]) { client in
      let producer = try await client.producer(Self.options())
      let receipt = try await producer.send(ClientRecord("one"))
      await taken.wait()
      await client.close()
      let finish = await #expect(throws: DistlogError.self) { try await producer.finish() }
      #expect(finish?.isOutcomeUnknown == true)
      let error = await #expect(throws: DistlogError.self) { try await receipt.offset() }
      #expect(error?.isOutcomeUnknown == true)
      let later = await #expect(throws: DistlogError.self) {
        try await client.produce([ClientRecord("two")])
      }
      #expect(later?.reason == "CLOSED")
      #expect(later?.isOutcomeUnknown == false)
    }
  }

  @Test func `cancelling a task ends its wait for a producer`() async throws {
    let taken = Occurrence()
    let stream = RPCMethod.produceStream { _ in Script { _, _, _ in taken.happened() } }
    try await ScriptedServer.with([stream], timeout: .seconds(600)) { client in
      var options = Self.options()
      options.maxInFlight = 1
      let producer = try await client.producer(options)
      let receipt = try await producer.send(ClientRecord("one"))
      await taken.wait()
      let waits: [(@Sendable () async throws -> Void, isInDoubt: Bool)] = [
        ({ _ = try await receipt.offset() }, true),
        ({ _ = try await producer.send(ClientRecord("two")) }, false),
        ({ try await producer.finish() }, true),
      ]
      for (wait, isInDoubt) in waits {
        let task = Task { try await wait() }
        task.cancel()
        let error = await #expect(throws: DistlogError.self) { try await task.value }
        #expect(error?.code == "CANCELLED")
        #expect(error?.isOutcomeUnknown == isInDoubt)
      }
    }
  }

  @Test func `a producer that is released writes its buffered records and ends its stream`()
    async throws
  {
    let log = FakeLog()
    let ended = Occurrence()
    let stream = RPCMethod.produceStream { _ in
      Script { message, _, call in
        log.write(message).map { call.send($0) }
      } end: { call in
        call.finish(.ok)
        ended.happened()
      }
    }
    try await ScriptedServer.with([stream]) { client in
      var options = ProducerOptions()
      options.linger = .seconds(600)
      _ = try await client.producer(options).send(ClientRecord("one"))
      await ended.wait()
      #expect(log.values == ["one"])
    }
  }

  @Test func `more batches in flight than a server can recognise survive a lost connection`()
    async throws
  {
    let log = FakeLog()
    let calls = Occurrence()
    let stream = RPCMethod.produceStream { _ in
      guard calls.happened() == 1 else {
        return Script { message, _, call in
          guard let answer = log.write(message) else {
            return call.finish(
              Status(.failedPrecondition, "too long ago", reason: "SEQUENCE_TOO_OLD"))
          }
          call.send(answer)
        }
      }
      // Writes all records, and closes the stream before it answers any.
      return Script { message, number, call in
        _ = log.write(message)
        guard number == 64 else { return }
        call.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(200)) {
          call.finish(Self.brokeOff)
        }
      } end: { _ in
      }
    }
    try await ScriptedServer.with([stream]) { client in
      var options = Self.options()
      options.maxInFlight = 5000
      let producer = try await client.producer(options)
      for number in 0..<300 { try await producer.send(ClientRecord("\(number)")) }
      try await producer.finish()
    }
    #expect(log.values == (0..<300).map { "\($0)" })
  }

  @Test func `lost connections neither lose nor duplicate records, wherever they are cut`()
    async throws
  {
    let log = FakeLog()
    let server = try await ScriptedServer.start([
      .produceStream { _ in
        Script { message, _, call in log.write(message).map { call.send($0) } }
      }
    ])
    // The first connection carries some answers. The next ones are cut during
    // the TLS handshake, or later.
    let proxy = try await CuttingProxy(
      to: server.port, cuttingAfter: [9000, 1, 300, 1500, 3000, 4000, 4500, 5000, 5500, 6000, 8000])
    let client = try ScriptedServer.client(of: [proxy.port], timeout: .seconds(30))
    try await bounded {
      let producer = try await client.producer(Self.options())
      for number in 0..<400 { try await producer.send(ClientRecord("\(number)")) }
      try await producer.finish()
    }
    #expect(log.values == (0..<400).map { "\($0)" })
    await client.close()
    try await proxy.stop()
    try await server.stop()
  }

  @Test func `a producer changes to another server after GOAWAY`() async throws {
    let log = FakeLog()
    let stream = RPCMethod.produceStream { _ in
      Script { message, _, call in log.write(message).map { call.send($0) } }
    }
    let servers = [
      try await ScriptedServer.start([stream]), try await ScriptedServer.start([stream]),
    ]
    let client = try ScriptedServer.client(of: servers.map(\.port))
    try await bounded {
      let producer = try await client.producer(Self.options())
      #expect(try await producer.send(ClientRecord("one")).offset() == 0)
      try await servers[0].stop()
      #expect(try await producer.send(ClientRecord("two")).offset() == 1)
    }
    await client.close()
    try await servers[1].stop()
  }

  @Test func `a producer goes on if the server ends the stream of an expired access token`()
    async throws
  {
    let log = FakeLog()
    let stream = RPCMethod.produceStream { _ in
      Script { message, number, call in
        if number == 1 {
          log.write(message).map { call.send($0) }
        } else {
          call.finish(Status(.unauthenticated, "renew the token", reason: "TOKEN_EXPIRED"))
        }
      }
    }
    try await ScriptedServer.with([stream]) { client in
      let producer = try await client.producer(Self.options())
      for number in 0..<3 { try await producer.send(ClientRecord("\(number)")) }
      try await producer.finish()
    }
    #expect(log.values == ["0", "1", "2"])
  }

  // MARK: - Servers with wrong answers

  /// The results of two records, if a server calls `misbehave` after it has received both.
  private func outcomes(
    _ misbehave: @escaping @Sendable (ServerCall) -> Void
  ) async throws -> [Result<UInt64, DistlogError>] {
    let stream = RPCMethod.produceStream { _ in
      Script { _, number, call in if number == 2 { misbehave(call) } }
    }
    return try await ScriptedServer.with([stream]) { client in
      let producer = try await client.producer(Self.options())
      let receipts = [
        try await producer.send(ClientRecord("one")), try await producer.send(ClientRecord("two")),
      ]
      var results: [Result<UInt64, DistlogError>] = []
      for receipt in receipts {
        do throws(DistlogError) { results.append(.success(try await receipt.offset())) } catch {
          results.append(.failure(error))
        }
      }
      return results
    }
  }

  private static func isInDoubt(_ result: Result<UInt64, DistlogError>) -> Bool {
    if case .failure(let error) = result { error.isOutcomeUnknown } else { false }
  }

  @Test func `an answer that is sent twice acknowledges only one request`() async throws {
    let results = try await outcomes { call in
      for _ in 0..<2 { call.send(ProduceResponse(offset: 7, lastOffset: 7)) }
    }
    #expect(results[0] == .success(7))
    #expect(Self.isInDoubt(results[1]), "\(results[1])")
  }

  @Test func `answers in the wrong order leave the unacknowledged record in doubt`() async throws {
    let results = try await outcomes { call in
      for offset: UInt64 in [8, 7] {
        call.send(ProduceResponse(offset: offset, lastOffset: offset))
      }
    }
    #expect(Self.isInDoubt(results[1]), "\(results[1])")
  }

  @Test func `records are in doubt if the stream ends with OK before their answers`() async throws {
    let results = try await outcomes { call in
      call.send(ProduceResponse(offset: 7, lastOffset: 7))
      call.finish(.ok)
    }
    #expect(results[0] == .success(7))
    #expect(Self.isInDoubt(results[1]), "\(results[1])")
  }
}
