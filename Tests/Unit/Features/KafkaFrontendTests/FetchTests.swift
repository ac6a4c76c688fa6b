import KafkaWire
import Testing

@Suite(.serialized, .timeLimit(.minutes(10))) struct FetchTests {

  @Test func `a fetch begins at its offset, and names the ends of each partition`() async throws {
    try await TestBroker.run { _, client async throws in
      _ = try await client.ask(KafkaProduceRequest(batch("a"), batch("x")))
      _ = try await client.ask(KafkaProduceRequest(batch("b", "c")))
      let response = try await client.ask(KafkaFetchRequest(from: 1, 1))
      #expect(try response.values() == ["b", "c"])
      #expect(response.partitions.map { $0.logStartOffset..<$0.highWatermark } == [0..<3, 0..<1])
    }
  }

  @Test func `an error is answered without the wait`() async throws {
    try await TestBroker.run { _, client async throws in
      let wrong = try await client.ask(KafkaFetchRequest(from: 1, -1, 0, waits: true))
      #expect(
        wrong.partitions.map(\.errorCode) == [
          .offsetOutOfRange, .offsetOutOfRange, .unknownTopicOrPartition,
        ])
      let denied = try await client.ask(KafkaFetchRequest(from: 0, of: "secret", waits: true))
      #expect(denied.partitions.map(\.errorCode) == [.topicAuthorizationFailed])
    }
  }

  @Test func `a fetch at the end waits for the next record`() async throws {
    try await TestBroker.run { broker, client async throws in
      let answer = client.send(KafkaFetchRequest(from: 0, waits: true))
      _ = try await broker.connect().ask(KafkaProduceRequest(batch("new")))
      #expect(try await answer().values() == ["new"])
    }
  }

  @Test func `a waiting fetch ends with the input of its connection`() async throws {
    try await TestBroker.run { _, client async throws in
      let answer = client.send(KafkaFetchRequest(from: 0, waits: true), isLast: true)
      await #expect(throws: TestConnection.Closed.self) { try await answer() }
    }
  }

  @Test func `only the first record may exceed the size of a response`() async throws {
    try await TestBroker.run { _, client async throws in
      _ = try await client.ask(KafkaProduceRequest(batch("a"), batch("a")))
      var request = KafkaFetchRequest(from: 0, 0)
      request.maxBytes = 1
      #expect(try await client.ask(request).values() == ["a"])
    }
  }

  @Test func `a session returns only the partitions that have changed`() async throws {
    try await TestBroker.run { broker, client async throws in
      var first = KafkaFetchRequest(from: 0, 0)
      first.sessionEpoch = 0
      let id: Int32 = try await client.ask(first).sessionId
      _ = try await client.ask(KafkaProduceRequest(batch("a")))
      let next = KafkaFetchRequest {
        ($0.sessionId, $0.sessionEpoch, $0.minBytes, $0.maxWaitMs) = (id, 1, 1, 3_600_000)
      }
      #expect(try await client.ask(next).partitions.map(\.highWatermark) == [1])
      #expect(try await client.ask(next).errorCode == .invalidFetchSessionEpoch)
      #expect(try await broker.connect().ask(next).errorCode == .fetchSessionIdNotFound)
    }
  }
}
