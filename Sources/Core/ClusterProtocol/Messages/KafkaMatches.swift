package import Protobuf

/// The topics that match a regular expression, and that a subject may consume.
package struct KafkaMatches: ProtobufMessage, Equatable {
  package var subject: String = ""
  package var pattern: String = ""
  /// Sorted.
  package var topics: [String] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.KafkaMatches"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "subject", .string),
    FieldDescription(2, "pattern", .string),
    FieldDescription(3, "topics", .string, repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): subject = try reader.string(field: 1)
      case .length(2): pattern = try reader.string(field: 2)
      case .length(3): topics.append(try reader.string(field: 3))
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, subject)
    writer.string(2, pattern)
    for topic in topics { writer.string(3, topic, always: true) }
  }
}
