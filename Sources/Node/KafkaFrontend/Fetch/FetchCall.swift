import CommitLog
import KafkaWire
import LogAPI
import LogOperations
import LogState
import NIOCore

/// One Fetch request. It converts records as they are read, and responds when it has enough or has waited long enough.
final class FetchCall {
  /// What the response has of one partition of the source.
  private struct Output {
    let topic: Int
    let partition: Int
    /// As far as the client knows.
    let currentLeaderEpoch: Int32
    var batch = KafkaBatchBuilder()
    var reservedBytes = 0
  }

  /// Upper limits for what a request asks for. Clients accept a smaller or earlier response.
  static let limit = (maxBytes: 8 << 20, minBytes: 1 << 20, waitMs: Int64(30_000))
  /// Memory for the state of one partition, in bytes.
  private static let partitionBytes = 512
  /// After reading for so long, the call lets the event loop's other work go on.
  private static let turn = TimeAmount.milliseconds(2)
  /// Delay of an empty response for lack of memory, so that the client does not spin.
  private static let memoryPause = TimeAmount.milliseconds(50)

  private let call: KafkaCall<KafkaFetchResponse>
  private let deliver: (KafkaFetchResponse) -> Void
  private let session: ReadSession<PartitionSource>
  private let minBytes: Int
  private let deadline: NIODeadline
  private var response = KafkaFetchResponse()
  /// In the order of the source's partitions.
  private var outputs: [Output] = []
  private var bytes = 0
  private var lacksMemory = false
  private var timer: Scheduled<Void>?

  init(
    _ request: KafkaFetchRequest, _ call: KafkaCall<KafkaFetchResponse>,
    then deliver: @escaping (KafkaFetchResponse) -> Void
  ) {
    var (wanted, names) = ([PartitionSource.Partition](), Set<String>())
    var hasRefusal = false
    for topic in request.topics {
      let refusal = Self.refusal(of: topic.topic, call)
      var answers: [KafkaFetchResponse.Partition] = []
      for partition in topic.partitions {
        guard refusal == nil, let name = LogName.partition(partition.partition, of: topic.topic)
        else {
          answers.append(
            .init(
              partitionIndex: partition.partition, errorCode: refusal ?? .unknownTopicOrPartition))
          hasRefusal = true
          continue
        }
        guard names.insert(name).inserted else { continue }
        // A negative offset becomes one beyond any log's end.
        wanted.append(
          .init(
            name, from: UInt64(bitPattern: partition.fetchOffset),
            maxBytes: Int(partition.partitionMaxBytes) - KafkaBatch.headerBytes))
        outputs.append(
          Output(
            topic: response.responses.count, partition: answers.count,
            currentLeaderEpoch: partition.currentLeaderEpoch))
        answers.append(.init(partitionIndex: partition.partition))
      }
      response.responses.append(.init(topic: topic.topic, partitions: answers))
    }
    (self.call, self.deliver) = (call, deliver)
    minBytes = hasRefusal || wanted.isEmpty ? 0 : min(Int(request.minBytes), Self.limit.minBytes)
    deadline = .now() + .milliseconds(max(0, min(Int64(request.maxWaitMs), Self.limit.waitMs)))
    var context = ReadContext(call.loop.service, subject: call.subject, address: call.clientHost)
    context.runFairly = call.runFairly
    let maxBytes = min(Int(request.maxBytes), Self.limit.maxBytes) - KafkaBatch.headerBytes
    session = ReadSession(PartitionSource(wanted, maxBytes: maxBytes, context))
  }

  func begin() {
    call.onCancel = close
    call.onDrain = { self.respond() }
    lacksMemory = !call.reserve(outputs.count * Self.partitionBytes)
    session.open { [self] event in
      switch event {
      case .ready: read()
      case .tick: break
      case .failed(let error): respond(KafkaErrorCode(error))
      }
    }
  }

