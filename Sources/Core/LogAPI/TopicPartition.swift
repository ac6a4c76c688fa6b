/// One partition of a topic. A plain log is partition 0 of itself.
package struct TopicPartition: Hashable, Sendable {
  /// A valid name.
  package let topic: String
  package let index: Int32

  /// Nil if there can be no such partition.
  package init?(topic: String, index: Int32) {
    guard LogName.isValid(topic), (0..<LogName.maxPartitions).contains(index) else { return nil }
    self.topic = topic
    self.index = index
  }

  /// Parses "orders", "orders@0" or "orders@12".
  package init?(_ name: String) {
    let bytes: String.UTF8View = name.utf8
    guard bytes.count <= Self.maxNameBytes else { return nil }
    guard let mark = bytes.firstIndex(of: UInt8(ascii: "@")) else {
      self.init(topic: name, index: 0)
      return
    }
    let digits: String = String(decoding: bytes[mark...].dropFirst(), as: UTF8.self)
    // Neither a sign nor leading zeros.
    guard let index = Int32(digits), digits == "0" || digits.utf8.first ?? 0 > UInt8(ascii: "0")
    else { return nil }
    self.init(topic: String(decoding: bytes[..<mark], as: UTF8.self), index: index)
  }

  /// The longest topic, and "@999".
  package static let maxNameBytes: Int = LogName.maxBytes + 4

  /// The name of its log in the cluster. That of partition 0 has no suffix.
  package var logName: String { index == 0 ? topic : explicitName }

  /// A name that cannot be taken for that of the whole topic.
  package var explicitName: String { "\(topic)@\(index)" }
}
