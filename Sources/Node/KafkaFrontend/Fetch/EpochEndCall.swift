import KafkaWire
import LogAPI
import LogOperations
import LogState
import Logging

/// One OffsetForLeaderEpoch request. A consumer goes back to the end of its epoch if it has read further, so the answers are
/// linearizable.
struct EpochEndCall {
  private typealias Answer = KafkaOffsetForLeaderEpochResponse.Partition

  /// Clients repeat a refused request twice a second.
  private final class Warning: KafkaConnectionState {
    var isLogged: Bool = false

    func closed() {}
  }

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
    guard !call.isOver else { return }
    var response: KafkaOffsetForLeaderEpochResponse = .init()
    for topic in request.topics {
      let refusal: KafkaErrorCode? = refusal(of: topic.topic) ?? failure
      let answers: [Answer] = topic.partitions.map { asked in
        guard refusal == nil,
          let log = call.loop.core.log(topic: topic.topic, partition: asked.partition)
        else {
          return Answer(errorCode: refusal ?? .unknownTopicOrPartition, partition: asked.partition)
        }
        return answer(asked, log)
      }
      response.topics.append(.init(topic: topic.topic, partitions: answers))
    }
    call.respond(response)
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
    var answer: Answer = Answer(partition: asked.partition, leaderEpoch: asked.leaderEpoch)
    switch epochs.end(of: asked.leaderEpoch) {
    case .open: answer.endOffset = Int64(log.offsets.upperBound)
    // Before the start, the consumer would apply `auto.offset.reset`, and perhaps skip to the end.
    case .before(let end): answer.endOffset = Int64(max(end, log.offsets.lowerBound))
    case .unknown:
      // Any offset could skip or repeat records. After an error, consumers keep their position and wait.
      warn(of: asked.leaderEpoch, in: log.name)
      return Answer(errorCode: .offsetOutOfRange, partition: asked.partition)
    }
    return answer
  }

  private func warn(of epoch: Int32, in log: String) {
    guard !exchange(&call.connectionState(Warning.self, Warning.init).isLogged, with: true) else {
      return
    }
    call.loop.logger.warning(
      "a Kafka consumer's leader epoch is unknown after a restore",
      metadata: [
        "log": "\(log)", "leader_epoch": "\(epoch)", "subject": "\(call.subject)",
        "peer": "\(call.clientHost)",
        "client_id": "\(PortLog.shortened(call.clientId))",
      ])
  }
}
