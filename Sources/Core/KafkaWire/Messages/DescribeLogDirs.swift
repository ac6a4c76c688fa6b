/// Asks a broker for the sizes of the partitions of `topics`; nil means all topics.
package struct KafkaDescribeLogDirsRequest: KafkaRequest {
  package typealias Response = KafkaDescribeLogDirsResponse

  package static let api: APIKey = .describeLogDirs

  package var topics: [KafkaTopic<Int32>]?

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topics)
  }
}

package struct KafkaDescribeLogDirsResponse: KafkaResponse {
  package struct Directory: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var logDir: String = ""
    package var topics: [KafkaTopic<Partition>] = []
    package var totalBytes: Int64 = -1
    package var usableBytes: Int64 = -1

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&logDir)
      field(&topics)
      field(&totalBytes, 4...)
      field(&usableBytes, 4...)
    }
  }

  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var partitionSize: Int64 = 0
    package var offsetLag: Int64 = 0
    package var isFutureKey: Bool = false

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&partitionSize)
      field(&offsetLag)
      field(&isFutureKey)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var results: [Directory] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&errorCode, 3...)
    field(&results)
  }
}
