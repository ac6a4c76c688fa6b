internal import LogAPI

/// What only a group of Kafka clients has.
public struct KafkaGroupDescription: Sendable, Equatable {
  /// A partition that has a committed offset or is assigned.
  public struct Partition: Sendable, Equatable {
    /// The partition's log, such as `orders@1`.
    public var log: String
    /// The committed offset; nil if there is none.
    public var nextOffset: UInt64?
    /// The offset after the log's last record.
    public var endOffset: UInt64
    /// Number of records from the committed offset on; 0 without one.
    public var lag: UInt64
    /// The name of the member to which it is assigned.
    public var member: String?
  }

  /// `Empty`, `PreparingRebalance`, `CompletingRebalance` or `Stable`.
  public var state: String
  /// Such as `consumer` or `connect`; empty if the group has only ever stored offsets.
  public var protocolType: String
  /// The assignor on which the members have agreed.
  public var protocolName: String
  /// Rises with each rebalance.
  public var generation: Int
  /// The first 5,000 whose cursors this client may read; empty in a list of groups.
  public var partitions: [Partition]

  init(_ info: KafkaGroupInfo) {
    (state, generation) = (info.state, Int(info.generation))
    (protocolType, protocolName) = (info.protocolType, info.protocolName)
    partitions = info.partitions.map {
      Partition(
        log: $0.log, nextOffset: $0.isCommitted ? $0.nextOffset : nil, endOffset: $0.endOffset,
        lag: $0.lag, member: $0.member.isEmpty ? nil : $0.member)
    }
  }
}
