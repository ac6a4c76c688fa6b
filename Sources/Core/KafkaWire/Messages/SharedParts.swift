/// Some partitions of a topic, or what a message says about them.
package struct KafkaTopic<Partition: KafkaValue>: KafkaStruct {
  package var name: String = ""
  package var partitions: [Partition] = []

  package init() {}

  package init(name: String, partitions: [Partition]) {
    (self.name, self.partitions) = (name, partitions)
  }

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&name)
    field(&partitions)
  }

  /// The same topic with an answer for each partition.
  package func map<Answer>(_ answer: (Partition) -> Answer) -> KafkaTopic<Answer> {
    KafkaTopic<Answer>(name: name, partitions: partitions.map(answer))
  }
}

/// The same in Fetch, which names a topic by its id from version 13.
package struct KafkaFetchTopic<Partition: KafkaValue>: KafkaStruct {
  package var topic: String = ""
  package var topicId: KafkaUUID = .zero
  package var partitions: [Partition] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topic, 0...12)
    field(&topicId, 13...)
    field(&partitions)
  }
}

/// A partition's index in a structure of its own, which may have tagged fields.
package struct KafkaPartition: KafkaStruct {
  package var partitionIndex: Int32 = 0

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) { field(&partitionIndex) }
}

/// The same for a name.
package struct KafkaName: KafkaStruct {
  package var name: String = ""

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) { field(&name) }
}

package struct KafkaPartitionResult: KafkaStruct {
  package var partitionIndex: Int32 = 0
  package var errorCode: KafkaErrorCode = .none

  package init() {}

  package init(_ index: Int32, _ code: KafkaErrorCode) {
    (partitionIndex, errorCode) = (index, code)
  }

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&partitionIndex)
    field(&errorCode)
  }
}

package struct KafkaSetting: KafkaStruct {
  package var name: String = ""
  package var value: String?

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&name)
    field(&value)
  }
}

/// A topic's id. Zero stands for none.
package struct KafkaUUID: KafkaValue, Hashable {
  package static let zero: KafkaUUID = KafkaUUID()

  package private(set) var high: UInt64 = 0
  package private(set) var low: UInt64 = 0

  package init() {}

  package init(high: UInt64, low: UInt64) { (self.high, self.low) = (high, low) }

  package mutating func code(with coder: inout KafkaCoder) {
    coder.integer(&high)
    coder.integer(&low)
  }
}
