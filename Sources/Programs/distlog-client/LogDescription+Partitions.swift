import ClientProgram
import DistlogClient
import LogAPI

extension LogName {
  /// For a prompt or a dry run, which must not announce what the servers will refuse.
  static func refusePartition(_ name: String) throws(ProgramFailure) {
    guard let topic = TopicPartition(name)?.topic, topic != name else { return }
    throw ProgramFailure(
      .precondition, code: .logPartitions,
      "a partition cannot be configured, closed or deleted alone: do that for the log \"\(topic)\" as a whole"
    )
  }
}

extension LogDescription {
  /// The name by which its offsets can be used.
  var explicitName: String { LogName.explicit(name, among: partitions) }

  /// The names of the partitions that change together with this log, if it is the first.
  var otherPartitions: [String] {
    (1..<max(1, Int32(clamping: partitions))).compactMap { LogName.partition($0, of: name) }
  }

  /// The number of records in the topic whose first partition this is; nil unless the caller may see all partitions.
  func topicRecords(with others: [LogDescription]) -> UInt64? {
    guard others.count + 1 >= Int(partitions) else { return nil }
    return others.reduce(records) { $0 + $1.records }
  }
}
