/// A member's metadata in a group of protocol type `consumer`. Every version begins with the topics.
package struct ConsumerSubscription: Equatable, Sendable {
  package var topics: [String]

  package init(_ bytes: [UInt8]) throws(KafkaWireError) {
    var reader = KafkaReader(bytes)
    _ = try reader.int16()
    topics = try reader.read()
  }
}

/// A member's partitions in a group of protocol type `consumer`. They follow its version.
package struct ConsumerAssignment: Sendable {
  package var topics: [KafkaTopic<Int32>]

  /// No bytes mean no partitions.
  package init(_ bytes: [UInt8]) throws(KafkaWireError) {
    var reader = KafkaReader(bytes)
    if !bytes.isEmpty { _ = try reader.int16() }
    topics = bytes.isEmpty ? [] : try reader.read()
  }
}
