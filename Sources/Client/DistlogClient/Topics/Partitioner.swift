internal import LogAPI

/// How a record's key chooses its partition. Use the one of the topic's other producers.
///
/// The records of a batch that have no key go to one partition, which the leader chooses.
public enum Partitioner: String, CaseIterable, Sendable {
  /// The default of Kafka's Java client and of kafka-python.
  case murmur2
  /// The default of librdkafka, and so of kcat and confluent-kafka.
  case crc32

  var message: KeyPartitioner { self == .murmur2 ? .murmur2 : .crc32 }
}

/// Where a record is in its topic.
public struct PartitionOffset: Hashable, Sendable {
  /// The partition's number; 0 in a log without partitions.
  public let partition: UInt32
  /// The record's offset in that partition.
  public let offset: UInt64

  /// The record was written once, by an earlier attempt, but the servers no longer know where. Both numbers are `.max`.
  public static let unknown: PartitionOffset = PartitionOffset(partition: .max, offset: .max)
}
