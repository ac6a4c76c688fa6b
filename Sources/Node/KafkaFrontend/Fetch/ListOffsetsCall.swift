import KafkaWire
import LogAPI
import LogOperations
import LogState

/// One ListOffsets request. Its answers are linearizable: a stale end would make a consumer repeat records.
final class ListOffsetsCall {
  private typealias Answer = KafkaListOffsetsResponse.Partition

  private static let latest: Int64 = -1
  private static let earliest: Int64 = -2

  private let request: KafkaListOffsetsRequest
  private let call: KafkaCall<KafkaListOffsetsResponse>
  private var response = KafkaListOffsetsResponse()
  /// The searches by time that have not begun, with their places in `response`.
  private var searches: [(topic: Int, partition: Int, request: FindOffsetRequest)] = []

  init(_ request: KafkaListOffsetsRequest, _ call: KafkaCall<KafkaListOffsetsResponse>) {
    (self.request, self.call) = (request, call)
  }

  func begin() {
    call.confirmLeadership(then: look)
  }

  private func look(unless failure: KafkaErrorCode?) {
    call.map(Array(request.topics.enumerated())) {
      [self] place, topic -> KafkaListOffsetsResponse.Topic in
      let refusal = refusal(of: topic) ?? failure
      var answers: [Answer] = []
      for partition in topic.partitions {
        var answer = Answer(partitionIndex: partition.partitionIndex)
        defer { answers.append(answer) }
        guard refusal == nil,
          let log = call.loop.core.log(topic: topic.name, partition: partition.partitionIndex)
        else {
          answer.errorCode = refusal ?? .unknownTopicOrPartition
          continue
        }
        answer.leaderEpoch = log.leaderEpochs.current
        if let stale = KafkaErrorCode(
          leaderEpoch: partition.currentLeaderEpoch, current: answer.leaderEpoch)
        {
          answer.errorCode = stale
          continue
        }
        switch partition.timestamp {
        case Self.latest: answer.set(log.offsets.upperBound)
        case Self.earliest: answer.set(log.offsets.lowerBound)
        case ..<0: answer.errorCode = .unsupportedVersion
        default:
          var search = FindOffsetRequest()
          search.log = log.name
          search.timestampUnixNano = min(UInt64(partition.timestamp), .max / 1_000_000) * 1_000_000
          searches.append((place, answers.count, search))
        }
      }
      return .init(name: topic.name, partitions: answers)
    } then: { [self] topics in
      response.topics = topics
      searchNext()
    }
  }

  /// A description has the ends of a log. A search by time looks at its records.
  private func refusal(of topic: KafkaListOffsetsRequest.Topic) -> KafkaErrorCode? {
    guard LogName.isValid(topic.name) else { return .unknownTopicOrPartition }
    let isDescription = topic.partitions.allSatisfy { $0.timestamp < 0 }
    let isAllowed =
      isDescription && call.permits(.describeLog, on: topic.name)
      || call.authorize(.findOffset, on: topic.name)
    return isAllowed ? nil : .topicAuthorizationFailed
  }

  /// One at a time, so that other reads get their turns at the disk.
  private func searchNext() {
    guard !call.isOver else { return }
    guard let (topic, partition, search) = searches.popLast() else { return call.respond(response) }
    _ = call.loop.service.query(nil, for: call.subject) {
      [core = call.loop.core] () throws(OperationError) in
      try core.findOffset(search)
    } then: { [self] result in
      var answer = response.topics[topic].partitions[partition]
      switch result {
      case _ where !call.authorize(.findOffset, on: search.log):
        answer.errorCode = .topicAuthorizationFailed
      case .failure(let error): answer.errorCode = KafkaErrorCode(error)
      case .success(let found) where found.atEnd: answer.oldStyleOffsets = [Int64(found.offset)]
      case .success(let found):
        answer.set(found.offset)
        answer.timestamp = Int64(found.timestampUnixNano / 1_000_000)
      }
      response.topics[topic].partitions[partition] = answer
      searchNext()
    }
  }
}

extension KafkaListOffsetsResponse.Partition {
  fileprivate mutating func set(_ found: UInt64) {
    (offset, oldStyleOffsets) = (Int64(found), [Int64(found)])
  }
}