  static func refusal(of topic: String, _ call: KafkaCall<KafkaFetchResponse>)
    -> KafkaErrorCode?
  {
    guard LogName.isValid(topic) else { return .unknownTopicOrPartition }
    guard call.authorize(.consume, on: topic) else { return .topicAuthorizationFailed }
    guard call.version >= 4 else { return .unsupportedVersion }
    return call.loop.isLeading ? nil : .notLeaderOrFollower
  }

  private func read() {
    let end = NIODeadline.now() + Self.turn
    do throws(OperationError) {
      while !lacksMemory {
        switch try session.read(take) {
        case .more:
          if .now() >= end { return call.runFairly(read) }
        case .pending:
          // Without a record, the call waits for the disk however long that takes. Otherwise it might never get one.
          guard bytes > 0, !call.isOver else { return }
          return schedule(at: deadline) { self.respond() }
        case .atEnd where bytes < minBytes && .now() < deadline:
          session.wait()
          session.stayOpen()
          return schedule(at: deadline) { self.respond() }
        case .atEnd, .finished: return respond()
        }
      }
    } catch {
      return respond(KafkaErrorCode(error))
    }
    guard bytes == 0 else { return respond() }
    schedule(at: .now() + Self.memoryPause) { self.respond() }
  }

  private func schedule(at time: NIODeadline, _ work: @escaping () -> Void) {
    timer?.cancel()
    timer = call.loop.eventLoop.assumeIsolated().scheduleTask(deadline: time, work)
  }

  private func take(_ batch: PartitionSource.Batch) {
    guard case .stored(let run) = batch.records.records else {
      preconditionFailure("a Fetch has no filter")
    }
    let (place, before) = (batch.place, outputs[batch.place].batch.byteCount)
    let needed = max(before, KafkaBatch.headerBytes) + run.bytes.count
    if case let reserved = outputs[place].reservedBytes, needed > reserved {
      // A builder doubles its memory when it is full.
      let sizes =
        before == 0
        ? [KafkaBatch.headerBytes + batch.expectedBytes, needed] : [max(needed, 2 * reserved)]
      guard let size = sizes.first(where: { call.reserve($0 - reserved) }) else {
        return lacksMemory = true
      }
      outputs[place].reservedBytes = size
      if before == 0 { outputs[place].batch = KafkaBatchBuilder(capacity: size) }
    }
    outputs[place].batch.append(run)
    bytes += outputs[place].batch.byteCount - before
  }

  /// - Parameter failure: that of all partitions.
  private func respond(_ failure: KafkaErrorCode? = nil) {
    close()
    guard !call.isOver else { return }
    // Rules and leader may have changed while the call waited.
    var checked: (topic: Int, refusal: KafkaErrorCode?) = (-1, nil)
    for (place, read) in session.source.partitions.enumerated() {
      let (topic, partition) = (outputs[place].topic, outputs[place].partition)
      if checked.topic != topic {
        checked = (topic, Self.refusal(of: response.responses[topic].topic, call) ?? failure)
      }
      var answer = response.responses[topic].partitions[partition]
      let epoch: Int32? = read.log?.leaderEpochs.current
      let refusal: KafkaErrorCode? =
        checked.refusal
        ?? epoch.flatMap { .init(leaderEpoch: outputs[place].currentLeaderEpoch, current: $0) }
      if let refusal {
        answer.errorCode = refusal
      } else if let offsets = read.log?.offsets, let epoch {
        answer.logStartOffset = Int64(offsets.lowerBound)
        answer.highWatermark = Int64(offsets.upperBound)
        answer.lastStableOffset = answer.highWatermark
        // Kafka names the epoch in which a batch was written. The current one says as well which records the consumer has read.
        answer.records = outputs[place].batch.finish(leaderEpoch: epoch) { CRC32C.checksum($0) }
      }
      // The records before a failure are sent first. The next request meets it again.
      if refusal == nil, answer.records.isEmpty, let error = read.failure {
        answer.errorCode = KafkaErrorCode(error)
      }
      response.responses[topic].partitions[partition] = answer
    }
    deliver(response)
  }

  private func close() {
    session.close()
    timer.take()?.cancel()
    (call.onCancel, call.onDrain) = (nil, nil)
  }
}
