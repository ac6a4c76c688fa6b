import CommitLog
import GroupRunner
package import GRPCWire
package import LogAPI
import LogGroup
package import NIOCore
import Protobuf

/// Appends and reads single records for clients that use HTTP instead of gRPC. Does not check the access rules. Call on
/// one of the service's event loops; `done` is then called once, on the same event loop.
extension LogService {
  /// Appends a record. Passes its offset to `done` when it is committed.
  /// - Parameter subject: the caller's name in the access rules.
  package func append(
    _ record: LogAPI.Record, by subject: String, in span: HTTPSpan?, on eventLoop: any EventLoop,
    _ done: @escaping (Result<UInt64, Status>) -> Void
  ) {
    let caller = SingleAppend(subject, done)
    var request = ProduceRequest()
    request.record = record
    let loop = loop(on: eventLoop)
    let refusal = request.serialized().withUnsafeBytes {
      loop.append(
        ParsedRequest($0, loop.requests), for: caller, on: nil, isStream: false, span: span?.span)
    }
    if let refusal { caller.finish(.failure(refusal)) }
  }

  /// Reads the committed record at `offset`.
  /// - Parameter format: makes the result of the record, on a thread that may take its time.
  package func read<Value>(
    _ offset: UInt64, by client: (subject: String, address: String), on eventLoop: any EventLoop,
    _ format: @escaping @Sendable (LogAPI.Record) -> Value,
    _ done: @escaping (Result<Value, Status>) -> Void
  ) {
    if let refusal = core.memberRefusal { return done(.failure(refusal)) }
    guard offset >= core.available.upperBound else {
      return readKnown(offset, by: client, on: eventLoop, format, done)
    }
    // Another server may already have acknowledged this record. So "there is none" must not be said before this server
    // has everything that was acknowledged.
    loop(on: eventLoop).catchUp { [self] refusal in
      if let refusal { return done(.failure(refusal)) }
      readKnown(offset, by: client, on: eventLoop, format, done)
    }
  }

  private func readKnown<Value>(
    _ offset: UInt64, by client: (subject: String, address: String), on eventLoop: any EventLoop,
    _ format: @escaping @Sendable (LogAPI.Record) -> Value,
    _ done: @escaping (Result<Value, Status>) -> Void
  ) {
    let available = core.available
    guard available.contains(offset) else {
      return done(
        .failure(
          offset < available.lowerBound
            ? .offsetTruncated(offset: offset, start: available.lowerBound)
            : .offsetOutOfRange(offset: offset, available: available)))
    }
    let delivery = DeliveryTracer(
      core.tracer, of: LogName.default, to: client.subject, at: client.address)
    _ = core.coldReads.run(for: client.subject, on: eventLoop) { [core] _ in
      core.record(at: offset, below: available.upperBound).map { record in
        delivery?.sent([record])
        return format(record)
      }
    } then: {
      done($0)
    }
  }
}

extension LogServiceCore {
  /// Reads one record. May wait for the disk.
  fileprivate func record(at offset: UInt64, below end: UInt64) -> Result<LogAPI.Record, Status> {
    var cursor = LogCursor(nextOffset: offset)
    var found: LogAPI.Record?
    do throws(CommitLogError) {
      _ = try LogReader(log: runner.log).read(
        &cursor, limit: end, maxRecords: 1, maxBytes: limits.responseBytes, mayBlock: true
      ) { run throws(CommitLogError) in
        for stored in StoredRecords(run) {
          found = found ?? (try? LogAPI.Record(reading: stored.content))
        }
      }
    } catch {
      return .failure(status(of: error))
    }
    guard let found else {
      preconditionFailure("no record at the committed offset \(offset)")
    }
    return .success(found)
  }
}

/// Waits for the outcome of one request, and passes its first offset to `done`.
final class SingleAppend: AppendCaller {
  let subject: String
  var cut: LogFailure?
  var hasUnanswered: Bool { false }
  private var done: ((Result<UInt64, Status>) -> Void)?

  private let isIdempotent: Bool

  init(
    _ subject: String, isIdempotent: Bool = false,
    _ done: @escaping (Result<UInt64, Status>) -> Void
  ) {
    self.isIdempotent = isIdempotent
    self.subject = subject
    self.done = done
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    if let request = requests.first { finish(.success(request.firstOffset)) }
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    finish(.failure(Status(failure, isIdempotent: isIdempotent)))
  }

  func finish(_ result: Result<UInt64, Status>) {
    done?(result)
    done = nil
  }
}
