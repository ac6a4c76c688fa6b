/// A member's metadata in a group of protocol type `consumer`. Every version begins with the topics.
package struct ConsumerSubscription: Equatable, Sendable {
  package var topics: [String]

  package init(_ bytes: [UInt8]) throws(KafkaWireError) {
    var reader = KafkaReader(bytes)
    topics = try reader.read(version: reader.int16())
  }
}

/// A member's partitions in a group of protocol type `consumer`.
package struct ConsumerAssignment: Sendable {
  package var topics: [KafkaTopic<Int32>]

  /// No bytes mean no partitions.
  package init(_ bytes: [UInt8]) throws(KafkaWireError) {
    var reader = KafkaReader(bytes)
    topics = bytes.isEmpty ? [] : try reader.read(version: reader.int16())
  }
}
