internal import LogAPI

/// Writes a stream of records. Collects them into batches and sends several batches at a time.
///
/// Records that one task sends are written in order. After a failure, every later `send` throws, so that no record is
/// written after a missing one. If a record is too large, its receipt, `flush` and `finish` say so; the other records that
/// are not written fail with the reason PRODUCER_FAILED.
///
/// Releasing a producer without `finish` still sends its collected records. A failure is then only a warning.
public actor Producer {
  private let options: ProducerOptions
  private let addsTraceHeaders: Bool
  private let stream: ProduceStream
  private let warnings: Warnings
  /// Whether `finish` was called, or another method has thrown the stream's failure.
  private var hasReported: Bool = false
  private var batch: ProduceBatch
  private var receipts: [Receipt] = []
  private var lingering: Task<Void, Never>?

  init(
    _ options: ProducerOptions, addsTraceHeaders: Bool, warnings: Warnings, on stream: ProduceStream
  ) {
    self.warnings = warnings
    self.addsTraceHeaders = addsTraceHeaders
    self.options = options
    self.stream = stream
    batch = ProduceBatch(log: options.log, partitioner: options.partitioner)
  }

  deinit {
    lingering?.cancel()
    Self.handOver(batch, receipts, to: stream)
    stream.release()
    guard !hasReported else { return }
    Task { [stream, warnings] in
      do { try await stream.finish() } catch {
        warnings.say("a producer was released without finish(), and has failed: \(error)")
      }
    }
  }

  /// Adds a record to the current batch. Waits while too many batches are unacknowledged; if the task is cancelled
  /// during that wait, the record is not added.
  ///
  /// - Returns: a receipt that provides the record's offset after the acknowledgement.
  @discardableResult
  public func send(_ record: Record) async throws(DistlogError) -> Receipt {
    guard !record.hasEventID else {
      throw .invalidArgument("a Producer cannot check the id of an event: use produce")
    }
    let record = addsTraceHeaders ? record.withTraceContext() : record
    // Check again after waiting, because other tasks may have used the capacity.
    do {
      while !stream.hasCapacity { try await stream.waitForCapacity() }
    } catch {
      hasReported = stream.failure != nil
      throw error.concerning(recordOf: Self.size(of: record))
    }
    // A record that fills a batch by itself is sent alone. If the server rejects it, the records before it are written.
    let bytes = ProduceBatch.maxBytes(of: record)
    if bytes > options.batchBytes || batch.bytes + bytes > ProduceBatch.maxBytes { handOver() }
    batch.append(record)
    let receipt = Receipt(recordBytes: Self.size(of: record))
    receipts.append(receipt)
    if isFull { handOver() } else if lingering == nil { linger() }
    return receipt
  }

  /// The size of value, key and headers, as the server counts it.
  private static func size(of record: Record) -> Int {
    record.headers.reduce(record.value.count + record.key.count) {
      $0 + $1.name.utf8.count + $1.value.count
    }
  }

  private var isFull: Bool {
    batch.count >= min(options.maxRecords, ProduceBatch.maxRecords)
      || batch.bytes >= options.batchBytes
  }

  /// Sends the current batch now, without waiting for the acknowledgement.
  public func flush() async throws(DistlogError) {
    handOver()
    guard let failure = stream.failure else { return }
    hasReported = true
    throw failure
  }

  /// Sends the current batch and waits until all records are acknowledged. The producer cannot be used afterwards.
  public func finish() async throws(DistlogError) {
    handOver()
    hasReported = true
    try await stream.finish()
  }

  private func linger() {
    lingering = Task { [weak self, options] in
      guard (try? await Task.sleep(for: options.linger)) != nil else { return }
      await self?.handOver()
    }
  }

  private func handOver() {
    lingering?.cancel()
    lingering = nil
    guard !batch.isEmpty else { return }
    let (full, waiting) = (batch, receipts)
    batch = ProduceBatch(log: options.log, partitioner: options.partitioner, capacity: full.bytes)
    receipts = []
    Self.handOver(full, waiting, to: stream)
  }

  private static func handOver(
    _ batch: ProduceBatch, _ receipts: [Receipt], to stream: ProduceStream
  ) {
    guard !batch.isEmpty else { return }
    let partition: UInt32 = UInt32(LogName.split(batch.log).partition)
    stream.enqueue(batch) { result in
      for (index, receipt) in receipts.enumerated() {
        receipt.settle(result, index: index, in: partition)
      }
    }
  }
}

/// Returned by `Producer.send`. Provides the record's offset when the record is acknowledged.
public final class Receipt: Sendable {
  private let result = Monitor<Result<PartitionOffset, DistlogError>?>(nil)
  private let recordBytes: Int

  init(recordBytes: Int) { self.recordBytes = recordBytes }

  /// Waits for the acknowledgement and returns the record's offset. If the task is cancelled during the wait, the
  /// record may or may not be written.
  public func offset() async throws(DistlogError) -> UInt64 { try await place().offset }

  /// Like `offset()`, but also returns the partition.
  public func place() async throws(DistlogError) -> PartitionOffset {
    guard let result = await result.wait(for: { $0 }) else { throw .cancelled(inDoubt: true) }
    return try result.get()
  }

  func settle(
    _ acknowledgement: Result<Acknowledgement, DistlogError>, index: Int, in partition: UInt32
  ) {
    let own = acknowledgement.map {
      $0.places.isEmpty
        ? PartitionOffset(partition: partition, offset: $0.offsets.lowerBound + UInt64(index))
        : $0.places[index]
    }
    .mapError { $0.concerning(recordOf: recordBytes) }
    result.change { $0 = own }
  }
}

extension DistlogError {
  /// What a producer's failure means for a record of this size, which need not be the one that was too large.
  fileprivate func concerning(recordOf bytes: Int) -> DistlogError {
    guard reason == .recordTooLarge || reason == .messageTooLarge, !isOutcomeUnknown,
      let limit = metadata["limit"].flatMap({ Int($0) }), bytes <= limit
    else { return self }
    return DistlogError(
      origin, reason: .producerFailed,
      "the record was not written, because the producer has failed: \(message)",
      metadata: ["cause": reason], hint: "send the record again with a new producer")
  }
}
