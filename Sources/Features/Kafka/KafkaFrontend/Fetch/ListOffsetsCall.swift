import CommitLog
import ReplicaAccess
import KafkaWire
import LogAPI
import LogOperations
import LogState

/// One ListOffsets request. Its answers are linearizable: a stale end would make a consumer repeat records.
final class ListOffsetsCall {
  private typealias Answer = KafkaListOffsetsResponse.Partition

  private static let latest: Int64 = -1
  private static let earliest: Int64 = -2
  private static let highestTimestamp: Int64 = -3
  /// Of tiered storage. Clients see one tier, also with a bucket.
  private static let earliestLocal: Int64 = -4
  private static let latestRemote: Int64 = -5
  private static let earliestPendingUpload: Int64 = -6

  private let request: KafkaListOffsetsRequest
  private let isolation: IsolationLevel
  private let call: KafkaCall<KafkaListOffsetsResponse>
  private var response = KafkaListOffsetsResponse()
  /// The searches that have not begun, with their places in `response`.
  private var searches: [(topic: Int, partition: Int, log: String, time: Int64, end: UInt64)] = []
  /// The remaining searches then do without it, so that the response waits for one timeout at most.
  private var hasBucketFailed: Bool = false

  init(
    _ request: KafkaListOffsetsRequest, _ isolation: IsolationLevel,
    _ call: KafkaCall<KafkaListOffsetsResponse>
  ) {
    (self.request, self.isolation, self.call) = (request, isolation, call)
  }

  func begin() {
    call.confirmLeadership(then: look)
  }

  private func look(unless failure: KafkaErrorCode?) {
    call.map(Array(request.topics.enumerated())) {
      [self] place, topic -> KafkaTopic<Answer> in
      let refusal = refusal(of: topic) ?? failure
      var answers: [Answer] = []
      for partition in topic.partitions {
        var answer = Answer { $0.partitionIndex = partition.partitionIndex }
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
        case Self.latest: answer.set(isolation.end(of: log))
        case Self.earliest, Self.earliestLocal:
          answer.set(log.offsets.lowerBound)
          let runner: any ReplicaAccess = call.loop.core.runner
          if let named = runner.log(id: log.id), runner.mayLackOldest(of: named) {
            searches.append((place, answers.count, log.name, Self.earliest, 0))
          }
        case Self.latestRemote, Self.earliestPendingUpload: break
        case Self.highestTimestamp, 0...:
          searches.append(
            (place, answers.count, log.name, partition.timestamp, isolation.end(of: log)))
        default: answer.errorCode = .unsupportedVersion
        }
      }
      return .init(name: topic.name, partitions: answers)
    } then: { [self] topics in
      response.topics = topics
      searchNext()
    }
  }

  /// A description has the ends of a log. A search by time looks at its records.
  private func refusal(of topic: KafkaTopic<KafkaListOffsetsRequest.Partition>) -> KafkaErrorCode? {
    guard LogName.isValid(topic.name) else { return .unknownTopicOrPartition }
    let isDescription = topic.partitions.allSatisfy {
      $0.timestamp < 0 && $0.timestamp != Self.highestTimestamp
    }
    let isAllowed =
      isDescription && call.permits(.describeLog, on: topic.name)
      || call.authorize(.findOffset, on: topic.name)
    return isAllowed ? nil : .topicAuthorizationFailed
  }

  /// One at a time, so that other reads get their turns at the disk.
  private func searchNext() {
    guard !call.isOver else { return }
    guard let (topic, partition, log, time, end) = searches.popLast() else {
      return call.respond(response, elements: response.topics.count)
    }
    guard time != Self.earliest else { return findStart(of: log, at: topic, partition) }
    _ = call.loop.service.query(nil, for: call.subject) {
      [core = call.loop.core, hasBucketFailed] (attempt) throws(OperationError)
        -> FindOffsetResponse in
      attempt.isFinal = hasBucketFailed
      guard time >= 0 else { return try core.findLatest(in: log, attempt) }
      var search = FindOffsetRequest()
      (search.log, search.timestampUnixNano) = (
        TopicPartition(log)?.explicitName ?? log, min(UInt64(time), .max / 1_000_000) * 1_000_000
      )
      return try core.findOffset(search, attempt)
    } then: { [self] result in
      if case .failure(.storage(.remote(_, false, _))) = result { hasBucketFailed = true }
      var answer = response.topics[topic].partitions[partition]
      switch result {
      case _ where !call.authorize(.findOffset, on: log):
        answer.errorCode = .topicAuthorizationFailed
      case .failure(let error): answer.errorCode = KafkaErrorCode(error)
      case .success(let found) where found.atEnd: answer.oldStyleOffsets = [Int64(found.offset)]
      case .success(let found) where isolation == .readCommitted && found.offset >= end: break
      case .success(let found):
        answer.set(found.offset)
        answer.timestamp = Int64(found.timestampUnixNano / 1_000_000)
      }
      response.topics[topic].partitions[partition] = answer
      searchNext()
    }
  }

  /// An event loop may get a start whose records this server lacks. A consumer would be sent back to it again and again.
  private func findStart(of log: String, at topic: Int, _ partition: Int) {
    _ = call.loop.service.query(nil, for: call.subject) {
      [core = call.loop.core] (_) throws(OperationError) -> UInt64 in
      try core.log(named: log).offsets.lowerBound
    } then: { [self] result in
      switch result {
      case .failure(let error):
        response.topics[topic].partitions[partition].errorCode = KafkaErrorCode(error)
      case .success(let start): response.topics[topic].partitions[partition].set(start)
      }
      searchNext()
    }
  }
}

extension KafkaListOffsetsResponse.Partition {
  fileprivate mutating func set(_ found: UInt64) {
    (offset, oldStyleOffsets) = (Int64(found), [Int64(found)])
  }
}
