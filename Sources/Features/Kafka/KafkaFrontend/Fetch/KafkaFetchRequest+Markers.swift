import KafkaWire

extension KafkaFetchRequest {
  /// Whether the request has the form that kafka-go's reader sends, which passes control records to the application. Its
  /// client id can be anything.
  ///
  /// Any client can read the hidden marker that it then gets. But that leaves librdkafka's position behind, and costs sarama a
  /// request for each offset.
  func showsMarkers(version: Int16) -> Bool {
    guard version == 10, sessionEpoch == -1, topics.count == 1, topics[0].partitions.count == 1
    else { return false }
    return topics[0].partitions[0].partitionMaxBytes == maxBytes
  }
}
