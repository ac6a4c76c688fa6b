import CommitLog
import KafkaWire
import Testing

@Suite(.serialized, .timeLimit(.minutes(10))) struct ProduceTests {
  /// A batch of an idempotent producer.
  private func stamped(_ value: String, by id: Int64, epoch: Int16 = 0, sequence: Int32) -> [UInt8]
  {
    var bytes: [UInt8] = batch(value)
    bytes.withUnsafeMutableBytes {
      $0.storeBytes(of: id.bigEndian, toByteOffset: 43, as: Int64.self)
      $0.storeBytes(of: epoch.bigEndian, toByteOffset: 51, as: Int16.self)
      $0.storeBytes(of: sequence.bigEndian, toByteOffset: 53, as: Int32.self)
      KafkaBatch.stamp($0, 1_000, isAppendTime: false) { CRC32C.checksum($0) }
    }
    return bytes
  }

  @Test func `pipelined requests are stored and answered in order`() async throws {
    try await TestBroker.run { _, client async throws in
      let answers = (0..<20).map { client.send(KafkaProduceRequest(batch("\($0)"))) }
      for (offset, answer) in answers.enumerated() {
        #expect(try await answer().offsets == [Int64(offset)])
      }
      #expect(try await client.ask(KafkaFetchRequest(from: 0)).values() == (0..<20).map { "\($0)" })
    }
  }

  @Test func `each partition succeeds or fails on its own`() async throws {
    try await TestBroker.run { _, client async throws in
      let damaged: [UInt8] = batch("a").dropLast() + [1]
      let response = try await client.ask(KafkaProduceRequest(damaged, batch("b"), batch("c")))
      #expect(response.codes == [.corruptMessage, .none, .unknownTopicOrPartition])
      #expect(try await client.ask(KafkaFetchRequest(from: 0, 0)).values() == ["b"])
    }
  }

  @Test func `a refused request names its cause and stores nothing`() async throws {
    try await TestBroker.run { _, client async throws in
      try await client.create("small", ["max.message.bytes": "10"])
      let cases: [(KafkaProduceRequest, KafkaErrorCode)] = [
        (.init(batch("a"), to: "secret"), .topicAuthorizationFailed),
        (.init(batch("a"), to: "small"), .messageTooLarge),
        (.init(batch("a"), acks: 2), .invalidRequiredAcks),
        (.init(batch("a", timestamp: .max)), .invalidTimestamp),
        (.init(batch("a", timestamp: .min)), .invalidTimestamp),
      ]
      for (request, code) in cases { #expect(try await client.ask(request).codes == [code]) }
      #expect(try await client.ask(KafkaFetchRequest(from: 0)).values() == [])
    }
  }

  @Test func `a retry is stored once, and a gap or an old epoch not at all`() async throws {
    try await TestBroker.run { _, client async throws in
      let id: Int64 = try await client.ask(KafkaInitProducerIdRequest()).producerId
      let steps: [(batch: [UInt8], code: KafkaErrorCode, offset: Int64)] = [
        (stamped("a", by: id, sequence: 0), .none, 0),
        (stamped("a", by: id, sequence: 0), .none, 0),
        (stamped("gap", by: id, sequence: 2), .outOfOrderSequenceNumber, -1),
        (stamped("b", by: id, epoch: 1, sequence: 0), .none, 1),
        (stamped("old", by: id, sequence: 1), .invalidProducerEpoch, -1),
      ]
      for step in steps {
        let response = try await client.ask(KafkaProduceRequest(step.batch))
        #expect(response.codes == [step.code] && response.offsets == [step.offset])
      }
      #expect(try await client.ask(KafkaFetchRequest(from: 0)).values() == ["a", "b"])
    }
  }

  @Test func `a request without acks has no response, and outlasts its connection`() async throws {
    try await TestBroker.run { broker, client async throws in
      let hasty = try await broker.connect()
      let answer = hasty.send(KafkaProduceRequest(batch("a"), acks: 0), isLast: true)
      await #expect(throws: TestConnection.Closed.self) { try await answer() }
      #expect(try await client.ask(KafkaFetchRequest(from: 0)).values() == ["a"])
    }
  }

  @Test func `a timestamp before 1970 is kept, unless the topic sets its own`() async throws {
    try await TestBroker.run { _, client async throws in
      try await client.create("stamped", ["message.timestamp.type": "LogAppendTime"])
      let times: [Int64] = [-2, 0, -86_400_000, 5]
      for time in times {
        _ = try await client.ask(KafkaProduceRequest(batch("a", timestamp: time)))
      }
      #expect(try await client.ask(KafkaFetchRequest(from: 0)).records().map(\.timestamp) == times)
      let response = try await client.ask(
        KafkaProduceRequest(batch("a", timestamp: -2), to: "stamped"))
      let found = try await client.ask(KafkaFetchRequest(from: 0, of: "stamped")).records()
      #expect(found.map(\.timestamp) == response.topics[0].partitions.map(\.logAppendTimeMs))
    }
  }
}
