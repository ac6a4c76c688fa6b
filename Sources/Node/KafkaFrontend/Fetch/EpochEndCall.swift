import KafkaWire
import LogAPI
import LogOperations
import LogState

/// One OffsetForLeaderEpoch request. A consumer goes back to the end of its epoch if it has read further, so the answers are
/// linearizable.
struct EpochEndCall {
  private typealias Answer = KafkaOffsetForLeaderEpochResponse.Partition

  private let request: KafkaOffsetForLeaderEpochRequest
  private let call: KafkaCall<KafkaOffsetForLeaderEpochResponse>

  init(
    _ request: KafkaOffsetForLeaderEpochRequest,
    _ call: KafkaCall<KafkaOffsetForLeaderEpochResponse>
  ) {
    (self.request, self.call) = (request, call)
  }

  func begin() { call.confirmLeadership(then: respond) }

  private func respond(unless failure: KafkaErrorCode?) {
    call.map(request.topics) { topic -> KafkaOffsetForLeaderEpochResponse.Topic in
      let refusal: KafkaErrorCode? = refusal(of: topic.topic) ?? failure
      let answers: [Answer] = topic.partitions.map { asked in
        guard refusal == nil,
          let log = call.loop.core.log(topic: topic.topic, partition: asked.partition)
        else {
          return Answer(errorCode: refusal ?? .unknownTopicOrPartition, partition: asked.partition)
        }
        return answer(asked, log)
      }
      return .init(topic: topic.topic, partitions: answers)
    } then: {
      call.respond(KafkaOffsetForLeaderEpochResponse(topics: $0))
    }
  }

  private func refusal(of topic: String) -> KafkaErrorCode? {
    guard LogName.isValid(topic) else { return .unknownTopicOrPartition }
    let isAllowed: Bool =
      call.permits(.describeLog, on: topic) || call.authorize(.consume, on: topic)
    return isAllowed ? nil : .topicAuthorizationFailed
  }

  private func answer(_ asked: KafkaOffsetForLeaderEpochRequest.Partition, _ log: LogHandle)
    -> Answer
  {
    let epochs: LeaderEpochs = log.leaderEpochs
    if let stale = KafkaErrorCode(leaderEpoch: asked.currentLeaderEpoch, current: epochs.current) {
      return Answer(errorCode: stale, partition: asked.partition)
    }
    guard asked.leaderEpoch <= epochs.current else {
      return Answer(errorCode: .unknownLeaderEpoch, partition: asked.partition)
    }
    // Before the start, the consumer would apply `auto.offset.reset`, and perhaps skip to the end.
    let end: UInt64 = max(
      log.offsets.lowerBound, epochs.firstLost(since: asked.leaderEpoch) ?? log.offsets.upperBound)
    return Answer(partition: asked.partition, leaderEpoch: asked.leaderEpoch, endOffset: Int64(end))
  }
}
