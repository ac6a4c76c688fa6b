import ReplicaAccess
package import LogState

extension ReplicaAccess {
  /// Kafka's groups and their offsets as of the last applied log entry; nil if the server has stopped.
  package func kafkaGroups() async -> (groups: KafkaGroupTable, cursors: CursorTable)? {
    await readState { (groups: $0.kafkaGroups, cursors: $0.cursors) }
  }
}
