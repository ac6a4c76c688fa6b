/// The records of a read in batches, in order, from `DistlogClient.consume(_:).batches`. Each iterator starts a new
/// read. Memory use is bounded, because the server sends more only as batches are consumed.
public struct RecordBatchSequence: AsyncSequence, Sendable {
  public typealias Element = RecordBatch
  public typealias Failure = DistlogError

  let client: DistlogClient
  let options: ConsumeOptions

  public struct AsyncIterator: AsyncIteratorProtocol {
    let session: ConsumeSession

    public mutating func next(
      isolation actor: isolated (any Actor)?
    ) async throws(DistlogError) -> RecordBatch? {
      while let batch = try await session.next(isolation: actor) {
        // A position that has moved past the records of other logs is worth keeping, too.
        if batch.count > 0 || batch.lostRecords > 0 || !batch.position.isEmpty || batch.guard != nil
        {
          return batch
        }
      }
      return nil
    }
  }

  public func makeAsyncIterator() -> AsyncIterator {
    AsyncIterator(session: client.session(options))
  }
}

/// The records of a read, in order. Created by `DistlogClient.consume`.
public struct RecordSequence: AsyncSequence, Sendable {
  public typealias Element = Record
  public typealias Failure = DistlogError

  /// The same records in batches, which is faster for many small records.
  public let batches: RecordBatchSequence
  private let lost = Monitor<UInt64>(0)

  init(batches: RecordBatchSequence) { self.batches = batches }

  /// The sum of `RecordBatch.lostRecords` so far, over all loops over this sequence. `batches` tells the logs and causes.
  public var lostRecords: UInt64 { lost.read { $0 } }

  public struct AsyncIterator: AsyncIteratorProtocol {
    var batches: RecordBatchSequence.AsyncIterator
    let lost: Monitor<UInt64>
    /// The records of the current batch that were not returned yet, last one first.
    var records: [Record] = []

    public mutating func next(
      isolation actor: isolated (any Actor)?
    ) async throws(DistlogError) -> Record? {
      while records.isEmpty {
        guard let batch = try await batches.next(isolation: actor) else { return nil }
        records = try batch.records().reversed()
        batches.session.warnings.ofLoss(in: batch)
        lost.change { $0 += batch.lostRecords }
      }
      return records.removeLast()
    }
  }

  public func makeAsyncIterator() -> AsyncIterator {
    AsyncIterator(batches: batches.makeAsyncIterator(), lost: lost)
  }
}
