import GroupCoordinator
import KafkaWire
import LogAPI
import LogOperations
import LogState

/// A topic's id is made of its first log's id and time of creation. So it outlasts a restore, and a topic that is created again
/// gets a new one.
extension LogHandle {
  /// Keeps the id of the default log from being zero.
  private static let mark: UInt64 = 0x6469_7374_6c6f_6700

  /// For the first partition of a topic.
  var topicID: KafkaUUID { KafkaUUID(high: created ^ Self.mark, low: id) }
}

extension LogServiceCore {
  /// The name of the topic with this id; nil if there is none.
  func topic(id: KafkaUUID) -> String? {
    guard let log = log(id: id.low), log.topicID == id, LogName.isValid(log.name) else {
      return nil
    }
    return log.name
  }

  /// - Parameter topic: one that `logs` has, or the default log.
  func id(ofTopic topic: String, in logs: LogTable) -> KafkaUUID {
    LogHandle(logs[topic], in: runner).topicID
  }

  /// The ids of their logs, as far as they exist.
  func partitions(_ topics: [KafkaTopicPartitions], in logs: LogTable) -> [UInt64] {
    logs.ids(
      of: topics.compactMap { topic in
        guard let name = logs.partition(topic.topicId.low)?.topic,
          id(ofTopic: name, in: logs) == topic.topicId
        else { return nil }
        return KafkaTopic(name: name, partitions: topic.partitions)
      })
  }
}
