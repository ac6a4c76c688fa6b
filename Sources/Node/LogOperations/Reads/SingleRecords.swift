import CommitLog
package import LogAPI
package import NIOCore
import Protobuf

extension LogService {
  /// Reads the committed record at `offset` of the default log. Does not check the access rules. Call on one of the
  /// service's event loops; `done` is then called once, on the same event loop.
  /// - Parameter format: makes the result of the record, on a thread that may take its time.
  package func read<Value>(
    _ offset: UInt64, by client: (subject: String, address: String), on eventLoop: any EventLoop,
    _ format: @escaping @Sendable (LogAPI.Record) -> Value,
    _ done: @escaping (Result<Value, OperationError>) -> Void
  ) {
    var request = ReadRequest(LogName.default, from: .offset(HistoryOffset(offset, history: nil)))
    (request.consistency, request.extent) = (.linearizableIfMissing, .oneBatch)
    let context = ReadContext(loop(on: eventLoop), subject: client.subject, address: client.address)
    let limits = BatchLimits(records: 1, bytes: core.limits.responseBytes)
    let session = ReadSession(LogSource(request, limits, context))
    session.open { [core] event in
      do throws(OperationError) {
        if case .failed(let error) = event { throw error }
        guard let record = try session.firstRecord() else { return }
        _ = core.coldReads.run(
          for: client.subject, on: eventLoop, { _ in .success(format(record)) }, then: done)
      } catch {
        done(.failure(error))
      }
      session.close()
    }
  }
}

extension ReadSession<LogSource> {
  /// Nil if the record has to come from the disk.
  fileprivate func firstRecord() throws(OperationError) -> LogAPI.Record? {
    var found: LogAPI.Record?
    let progress = try read { batch in
      guard case .stored(let run) = batch.records else { return }
      for stored in StoredRecords(run) { found = try? LogAPI.Record(reading: stored.content) }
    }
    if found != nil || progress == .pending { return found }
    throw .offsetOutOfRange(offset: source.next, available: source.log.offsets)
  }
}
