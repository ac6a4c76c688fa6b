import CommitLog
import KafkaWire
import LogAPI
import LogOperations
import LogState

/// Builds and sends the response to a Fetch. It checks each topic again: rules and leader may have changed while the call waited.
final class FetchResponder {
  private typealias Answer = KafkaFetchResponse.Partition

  private let call: KafkaCall<KafkaFetchResponse>
  private let session: FetchSession
  /// The partitions that were read, and their records, by `SessionPartition.seen.place`.
  private let reads: [PartitionSource.Partition]
  private var batches: [KafkaBatchBuilder]
  /// That of all partitions.
  private let failure: KafkaErrorCode?
  private var topics: FetchedTopics

  init(
    _ call: KafkaCall<KafkaFetchResponse>, _ session: FetchSession,
    reads: [PartitionSource.Partition],
    batches: consuming [KafkaBatchBuilder], failure: KafkaErrorCode?
  ) {
    (self.call, self.session, self.reads, self.failure) = (call, session, reads, failure)
    self.batches = batches
    topics = FetchedTopics(call)
  }

  /// - Parameter isFull: whether a partition is reported even if nothing has changed.
  func respond(with partitions: [SessionPartition], isFull: Bool) {
    call.map(partitions, answer) { [self] answers in
      var response: KafkaFetchResponse = KafkaFetchResponse { $0.sessionId = session.id }
      var (last, count): (SessionTopic?, Int) = (nil, 0)
      let selector: ReplicaSelector = ReplicaSelector.of(call)
      for (partition, own) in zip(partitions, answers) {
        var answer: Answer = own
        let isSentAway: Bool = selector.amend(&answer, for: partition)
        let isUnserved: Bool = isSentAway || answer.errorCode != .none
        if isUnserved { session.makeDue(partition) }
        let before: (Int64, Int64, Int64) = exchange(
          &partition.reported,
          with: (answer.logStartOffset, answer.lastStableOffset, answer.highWatermark))
        guard
          isFull || isUnserved || !answer.records.isEmpty
            || before != partition.reported
        else { continue }
        if exchange(&last, with: partition.topic) !== partition.topic {
          response.responses.append(
            .init { ($0.topic, $0.topicId) = (partition.topic.name.text, partition.topic.name.id) })
        }
        response.responses[response.responses.count - 1].partitions.append(answer)
        count += 1
      }
      call.respond(response, elements: count)
    }
  }

  private func answer(_ partition: SessionPartition) -> Answer {
    var answer: Answer = Answer { $0.partitionIndex = partition.asked.partition }
    let place: Int? = partition.seen.request == session.request ? partition.seen.place : nil
    let log: LogHandle
    do { log = try self.log(of: partition, read: place.map { reads[$0] }) } catch {
      answer.errorCode = error
      return answer
    }
    (answer.logStartOffset, answer.highWatermark) = (
      Int64(log.offsets.lowerBound), Int64(log.offsets.upperBound)
    )
    // `abortedTransactions` stays empty, because an abort removes its records.
    answer.lastStableOffset = Int64(log.stableEnd)
    guard let place else { return answer }
    // Kafka names the epoch in which a batch was written. The current one says as well which records the consumer has read.
    answer.records = batches[place].finish(leaderEpoch: log.leaderEpochs.current) {
      CRC32C.checksum($0)
    }
    // The records before a failure are sent first. The next request meets it again.
    if answer.records.isEmpty, let error = reads[place].failure {
      answer.errorCode = KafkaErrorCode(error)
    }
    return answer
  }

  /// The log as it was read or, if it was not, as it is now.
  private func log(of partition: SessionPartition, read: PartitionSource.Partition?)
    throws(KafkaErrorCode) -> LogHandle
  {
    let topic: String = try topics.name(of: partition.topic).get()
    if let failure { throw failure }
    var log: LogHandle? = read?.log
    if read == nil {
      log =
        partition.watchedLog.flatMap(call.loop.core.log(id:))
        ?? call.loop.core.log(topic: topic, partition: partition.asked.partition)
    }
    guard let log else {
      if let error = read?.failure { throw KafkaErrorCode(error) }
      // Without a read, this server may be behind, unless it has seen the deletion.
      let isMissing: Bool =
        partition.watchedLog != nil
        || LogName.partition(partition.asked.partition, of: topic) == nil
      throw isMissing ? .unknownTopicOrPartition : .notLeaderOrFollower
    }
    if let stale = partition.staleness(in: log) { throw stale }
    return log
  }
}
