import KafkaWire
import LogAPI

/// Finds and authorizes the topics of a Fetch's partitions, once for each run of partitions with the same topic.
struct FetchedTopics {
  private let call: AnyKafkaCall
  private let selector: ReplicaSelector
  private var last: (topic: SessionTopic, name: Result<String, KafkaErrorCode>)?

  init(_ call: AnyKafkaCall) {
    self.call = call
    selector = ReplicaSelector.of(call)
  }

  mutating func name(of topic: SessionTopic) -> Result<String, KafkaErrorCode> {
    if let last, last.topic === topic { return last.name }
    let name: Result<String, KafkaErrorCode> = find(topic.name)
    last = (topic, name)
    return name
  }

  private func find(_ topic: SessionTopic.Name) -> Result<String, KafkaErrorCode> {
    guard let name = call.version >= 13 ? call.loop.core.topic(id: topic.id) : topic.text else {
      return .failure(call.loop.isLeading ? .unknownTopicId : .notLeaderOrFollower)
    }
    guard LogName.isValid(name) else { return .failure(.unknownTopicOrPartition) }
    guard call.authorize(.consume, on: name) else { return .failure(.topicAuthorizationFailed) }
    guard call.version >= 4 else { return .failure(.unsupportedVersion) }
    return selector.mayServe ? .success(name) : .failure(.notLeaderOrFollower)
  }
}
