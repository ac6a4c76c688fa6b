internal import LogAPI
internal import Protobuf

extension DistlogClient {
  /// Returns the latest record of a key; nil if there is none, or if it is a tombstone.
  ///
  /// It reflects all writes that were acknowledged before the call. A topic's name means all its partitions. At the first call
  /// for a log, the leader reads all of it, and goes on with that after a timeout.
  public func latest(key: [UInt8], in log: String = "") async throws(DistlogError) -> Record? {
    do throws(DistlogError) {
      let batch: RecordBatch = try await latestBatch(key: key, in: log)
      var record: Record? = try batch.records().first
      record?.partition = UInt32(LogName.split(batch.log).partition)
      return record
    } catch {
      guard error.reason == "KEY_NOT_FOUND" else { throw error }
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
    do throws(DistlogError) {
      let found: GetLatestResponse = try await callLeader(
        .getLatest, GetLatestRequest(log: log, key: key).serialized(), isRepeatable: true)
      (response.record, response.log) = (found.record, found.log)
    } catch {
      guard error.code == "UNIMPLEMENTED" else { throw error }
      throw DistlogError(.server, code: error.code, "looking up a key needs servers of version 1.2")
    }
    let batch: RecordBatch? = response.serialized().withUnsafeBytes {
      try? RecordBatch(copying: $0)
    }
    guard let batch, batch.count == 1 else { throw .unexpectedResponse("no record for the key") }
    return batch
  }
}
