/// Reads a group's offsets in `topics`; nil means all topics. From version 8, it has several `groups`.
package struct KafkaOffsetFetchRequest: KafkaRequest {
  package typealias Response = KafkaOffsetFetchResponse

  package struct Group: KafkaStruct {
    package var groupId: String = ""
    package var memberId: String?
    package var memberEpoch: Int32 = -1
    package var topics: [KafkaTopic<Int32>]?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&groupId)
      field(&memberId, 9...)
      field(&memberEpoch, 9...)
      field(&topics)
    }
  }

  package static let api: APIKey = .offsetFetch

  package var groupId: String = ""
  package var topics: [KafkaTopic<Int32>]?
  package var groups: [Group] = []
  package var requireStable: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupId, 0...7)
    field(&topics, 0...7)
    field(&groups, 8...)
    field(&requireStable, 7...)
  }
}

package struct KafkaOffsetFetchResponse: KafkaResponse {
  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var committedOffset: Int64 = -1
    package var committedLeaderEpoch: Int32 = -1
    package var metadata: String?
    package var errorCode: KafkaErrorCode = .none

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&committedOffset)
      field(&committedLeaderEpoch, 5...)
      field(&metadata)
      field(&errorCode)
    }
  }

  package struct Group: KafkaStruct {
    package var groupId: String = ""
    package var topics: [KafkaTopic<Partition>] = []
    package var errorCode: KafkaErrorCode = .none

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&groupId)
      field(&topics)
      field(&errorCode)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var topics: [KafkaTopic<Partition>] = []
  package var errorCode: KafkaErrorCode = .none
  package var groups: [Group] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 3...)
    field(&topics, 0...7)
    field(&errorCode, 2...7)
    field(&groups, 8...)
  }
}
