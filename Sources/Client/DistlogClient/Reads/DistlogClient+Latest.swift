internal import LogAPI
internal import Protobuf

extension DistlogClient {
  /// Returns the latest record of a key; nil if there is none, or if it is a tombstone.
  ///
  /// It reflects all writes that were acknowledged before the call. A topic's name means all its partitions. At the first call
  /// for a log, the leader reads all of it, and goes on with that after a timeout.
  /// Waits if the key's last record is in an open transaction, and throws TRANSACTION_OPEN if that outlasts the timeout.
  /// Throws LATEST_UNKNOWN if another partition has lost later records than the one that it finds.
  public func latest(key: [UInt8], in log: String = "") async throws(DistlogError) -> Record? {
    do throws(DistlogError) {
      let batch: RecordBatch = try await latestBatch(key: key, in: log)
      var record: Record? = try batch.records().first
      record?.partition = UInt32(LogName.split(batch.log).partition)
      return record
    } catch {
      guard error.reason == .keyNotFound else { throw error }
      return nil
    }
  }

  /// Returns the latest record of a key of text.
  public func latest(key: String, in log: String = "") async throws(DistlogError) -> Record? {
    try await latest(key: Array(key.utf8), in: log)
  }

  /// That record as a batch of its log. Asks the leader, so that only one server needs an index of the keys.
  package func latestBatch(key: [UInt8], in log: String) async throws(DistlogError) -> RecordBatch {
    var response: ConsumeResponse = ConsumeResponse()
    let found: GetLatestResponse = try await lookUp(GetLatestRequest(log: log, key: key))
    (response.record, response.log) = (found.record, found.log)
    let batch: RecordBatch? = response.serialized().withUnsafeBytes {
      try? RecordBatch(copying: $0)
    }
    guard let batch, batch.count == 1 else { throw .unexpectedResponse("no record for the key") }
    return batch
  }

  /// Asks with a short wait, to say what it waits for, and then with a long one. Many short ones could each find a newer transaction.
  private func lookUp(_ request: GetLatestRequest) async throws(DistlogError) -> GetLatestResponse {
    let limit: ContinuousClock.Instant = .now + configuration.timeout
    var brief: GetLatestRequest = request
    brief.waitMs = 1_000
    do throws(DistlogError) {
      return try await callLeader(.getLatest, brief.serialized(), isRepeatable: true, before: limit)
    } catch {
      let rest: Duration = ContinuousClock.now.duration(to: limit)
      guard error.isTransactionOpen, rest > configuration.timeout / 4 else { throw error }
      if let id = error.metadata["transaction"], !id.isEmpty {
        warnings.once(TransactionWait.text(id))
      }
      return try await callLeader(
        path: LogMethod.getLatest.path, request.serialized(), isRepeatable: true, longPoll: rest,
        before: limit)
    }
  }
}
