/// Appends one record batch to each partition. The batches share the storage of the request.
package struct KafkaProduceRequest: KafkaRequest {
  package typealias Response = KafkaProduceResponse

  package struct Topic: KafkaDecodable {
    package var name: String
    package var partitionData: [Partition]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      partitionData = try reader.array(version: version)
    }
  }

  package struct Partition: KafkaDecodable {
    package var index: Int32
    package var records: ArraySlice<UInt8>?

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      index = try reader.int32()
      records = try reader.nullableSlice()
    }
  }

  package static let api: APIKey = .produce

  package var transactionalId: String?
  package var acks: Int16
  package var timeoutMs: Int32
  package var topicData: [Topic]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    transactionalId = try version >= 3 ? reader.nullableString() : nil
    acks = try reader.int16()
    timeoutMs = try reader.int32()
    topicData = try reader.array(version: version)
  }
}

package struct KafkaProduceResponse: KafkaResponse {
  package struct Topic: KafkaEncodable {
    package var name: String
    package var partitionResponses: [Partition]

    package init(name: String, partitionResponses: [Partition] = []) {
      self.name = name
      self.partitionResponses = partitionResponses
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(name)
      writer.array(partitionResponses, version: version)
    }
  }

  package struct Partition: KafkaEncodable {
    package var index: Int32
    package var errorCode: KafkaErrorCode
    package var baseOffset: Int64
    package var logAppendTimeMs: Int64
    package var logStartOffset: Int64
    package var recordErrors: [RecordError]
    package var errorMessage: String?

    package init(
      index: Int32, errorCode: KafkaErrorCode = .none, baseOffset: Int64 = -1,
      logAppendTimeMs: Int64 = -1, logStartOffset: Int64 = -1, recordErrors: [RecordError] = [],
      errorMessage: String? = nil
    ) {
      self.index = index
      self.errorCode = errorCode
      self.baseOffset = baseOffset
      self.logAppendTimeMs = logAppendTimeMs
      self.logStartOffset = logStartOffset
      self.recordErrors = recordErrors
      self.errorMessage = errorMessage
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int32(index)
      writer.int16(errorCode.rawValue)
      writer.int64(baseOffset)
      if version >= 2 { writer.int64(logAppendTimeMs) }
      if version >= 5 { writer.int64(logStartOffset) }
      if version >= 8 { writer.array(recordErrors, version: version) }
      if version >= 8 { writer.nullableString(errorMessage) }
    }
  }

  package struct RecordError: KafkaEncodable {
    package var batchIndex: Int32
    package var batchIndexErrorMessage: String?

    package init(batchIndex: Int32, batchIndexErrorMessage: String? = nil) {
      self.batchIndex = batchIndex
      self.batchIndexErrorMessage = batchIndexErrorMessage
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int32(batchIndex)
      writer.nullableString(batchIndexErrorMessage)
    }
  }

  package var responses: [Topic]
  package var throttleTimeMs: Int32

  package init(responses: [Topic] = [], throttleTimeMs: Int32 = 0) {
    self.responses = responses
    self.throttleTimeMs = throttleTimeMs
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.array(responses, version: version)
    if version >= 1 { writer.int32(throttleTimeMs) }
  }
}
