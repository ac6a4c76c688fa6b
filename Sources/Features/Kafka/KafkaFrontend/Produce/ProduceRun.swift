import KafkaWire
import LogAPI
import Replication
import LogOperations
import LogState

/// One Produce request: authorizes its partitions, has their batches converted and appended step by step, and collects the
/// outcomes. The connection's next request starts when the last batch is submitted, which keeps their order.
final class ProduceRun {
  private struct Partition {
    let topic: String
    let index: Int32
    /// Nil if no log can have this topic and index.
    let log: String?
    let batch: ArraySlice<UInt8>
    /// As the batch states it, before it is validated.
    var stamp: ProducerStamp?
    var isOldest: Bool = false
    /// Set for a topic with LogAppendTime, in milliseconds. A repeat is answered with it.
    var arrival: Int64?
    var outcome: ProduceStep.Outcome?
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
  private let maxExpandedBytes: Int
  /// The size for which a step reserves memory. Rises to the limit if a batch is larger.
  private var batchBytes: Int

  init(
    _ request: KafkaProduceRequest, _ call: KafkaCall<KafkaProduceResponse>, _ window: ProduceWindow
  ) {
    (self.request, self.call, self.window) = (request, call, window)
    order = call.connectionState(ProduceOrder.self) { ProduceOrder(call.connectionMemory) }
    let batches: [ArraySlice<UInt8>] = request.topics.flatMap { $0.partitions }.map {
      $0.records ?? []
    }
    unsettled = batches.count
    let bytes = batches.reduce(0) { $0 + $1.count + ProduceLimits.bytesOfPartition }
    isSmall =
      bytes <= ProduceLimits.inlineBytes && !batches.contains { KafkaBatch.isCompressed($0) }
    maxExpandedBytes = max(ProduceLimits.expandedBytes, 2 * bytes)
    batchBytes = min(ProduceLimits.batchBytes, max(2 << 20, 4 * bytes))
  }

  var isSettled: Bool { unsettled == 0 }
  var isOver: Bool { call.isOver }
  var callerName: String { call.callerName }

  func start() {
    order.add(self)
    call.holdLaterRequests()
    call.onCancel = { [self] in window.cancel(self) }
    call.map(request.topics) { [self] topic -> [Partition] in
      topic.partitions.map { arrived($0, of: topic.name) }
    } then: { [self] topics in
      partitions = Array(topics.joined())
      window.enqueue(self)
    }
  }

  private func arrived(_ data: KafkaProduceRequest.Partition, of topic: String) -> Partition {
    var new: Partition = Partition(
      topic: topic, index: data.index, log: LogName.partition(data.index, of: topic),
      batch: data.records ?? [])
    guard let log = new.log, let (id, epoch, sequence, count) = KafkaBatch.producer(of: new.batch),
      id >= 0, epoch >= 0, sequence >= 0
    else { return new }
    let stamp: ProducerStamp = ProducerStamp(
      id: UInt64(id), epoch: UInt32(epoch), sequence: UInt64(sequence))
    (new.stamp, new.isOldest) = (
      stamp, order.arrived(stamp, count: UInt32(clamping: count), for: log)
    )
    return new
  }

  // MARK: Appending

  /// Called by the window when it is this request's turn.
  func convertNext() {
    let (loop, end) = (call.loop, min(partitions.count, next + ProduceLimits.stepPartitions))
    let step = ProduceStep(
      admitted(next..<end), before: end, by: call.subject,
      in: request.transactionalId.flatMap(KafkaGroupName.escaping(_:)),
      maxBatchBytes: batchBytes, isTracing: loop.core.tracer != nil)
    guard !step.isEmpty else {
      return end == partitions.count ? converted(step) : call.runFairly { self.converted(step) }
    }
    guard !isSmall else {
      let batch: AppendBatch = loop.service.appender.sequencedBatch()
      step.convert(into: batch)
      trace(step, in: batch)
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
      trace(step, in: batch)
      converted(step)
    }
  }

