package import Protobuf

/// The topics that match a regular expression, and that a subject may consume.
package struct KafkaMatches: TableDrivenMessage, Equatable {
  package var subject: String = ""
  package var pattern: String = ""
  /// Sorted.
  package var topics: [String] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.KafkaMatches"
  package static let table: [TableField<Self>] = [
    .string(1, "subject", \.subject),
    .string(2, "pattern", \.pattern),
    .strings(3, "topics", \.topics),
  ]
}
