/// A member's metadata in a group of protocol type `consumer`. Every version begins with the topics.
package struct ConsumerSubscription: Equatable, Sendable {
  package var topics: [String]

  package init(_ bytes: [UInt8]) throws(KafkaWireError) {
    var reader = KafkaReader(bytes)
    topics = try reader.array(version: reader.int16())
  }
}

/// A member's partitions in a group of protocol type `consumer`.
package struct ConsumerAssignment: Equatable, Sendable {
  package struct Topic: KafkaDecodable {
    package var name: String
    package var partitions: [Int32]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      partitions = try reader.array(version: version)
    }
  }

  package var topics: [Topic]

  /// No bytes mean no partitions.
  package init(_ bytes: [UInt8]) throws(KafkaWireError) {
    var reader = KafkaReader(bytes)
    topics = bytes.isEmpty ? [] : try reader.array(version: reader.int16())
  }
}
