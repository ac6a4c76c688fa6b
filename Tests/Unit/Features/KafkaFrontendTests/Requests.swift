import CommitLog
import KafkaWire
import Testing

/// A record batch with these values.
func batch(_ values: String..., timestamp: Int64 = 1_000) -> [UInt8] {
  var builder = KafkaBatchBuilder()
  for (offset, value) in values.enumerated() {
    _ = Array(value.utf8).withUnsafeBytes {
      builder.append(offset: Int64(offset), timestamp: timestamp, key: nil, value: $0)
    }
  }
  return builder.finish { CRC32C.checksum($0) }
}

extension KafkaProduceRequest {
  /// - Parameter batches: for the partitions from 0 on.
  init(_ batches: [UInt8]..., to topic: String = "orders", acks: Int16 = -1) {
    self.init()
    (self.acks, timeoutMs) = (acks, 3_600_000)
    let partitions: [Partition] = batches.enumerated().map { index, bytes in
      Partition { ($0.index, $0.records) = (Int32(index), bytes[...]) }
    }
    topics = [KafkaTopic(name: topic, partitions: partitions)]
  }
}

extension KafkaFetchRequest {
  /// - Parameter offsets: for the partitions from 0 on.
  init(from offsets: Int64..., of topic: String = "orders", waits: Bool = false) {
    self.init()
    (maxWaitMs, minBytes) = (waits ? 3_600_000 : 0, 1)
    let partitions: [Partition] = offsets.enumerated().map { index, offset in
      Partition {
        ($0.partition, $0.fetchOffset, $0.partitionMaxBytes) = (Int32(index), offset, 1 << 20)
      }
    }
    topics = [.init { ($0.topic, $0.partitions) = (topic, partitions) }]
  }
}

extension KafkaProduceResponse {
  var codes: [KafkaErrorCode] { topics.flatMap(\.partitions).map(\.errorCode) }
  var offsets: [Int64] { topics.flatMap(\.partitions).map(\.baseOffset) }
}

extension KafkaFetchResponse {
  var partitions: [Partition] { responses.flatMap(\.partitions) }

  /// Those of all partitions.
  func records() throws -> [(value: String, timestamp: Int64)] {
    var found: [(value: String, timestamp: Int64)] = []
    var rest: ArraySlice<UInt8> = partitions.flatMap(\.records)[...]
    while !rest.isEmpty {
      var length = KafkaReader(rest.dropFirst(8))
      let size: Int = 12 + Int(try length.int32())
      let batch = try KafkaBatch(rest.prefix(size)) { CRC32C.checksum($0) }
      try batch.payload.withUnsafeBytes { payload in
        var records: KafkaRecordIterator = batch.records(in: payload)
        while let record = try records.next() {
          let value: String? = record.value.map { String(decoding: $0, as: UTF8.self) }
          found.append((value ?? "", record.timestamp))
        }
      }
      rest = rest.dropFirst(size)
    }
    return found
  }

  func values() throws -> [String] { try records().map(\.value) }
}

extension TestConnection {
  /// With two partitions.
  func create(_ name: String, _ settings: [String: String] = [:]) async throws {
    let topic = KafkaCreateTopicsRequest.Topic {
      ($0.name, $0.numPartitions, $0.replicationFactor) = (name, 2, -1)
      $0.configs = settings.map { key, value in .init { ($0.name, $0.value) = (key, value) } }
    }
    let response = try await ask(KafkaCreateTopicsRequest { $0.topics = [topic] })
    try #require(response.topics.map(\.errorCode) == [.none])
  }
}
