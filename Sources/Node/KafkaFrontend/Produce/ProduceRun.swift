import KafkaWire
import LogAPI
import LogGroup
import LogOperations

/// One Produce request: authorizes its partitions, has their batches converted and appended step by step, and collects the
/// outcomes. The connection's next request starts when the last batch is submitted, which keeps their order.
final class ProduceRun {
  private struct Partition {
    let topic: String
    let index: Int32
    /// Nil if no log can have this topic and index.
    let log: String?
    let batch: ArraySlice<UInt8>
    var outcome: Result<UInt64, BatchRefusal>?
  }

  /// Whether the request is converted on the event loop.
  let isSmall: Bool
  private let request: KafkaProduceRequest
  private let call: KafkaCall<KafkaProduceResponse>
  private let window: ProduceWindow
  private let order: ProduceOrder
  private var partitions: [Partition] = []
  /// The first partition that is neither refused nor submitted.
  private var next = 0
  private var unsettled: Int
  private var expandedBytes = 0
  /// The size for which a step reserves memory. Rises to the limit if a batch is larger.
  private var batchBytes: Int

  init(
    _ request: KafkaProduceRequest, _ call: KafkaCall<KafkaProduceResponse>, _ window: ProduceWindow
  ) {
    (self.request, self.call, self.window) = (request, call, window)
    order = call.connectionState(ProduceOrder.self) { ProduceOrder() }
    let batches: [ArraySlice<UInt8>] = request.topicData.flatMap(\.partitionData).map {
      $0.records ?? []
    }
    unsettled = batches.count
    let bytes = batches.reduce(0) { $0 + $1.count + ProduceLimits.bytesOfPartition }
    isSmall =
      bytes <= ProduceLimits.inlineBytes && !batches.contains { BatchConverter.isCompressed($0) }
    batchBytes = min(ProduceLimits.batchBytes, max(2 << 20, 4 * bytes))
  }

  var isSettled: Bool { unsettled == 0 }
  var isOver: Bool { call.isOver }
  var callerName: String { call.callerName }

  func start() {
    order.add(self)
    call.holdLaterRequests()
    call.onCancel = { [self] in window.cancel(self) }
    call.map(request.topicData) { topic -> [Partition] in
      topic.partitionData.map {
        Partition(
          topic: topic.name, index: $0.index, log: LogName.partition($0.index, of: topic.name),
          batch: $0.records ?? [])
      }
    } then: { [self] topics in
      partitions = Array(topics.joined())
      window.enqueue(self)
    }
  }

  // MARK: Appending

  /// Called by the window when it is this request's turn.
  func convertNext() {
    let (loop, end) = (call.loop, min(partitions.count, next + ProduceLimits.stepPartitions))
    let step = ProduceStep(
      admitted(next..<end), before: end, by: call.subject,
      BatchConverter.Limits(
        batchBytes: batchBytes, recordBytes: loop.core.limits.recordBytes,
        timestamp: loop.core.validator.latestTimestamp))
    guard !step.isEmpty else {
      return end == partitions.count ? converted(step) : call.runFairly { self.converted(step) }
    }
    guard !isSmall else {
      step.convert(into: loop.service.appender.sequencedBatch())
      return converted(step)
    }
    guard call.reserve(step.maxMemory) else {
      step.refuseAll(.later("the server has no memory for the batch at the moment"))
      return converted(step)
    }
    let batch = loop.service.appender.detachedSequencedBatch()
    call.inBackground {
      step.convert(into: batch)
    } then: { [self] in
      call.release(max(0, step.maxMemory - step.storedBytes))
      if !batch.isEmpty { loop.service.appender.submit(batch) }
      converted(step)
    }
  }

  /// Refuses the partitions whose batches need not be read, and returns the others.
  private func admitted(_ places: Range<Int>) -> [ProduceStep.Input] {
    let common = refusalOfAll
    var checked: (topic: String, isAllowed: Bool)?
    return places.compactMap { place in
      let partition = partitions[place]
      guard partition.outcome == nil else { return nil }
      guard let log = partition.log else {
        settle(place, .failure(.init(.unknownTopicOrPartition, "no partition can have this name")))
        return nil
      }
      if checked?.topic != partition.topic {
        checked = (partition.topic, call.authorize(.produce, on: partition.topic))
      }
      guard let refusal = checked?.isAllowed == true ? common : Self.denial else {
        return ProduceStep.Input(place: place, log: LogName.stored(log), batch: partition.batch)
      }
      settle(place, .failure(refusal))
      return nil
    }
  }

