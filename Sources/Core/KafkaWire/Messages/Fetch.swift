/// Reads records from partitions, waiting up to `maxWaitMs` for `minBytes`.
package struct KafkaFetchRequest: KafkaRequest {
  package typealias Response = KafkaFetchResponse

  package struct Topic: KafkaDecodable {
    package var topic: String
    package var partitions: [Partition]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      topic = try reader.string()
      partitions = try reader.array(version: version)
    }
  }

  package struct Partition: KafkaDecodable {
    package var partition: Int32
    package var currentLeaderEpoch: Int32
    package var fetchOffset: Int64
    package var logStartOffset: Int64
    package var partitionMaxBytes: Int32

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      partition = try reader.int32()
      currentLeaderEpoch = try version >= 9 ? reader.int32() : -1
      fetchOffset = try reader.int64()
      logStartOffset = try version >= 5 ? reader.int64() : -1
      partitionMaxBytes = try reader.int32()
    }
  }

  package struct ForgottenTopic: KafkaDecodable {
    package var topic: String
    package var partitions: [Int32]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      topic = try reader.string()
      partitions = try reader.array(version: version)
    }
  }

  package static let api: APIKey = .fetch

  package var replicaId: Int32
  package var maxWaitMs: Int32
  package var minBytes: Int32
  package var maxBytes: Int32
  package var isolationLevel: Int8
  package var sessionId: Int32
  package var sessionEpoch: Int32
  package var topics: [Topic]
  package var forgottenTopicsData: [ForgottenTopic]
  package var rackId: String

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    replicaId = try reader.int32()
    maxWaitMs = try reader.int32()
    minBytes = try reader.int32()
    maxBytes = try version >= 3 ? reader.int32() : .max
    isolationLevel = try version >= 4 ? reader.int8() : 0
    sessionId = try version >= 7 ? reader.int32() : 0
    sessionEpoch = try version >= 7 ? reader.int32() : -1
    topics = try reader.array(version: version)
    forgottenTopicsData = try version >= 7 ? reader.array(version: version) : []
    rackId = try version >= 11 ? reader.string() : ""
  }
}

package struct KafkaFetchResponse: KafkaResponse {
  package struct Topic: KafkaEncodable {
    package var topic: String
    package var partitions: [Partition]

    package init(topic: String, partitions: [Partition] = []) {
      self.topic = topic
      self.partitions = partitions
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(topic)
      writer.array(partitions, version: version)
    }
  }

  package struct Partition: KafkaEncodable {
    package var partitionIndex: Int32
    package var errorCode: KafkaErrorCode
    package var highWatermark: Int64
    package var lastStableOffset: Int64
    package var logStartOffset: Int64
    package var abortedTransactions: [AbortedTransaction]
    package var preferredReadReplica: Int32
    package var records: [UInt8]

    package init(
      partitionIndex: Int32, errorCode: KafkaErrorCode = .none, highWatermark: Int64 = -1,
      lastStableOffset: Int64 = -1, logStartOffset: Int64 = -1,
      abortedTransactions: [AbortedTransaction] = [], preferredReadReplica: Int32 = -1,
      records: [UInt8] = []
    ) {
      self.partitionIndex = partitionIndex
      self.errorCode = errorCode
      self.highWatermark = highWatermark
      self.lastStableOffset = lastStableOffset
      self.logStartOffset = logStartOffset
      self.abortedTransactions = abortedTransactions
      self.preferredReadReplica = preferredReadReplica
      self.records = records
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int32(partitionIndex)
      writer.int16(errorCode.rawValue)
      writer.int64(highWatermark)
      if version >= 4 { writer.int64(lastStableOffset) }
      if version >= 5 { writer.int64(logStartOffset) }
      if version >= 4 { writer.array(abortedTransactions, version: version) }
      if version >= 11 { writer.int32(preferredReadReplica) }
      writer.bytes(records)
    }
  }

  package struct AbortedTransaction: KafkaEncodable {
    package var producerId: Int64
    package var firstOffset: Int64

    package init(producerId: Int64, firstOffset: Int64) {
      self.producerId = producerId
      self.firstOffset = firstOffset
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int64(producerId)
      writer.int64(firstOffset)
    }
  }

  package var throttleTimeMs: Int32
  package var errorCode: KafkaErrorCode
  package var sessionId: Int32
  package var responses: [Topic]

  package init(
    throttleTimeMs: Int32 = 0, errorCode: KafkaErrorCode = .none, sessionId: Int32 = 0,
    responses: [Topic] = []
  ) {
    self.throttleTimeMs = throttleTimeMs
    self.errorCode = errorCode
    self.sessionId = sessionId
    self.responses = responses
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 1 { writer.int32(throttleTimeMs) }
    if version >= 7 { writer.int16(errorCode.rawValue) }
    if version >= 7 { writer.int32(sessionId) }
    writer.array(responses, version: version)
  }
}
