package import KafkaWire
package import LogState

/// Converts between partitions as clients name them, and the ids of their logs. What does not exist is left out.
extension LogTable {
  /// Whether a client's text can be looked up. Swift compares text outside of ASCII slowly, and `@` would name a partition.
  static func mayNameTopic(_ text: String) -> Bool {
    text.utf8.allSatisfy { $0 < 0x80 && $0 != UInt8(ascii: "@") }
  }

  /// Sorted, and each once.
  package func ids(of topics: [KafkaTopic<Int32>]) -> [UInt64] {
    var ids: Set<UInt64> = []
    for topic in topics where Self.mayNameTopic(topic.name) {
      guard let (first, count) = shape(of: topic.name) else { continue }
      for index in topic.partitions where index >= 0 && index < count {
        let name: String = Self.name(ofPartition: UInt32(index), of: topic.name)
        if let id = index == 0 ? first : self[name]?.id { ids.insert(id) }
      }
    }
    return ids.sorted()
  }

  /// Sorted by name and number.
  package func topics(of ids: [UInt64]) -> [KafkaTopic<Int32>] {
    var topics: [String: [Int32]] = [:]
    for (topic, index) in ids.compactMap(partition) { topics[topic, default: []].append(index) }
    return topics.sorted { $0.key < $1.key }.map { KafkaTopic(name: $0, partitions: $1.sorted()) }
  }

  package func partition(_ id: UInt64) -> (topic: String, index: Int32)? {
    guard let name = id == 0 ? GroupSource.defaultLog : self[id: id]?.name else { return nil }
    guard let topic = Self.topic(ofPartition: name) else { return (name, 0) }
    return Int32(name.dropFirst(topic.utf8.count + 1)).map { (topic, $0) }
  }

  func contains(_ id: UInt64) -> Bool { id == 0 || visit(id) { _ in } }

  /// By number.
  func ids(ofTopic topic: String) -> [UInt64] {
    topic == GroupSource.defaultLog ? [0] : self[topic].map(partitions)?.map(\.id) ?? []
  }

  /// Whether an earlier result of `ids(ofTopic:)` still holds. It looks at one log only.
  func topic(_ topic: String, stillHas ids: [UInt64]) -> Bool {
    shape(of: topic).map { $0.first == ids.first && $0.count == ids.count } ?? ids.isEmpty
  }

  private func shape(of topic: String) -> (first: UInt64, count: Int)? {
    topic == GroupSource.defaultLog
      ? (0, 1) : self[topic].map { ($0.id, max(1, Int($0.partitions))) }
  }
}
