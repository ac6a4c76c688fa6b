package import ClusterProtocol
import CommitLog

/// The subscriptions of a group of Kafka clients, by topic.
package struct KafkaSubscriptions: Equatable, Sendable {
  /// Maximum of `bytes`. With `KafkaGroup.maxBytes`, it must fit into one entry.
  package static let maxBytes: Int = 6 << 20

  private var topics: SortedMap<String, KafkaSubscription> = SortedMap()
  package private(set) var bytes: Int = 0

  package static func == (left: Self, right: Self) -> Bool { left.all == right.all }

  package var all: [KafkaSubscription] { topics.values }

  package internal(set) subscript(topic: String) -> KafkaSubscription? {
    get { topics[topic] }
    set {
      bytes += (newValue?.bytes ?? 0) - (topics[topic]?.bytes ?? 0)
      topics[topic] = newValue
    }
  }
}

extension KafkaSubscription {
  /// One that begins now. The topic need not exist.
  package init(to topic: String, in state: ReplicatedState) {
    self.init()
    self.topic = topic
    if topic == GroupSource.defaultLog {
      ends = [state.tail.nextOffset]
    } else if let first = state.logs[topic] {
      (log, ends) = (first.id, state.logs.partitions(of: first).map(\.offsets.upperBound))
    }
    while ends.last == 0 { ends.removeLast() }
  }

  /// At least the serialized size.
  package var bytes: Int {
    ends.reduce(24 + topic.utf8.count) { $0 + 1 + (64 - $1.leadingZeroBitCount) / 7 }
  }

  /// The first offset that a partition has got during the subscription.
  /// - Parameter first: the id that partition 0 has now. Another one means that the topic was created since.
  package func start(ofPartition index: Int, first: UInt64) -> UInt64 {
    first == log && index < ends.count ? ends[index] : 0
  }
}
