import ClusterProtocol
import ReplicaAccess
import KafkaWire
import LogAPI
import LogOperations
import LogState

/// Answers DescribeProducers, on any server.
enum ProducerListing {
  private typealias Partition = KafkaDescribeProducersResponse.Partition
  private typealias Producer = KafkaDescribeProducersResponse.Producer

  /// Memory for a partition or a producer, and its encoding.
  private static let itemBytes: Int = 80

  static func describe(
    _ request: KafkaDescribeProducersRequest, _ call: KafkaCall<KafkaDescribeProducersResponse>
  ) {
    guard call.admit(partitionCounts: request.topics.map(\.partitions.count)) else { return }
    call.map(request.topics) { topic -> KafkaErrorCode? in
      guard LogName.isValid(topic.name) else { return .invalidTopicException }
      return call.authorize(.consume, on: topic.name) ? nil : .topicAuthorizationFailed
    } then: { refusals in
      call.respondFromRead(or: { _ in
        response(to: request, refusals) { _, _ in .failure(.notLeaderOrFollower) }
      }) { [core = call.loop.core] in
        await read(request, refusals, core)
      }
    }
  }

  private static func read(
    _ request: KafkaDescribeProducersRequest, _ refusals: [KafkaErrorCode?], _ core: LogServiceCore
  ) async -> (response: KafkaDescribeProducersResponse, bytes: Int)? {
    guard await core.runner.linearizableEnd() != nil,
      let (sequences, logs) = await core.runner.readState({ ($0.sequences, $0.logs) })
    else { return nil }
    // Each partition once, so that a response is no larger than all producers.
    var seen: Set<UInt64> = []
    var count: Int = request.topics.reduce(0) { $0 + $1.partitions.count }
    let answer: KafkaDescribeProducersResponse = response(to: request, refusals) { topic, index in
      guard let log = core.log(topic: topic, partition: index) else {
        return .failure(.unknownTopicOrPartition)
      }
      guard seen.insert(log.id).inserted else { return .failure(.invalidRequest) }
      let found: [ProducerSequence] = sequences.producers(in: log.id, limit: .max)
      count += found.count
      return .success(found.map { description(of: $0, logs) })
    }
    return (response: answer, bytes: count * itemBytes)
  }

  /// - Parameter refusals: for each topic.
  private static func response(
    to request: KafkaDescribeProducersRequest, _ refusals: [KafkaErrorCode?],
    _ producers: (_ topic: String, _ partition: Int32) -> Result<[Producer], KafkaErrorCode>
  ) -> KafkaDescribeProducersResponse {
    var response: KafkaDescribeProducersResponse = KafkaDescribeProducersResponse()
    for (topic, refusal) in zip(request.topics, refusals) {
      let answers: KafkaTopic<Partition> = topic.map { index in
        var answer: Partition = Partition {
          ($0.partitionIndex, $0.errorCode) = (index, refusal ?? KafkaErrorCode.none)
        }
        guard refusal == nil else { return answer }
        switch producers(topic.name, index) {
        case .success(let found): answer.activeProducers = found
        case .failure(let code): answer.errorCode = code
        }
        return answer
      }
      response.topics.append(answers)
    }
    return response
  }

  private static func description(of found: ProducerSequence, _ logs: LogTable) -> Producer {
    var new: Producer = Producer()
    (new.producerId, new.producerEpoch) = (
      Int64(clamping: found.key.producer), Int32(clamping: found.epoch)
    )
    new.lastSequence = Int32(truncatingIfNeeded: found.next(in: found.epoch) &- 1) & Int32.max
    guard let offset = logs.firstOpenOffset(of: found.key.producer, in: found.key.log),
      let open = logs.transactions[producer: found.key.producer]
    else { return new }
    // The time of the last batch is not stored. Tools use it for the age of an open transaction.
    (new.currentTxnStartOffset, new.lastTimestamp) = (
      Int64(offset), Int64(open.head.started / 1_000_000)
    )
    return new
  }
}
