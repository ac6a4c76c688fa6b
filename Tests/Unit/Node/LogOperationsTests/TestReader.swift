import CommitLog
import LocalServer
import LogAPI
import Replication
import LogOperations
import NIOCore

/// Drives a `ReadSession` as a front end does. Its state is confined to the server's event loop.
final class TestReader<Source: ReadSource & SendableMetatype, Item: Sendable>: @unchecked Sendable {
  private let server: TestServer
  private let session: ReadSession<Source>
  private let convert: (Source.Batch) -> [Item]
  private var items: [Item] = []
  private var failure: OperationError?
  private var onEvent: (() -> Void)?
  /// Number of `ready` events.
  private(set) var wakes = 0
  private(set) var isFinished = false

  /// Returns when the start is known.
  init(_ source: Source, at server: TestServer, _ convert: @escaping (Source.Batch) -> [Item])
    async throws
  {
    self.server = server
    self.convert = convert
    session = ReadSession(source)
    try await server.result { [self] (done: @escaping (Result<Void, OperationError>) -> Void) in
      onEvent = { done(self.failure.map { .failure($0) } ?? .success(())) }
      session.stayOpen()
      session.open { event in
        if case .failed(let error) = event { self.failure = error } else { self.wakes += 1 }
        self.onEvent.take()?()
      }
    }
  }

  /// Reads to the end, and leaves the session waiting there. If it waits already, this lasts until it is woken.
  func read() async throws -> [Item] { try await server.result { self.pump($0) } }

  /// Looks at the source as a heartbeat does.
  func look<Value: Sendable>(_ body: @escaping @Sendable (Source) -> Value) async throws -> Value {
    try await server.onLoop { [self] in
      try session.refresh()
      return body(session.source)
    }
  }

  private func pump(_ done: @escaping (Result<[Item], OperationError>) -> Void) {
    do throws(OperationError) {
      if let failure { throw failure }
      var progress = ReadProgress.more
      while progress == .more { progress = try session.read { items += convert($0) } }
      guard progress != .pending else { return onEvent = { self.pump(done) } }
      isFinished = progress == .finished
      if isFinished { session.close() } else { session.wait() }
      done(.success(exchange(&items, with: [])))
    } catch {
      session.close()
      done(.failure(error))
    }
  }
}

extension TestServer {
  var context: ReadContext { ReadContext(loop, subject: "root", address: "") }

  /// Reads the values of one log, and "lost N" for skipped records.
  func reader(
    _ log: String, from start: ReadRequest.Start, _ change: (inout ReadRequest) -> Void = { _ in }
  ) async throws -> TestReader<LogSource, String> {
    var request = ReadRequest(log, from: start)
    change(&request)
    let source = LogSource(request, BatchLimits(records: 2, bytes: 1 << 10), context)
    return try await TestReader(source, at: self) { batch in
      let values: [[UInt8]] =
        switch batch.records {
        case .stored(let run): run.decoded.map(\.value)
        case .filtered(let records): records.map { $0.withView { [UInt8]($0.value) } }
        }
      let lost = batch.position.lost > 0 ? ["lost \(batch.position.lost)"] : []
      return lost + values.map { String(decoding: $0, as: UTF8.self) }
    }
  }

  /// Reads the values of several logs, and the causes of gaps.
  func reader(of logs: [String], after position: [UInt8] = []) async throws -> TestReader<
    OrderSource, String
  > {
    var request = OrderRequest(try LogSelection(logs))
    (request.position, request.reportsAllGaps) = (position, true)
    let source = try OrderSource(request, BatchLimits(records: 2, bytes: 1 << 10), context)
    return try await TestReader(source, at: self) { batches in
      batches.all.flatMap {
        $0.gap.map { [$0.rawValue] } ?? storedValues(Array(batches.bytes[$0.records]))
      }
    }
  }

  func delete(_ log: String) async throws {
    var request = DeleteLogRequest()
    request.name = log
    try await run(.deleteLog, request)
  }
}