  private static let denial = BatchRefusal(
    .topicAuthorizationFailed, "the access rules do not allow this client to produce to the topic")

  private var refusalOfAll: BatchRefusal? {
    if call.version < 3 { return .init(.unsupportedVersion, "Produce needs version 3 or later") }
    if request.transactionalId?.isEmpty == false { return .transactional }
    guard (-1...1).contains(request.acks) else {
      return .init(.invalidRequiredAcks, "acks must be -1, 0 or 1, not \(request.acks)")
    }
    guard call.loop.isLeading else { return .later("this server does not lead") }
    guard expandedBytes >= ProduceLimits.expandedBytes else { return nil }
    var refusal: BatchRefusal = .later(
      "the request expands to more than \(ProduceLimits.expandedBytes) bytes")
    refusal.limit = "\(ProduceLimits.expandedBytes) bytes of a decompressed Kafka request"
    return refusal
  }

  private func converted(_ step: ProduceStep) {
    for (place, refusal) in step.refusals { settle(place, .failure(refusal)) }
    next = step.end
    expandedBytes += step.expandedBytes
    if step.needsMoreMemory { batchBytes = ProduceLimits.batchBytes }
    // Weak, so that the request's memory is freed if its connection closes.
    step.onOutcome = { [weak self, window] place, outcome, bytes in
      if let self {
        if !isSmall { call.release(bytes) }
        settle(place, outcome)
        order.answerSettled()
      }
      window.answered(bytes)
    }
    window.endTurn(of: self, submitted: step.storedBytes)
    guard next == partitions.count else { return window.enqueue(self) }
    call.admitLaterRequests()
    order.answerSettled()
  }

  private func settle(_ place: Int, _ outcome: Result<UInt64, BatchRefusal>) {
    if case .failure(let refusal) = outcome, let limit = refusal.limit {
      call.loop.core.limitReports.note(limit, reachedBy: call.subject)
    }
    partitions[place].outcome = outcome
    unsettled -= 1
  }

  // MARK: Answering

  private func refusal(_ place: Int) -> BatchRefusal? {
    if case .failure(let refusal)? = partitions[place].outcome { refusal } else { nil }
  }

  func hideSequenceErrors(with filter: inout SequenceErrorFilter) {
    for place in partitions.indices {
      guard let log = partitions[place].log, filter.hides(refusal(place)?.effect ?? .other, in: log)
      else { continue }
      partitions[place].outcome = .failure(.later("an earlier batch has to be sent again first"))
    }
  }

  func answer(orClose reason: String?) {
    if let reason { return call.closeConnection(reason) }
    guard request.acks != 0 else {
      // Only a closed connection makes such a client look for the leader.
      guard let refusal = partitions.indices.compactMap(refusal).first else {
        return call.finishSilently()
      }
      return call.closeConnection("a Produce request with acks=0 has failed: \(refusal.message)")
    }
    var rest = partitions[...]
    call.map(request.topicData) { [self] topic -> KafkaProduceResponse.Topic in
      defer { rest.removeFirst(topic.partitionData.count) }
      return KafkaProduceResponse.Topic(
        name: topic.name, partitionResponses: rest.prefix(topic.partitionData.count).map(response))
    } then: { [call] in
      call.respond(KafkaProduceResponse(responses: $0))
    }
  }

  private func response(_ partition: Partition) -> KafkaProduceResponse.Partition {
    var response = KafkaProduceResponse.Partition(index: partition.index)
    switch partition.outcome {
    case .success(let offset): response.baseOffset = Int64(offset)
    case .failure(let why): (response.errorCode, response.errorMessage) = (why.code, why.message)
    case nil: preconditionFailure("partition \(partition.index) is answered without an outcome")
    }
    // Without the log's start, the Java client repeats a batch of an unknown producer for ever.
    if response.errorCode == .none || response.errorCode == .unknownProducerId,
      let log = call.loop.core.log(topic: partition.topic, partition: partition.index)
    {
      response.logStartOffset = Int64(log.offsets.lowerBound)
    }
    return response
  }
}
