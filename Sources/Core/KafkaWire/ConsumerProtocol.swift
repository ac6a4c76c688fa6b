/// A member's metadata in a group of protocol type `consumer`. Every version begins with the topics.
package struct ConsumerSubscription: Equatable, Sendable {
  package var topics: [String]

  package init(topics: [String]) { self.topics = topics }

  package init(_ bytes: [UInt8]) throws(KafkaWireError) {
    var reader = KafkaReader(bytes)
    _ = try reader.int16()
    topics = try reader.read()
  }

  package var bytes: [UInt8] { firstVersion(of: topics) }

  /// The partitions that a cooperative consumer keeps while it joins (KIP-429).
  package static func owned(in bytes: [UInt8]) throws(KafkaWireError) -> [KafkaTopic<Int32>] {
    var reader = KafkaReader(bytes)
    guard try reader.int16() >= 1 else { return [] }
    // The topics and the assignor's data come first.
    let _: [String] = try reader.read()
    _ = try reader.nullableSlice()
    // Some clients state version 1, and end here.
    return reader.remaining == 0 ? [] : try reader.read()
  }

  /// For the assignor `cooperative-sticky`. In Java, its data is the generation, which version 2 also has as a field.
  package static func replacingGeneration(in bytes: [UInt8], with generation: Int32)
    throws(KafkaWireError) -> [UInt8]
  {
    var (reader, result) = (KafkaReader(bytes), bytes)
    func replaceLastRead() {
      let end: Int = bytes.count - reader.remaining
      withUnsafeBytes(of: generation.bigEndian) { result.replaceSubrange(end - 4..<end, with: $0) }
    }
    let version: Int16 = try reader.int16()
    let _: [String] = try reader.read()
    if try reader.nullableSlice()?.count == 4 { replaceLastRead() }
    guard version >= 2 else { return result }
    let _: [KafkaTopic<Int32>] = try reader.read()
    _ = try reader.int32()
    replaceLastRead()
    return result
  }
}

/// A member's partitions in a group of protocol type `consumer`. They follow its version.
package struct ConsumerAssignment: Sendable {
  package var topics: [KafkaTopic<Int32>]
  /// Whether the assignor has added data of its own.
  package private(set) var hasUserData: Bool = false

  package init(topics: [KafkaTopic<Int32>]) { self.topics = topics }

  /// No bytes mean no partitions.
  package init(_ bytes: [UInt8]) throws(KafkaWireError) {
    var reader = KafkaReader(bytes)
    if !bytes.isEmpty { _ = try reader.int16() }
    topics = bytes.isEmpty ? [] : try reader.read()
    hasUserData = (try? reader.nullableSlice())?.isEmpty == false
  }

  package var bytes: [UInt8] { firstVersion(of: topics) }
}

/// Version 0 of a subscription or an assignment, which all clients read. Its user data is empty.
private func firstVersion(of topics: some KafkaValue) -> [UInt8] {
  var writer = KafkaWriter()
  writer.integer(Int16(0))
  writer = KafkaCoder.write(topics, to: writer, version: 0)
  writer.bytes([])
  return Array(writer.finish().joined().dropFirst(KafkaWriter.prefixBytes))
}
