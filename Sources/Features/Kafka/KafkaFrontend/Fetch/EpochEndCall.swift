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
    call.map(request.topics) { topic -> KafkaTopic<Answer> in
      let refusal: KafkaErrorCode? = refusal(of: topic.name) ?? failure
      return topic.map { asked in
        var answer: Answer = Answer { $0.partition = asked.partition }
        if refusal == nil,
          let log = call.loop.core.log(topic: topic.name, partition: asked.partition)
        {
          complete(&answer, asked, log)
        } else {
          answer.errorCode = refusal ?? .unknownTopicOrPartition
        }
        return answer
      }
    } then: { topics in
      call.respond(KafkaOffsetForLeaderEpochResponse { $0.topics = topics }, elements: topics.count)
    }
  }

  private func refusal(of topic: String) -> KafkaErrorCode? {
    guard LogName.isValid(topic) else { return .unknownTopicOrPartition }
    let isAllowed: Bool =
      call.permits(.describeLog, on: topic) || call.authorize(.consume, on: topic)
    return isAllowed ? nil : .topicAuthorizationFailed
  }

  private func complete(
    _ answer: inout Answer, _ asked: KafkaOffsetForLeaderEpochRequest.Partition, _ log: LogHandle
  ) {
    let epochs: LeaderEpochs = log.leaderEpochs
    if let stale = KafkaErrorCode(leaderEpoch: asked.currentLeaderEpoch, current: epochs.current) {
      return answer.errorCode = stale
    }
    guard asked.leaderEpoch <= epochs.current else {
      return answer.errorCode = .unknownLeaderEpoch
    }
    // Before the start, the consumer would apply `auto.offset.reset`, and perhaps skip to the end.
    let end: UInt64 = max(
      log.offsets.lowerBound, epochs.firstLost(since: asked.leaderEpoch) ?? log.offsets.upperBound)
    (answer.leaderEpoch, answer.endOffset) = (asked.leaderEpoch, Int64(end))
  }
}