  /// Refuses the partitions whose batches need not be read, and returns the others.
  private func admitted(_ places: Range<Int>) -> [ProduceStep.Input] {
    let common = refusalOfAll
    // The rules are nil if the topic is denied.
    var checked: (topic: String, rules: BatchRules?)?
    return places.compactMap { place in
      let partition = partitions[place]
      guard partition.outcome == nil else { return nil }
      guard let log = partition.log else {
        settle(place, .failure(.init(.unknownTopicOrPartition, "no partition can have this name")))
        return nil
      }
      if checked?.topic != partition.topic {
        let isAllowed: Bool = call.authorize(.produce, on: partition.topic)
        checked = (
          partition.topic, isAllowed ? BatchRules(of: partition.topic, call.loop.core) : nil
        )
      }
      guard let rules = checked?.rules, common == nil else {
        settle(place, .failure(checked?.rules == nil ? Self.denial : common ?? Self.denial))
        return nil
      }
      partitions[place].arrival = rules.hasAppendTimes ? rules.now : nil
      return ProduceStep.Input(
        place: place, log: LogName.stored(log), batch: partition.batch, rules: rules,
        isOldest: partition.isOldest)
    }
  }

  private func trace(_ step: ProduceStep, in batch: AppendBatch) {
    for (request, contexts) in step.traces {
      call.loop.service.appender.trace(
        request, of: batch, contexts, by: call.subject, call: call.span)
    }
  }

  private static let denial = BatchRefusal(
    .topicAuthorizationFailed, "the access rules do not allow this client to produce to the topic")

  private var refusalOfAll: BatchRefusal? {
    if call.version < 3 { return .init(.unsupportedVersion, "Produce needs version 3 or later") }
    if let id = request.transactionalId, !id.isEmpty,
      let (code, message) = call.refusal(ofTransactionID: id)
    {
      return BatchRefusal(code, message)
    }
    guard (-1...1).contains(request.acks) else {
      return .init(.invalidRequiredAcks, "acks must be -1, 0 or 1, not \(request.acks)")
    }
    guard call.loop.isLeading else { return .later("this server does not lead") }
    guard expandedBytes >= maxExpandedBytes else { return nil }
    var refusal: BatchRefusal = .later(
      "the request expands to more than \(maxExpandedBytes) bytes")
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

  private func settle(_ place: Int, _ outcome: ProduceStep.Outcome) {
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

  func hideSequenceErrors() {
    for place in partitions.indices {
      guard let log = partitions[place].log,
        order.hides(refusal(place), of: partitions[place].stamp, in: log)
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
    call.map(request.topics) { [self] topic -> KafkaTopic<KafkaProduceResponse.Partition> in
      defer { rest.removeFirst(topic.partitions.count) }
      return KafkaTopic(
        name: topic.name, partitions: rest.prefix(topic.partitions.count).map(response))
    } then: { [self] topics in
      call.respond(KafkaProduceResponse { $0.topics = topics }, elements: partitions.count)
    }
  }

  private func response(_ partition: Partition) -> KafkaProduceResponse.Partition {
    var response = KafkaProduceResponse.Partition { $0.index = partition.index }
    switch partition.outcome {
    case .success(let (offset, time)):
      response.baseOffset = Int64(offset)
      if let arrival = partition.arrival {
        response.logAppendTimeMs = time == 0 ? arrival : Int64(time / 1_000_000)
      }
    case .failure(let why):
      (response.errorCode, response.errorMessage) = (why.code, why.message)
      response.recordErrors = why.recordErrors
    case nil: preconditionFailure("partition \(partition.index) is answered without an outcome")
    }
    if response.errorCode == .none,
      let log = call.loop.core.log(topic: partition.topic, partition: partition.index)
    {
      response.logStartOffset = Int64(log.offsets.lowerBound)
    }
    return response
  }
}
