/// Appends one record batch to each partition. The batches share the storage of the request.
package struct KafkaProduceRequest: KafkaRequest {
  package typealias Response = KafkaProduceResponse

  package struct Partition: KafkaStruct {
    package var index: Int32 = 0
    package var records: ArraySlice<UInt8>?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&index)
      field(&records)
    }
  }

  package static let api: APIKey = .produce

  package var transactionalId: String?
  package var acks: Int16 = 0
  package var timeoutMs: Int32 = 0
  package var topics: [KafkaTopic<Partition>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&transactionalId, 3...)
    field(&acks)
    field(&timeoutMs)
    field(&topics)
  }
}

package struct KafkaProduceResponse: KafkaResponse {
  package struct Partition: KafkaStruct {
    package var index: Int32 = 0
    package var errorCode: KafkaErrorCode = .none
    package var baseOffset: Int64 = -1
    package var logAppendTimeMs: Int64 = -1
    package var logStartOffset: Int64 = -1
    package var recordErrors: [RecordError] = []
    package var errorMessage: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&index)
      field(&errorCode)
      field(&baseOffset)
      field(&logAppendTimeMs, 2...)
      field(&logStartOffset, 5...)
      field(&recordErrors, 8...)
      field(&errorMessage, 8...)
    }
  }

  package struct RecordError: KafkaStruct {
    package var batchIndex: Int32 = 0
    package var batchIndexErrorMessage: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&batchIndex)
      field(&batchIndexErrorMessage)
    }
  }

  package var topics: [KafkaTopic<Partition>] = []
  package var throttleTimeMs: Int32 = 0

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topics)
    field(&throttleTimeMs, 1...)
  }
}
