/// Writes a stream of records. Collects them into batches and sends several batches at a time.
///
/// Records that one task sends are written in order. After a failure, every later `send` throws, so that no record is
/// written after a missing one.
///
/// Releasing a producer without `finish` still sends its collected records.
public actor Producer {
  private let options: ProducerOptions
  private let addsTraceHeaders: Bool
  private let stream: ProduceStream
  private var batch: ProduceBatch
  private var receipts: [Receipt] = []
  private var lingering: Task<Void, Never>?

  init(_ options: ProducerOptions, addsTraceHeaders: Bool = true, on stream: ProduceStream) {
    self.addsTraceHeaders = addsTraceHeaders
    self.options = options
    self.stream = stream
    batch = ProduceBatch(log: options.log)
  }

  deinit {
    lingering?.cancel()
    Self.handOver(batch, receipts, to: stream)
    stream.release()
  }

  /// Adds a record to the current batch. Waits while too many batches are unacknowledged; if the task is cancelled
  /// during that wait, the record is not added.
  ///
  /// - Returns: a receipt that provides the record's offset after the acknowledgement.
  @discardableResult
  public func send(_ record: Record) async throws(DistlogError) -> Receipt {
    let record = addsTraceHeaders ? record.withTraceContext() : record
    // Check again after waiting, because other tasks may have used the capacity.
    while !stream.hasCapacity { try await stream.waitForCapacity() }
    // A record that exceeds the limit by itself is sent alone, and the server rejects it.
    if batch.bytes + ProduceBatch.maxBytes(of: record) > ProduceBatch.maxBytes { handOver() }
    batch.append(record)
    let receipt = Receipt()
    receipts.append(receipt)
    if isFull { handOver() } else if lingering == nil { linger() }
    return receipt
  }

  private var isFull: Bool {
    batch.count >= min(options.maxRecords, ProduceBatch.maxRecords)
      || batch.bytes >= options.batchBytes
  }

  /// Sends the current batch now, without waiting for the acknowledgement.
  public func flush() async throws(DistlogError) {
    handOver()
    if let failure = stream.failure { throw failure }
  }

  /// Sends the current batch and waits until all records are acknowledged. The producer cannot be used afterwards.
  public func finish() async throws(DistlogError) {
    handOver()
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
    batch = ProduceBatch(log: options.log, capacity: full.bytes)
    receipts = []
    Self.handOver(full, waiting, to: stream)
  }

  private static func handOver(
    _ batch: ProduceBatch, _ receipts: [Receipt], to stream: ProduceStream
  ) {
    guard !batch.isEmpty else { return }
    stream.enqueue(batch) { result in
      for (index, receipt) in receipts.enumerated() { receipt.settle(result, index: index) }
    }
  }
}

/// Returned by `Producer.send`. Provides the record's offset when the record is acknowledged.
public final class Receipt: Sendable {
  private let result = Monitor<Result<UInt64, DistlogError>?>(nil)

  init() {}

  /// Waits for the acknowledgement and returns the record's offset. If the task is cancelled during the wait, the
  /// record may or may not be written.
  public func offset() async throws(DistlogError) -> UInt64 {
    guard let result = await result.wait(for: { $0 }) else { throw .cancelled(inDoubt: true) }
    return try result.get()
  }

  func settle(_ acknowledgement: Result<Acknowledgement, DistlogError>, index: Int) {
    result.change { $0 = acknowledgement.map { $0.offsets.lowerBound + UInt64(index) } }
  }
}
