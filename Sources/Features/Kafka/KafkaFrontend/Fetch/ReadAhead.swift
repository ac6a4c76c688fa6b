import CommitLog
import KafkaWire
import LogOperations
import NIOCore

/// Loads the batches that a connection will probably fetch next, while its client decodes the last response.
///
/// It checks no rights or epochs: the Fetch that takes the batches does that, as for those that it reads itself.
final class ReadAhead: KafkaConnectionState {
  /// All that decides which bytes a Fetch reads of its first partition.
  struct Request: Equatable {
    let log: UInt64
    let start: UInt64
    /// With the same start, it grows with each removal.
    let removedCount: UInt64
    let offset: UInt64
    let maxBytes: Int
    let maxCodec: UInt8
    let hasAppendTimes: Bool
    let isolation: IsolationLevel
  }

  struct Loaded {
    var batches: KafkaBatchBuilder
    /// After them.
    var cursor: LogCursor
  }

  /// The largest `Request.maxBytes`.
  static let maxBytes: Int = 1 << 20
  private static let maxBatches: Int = 128
  private static let lifetime: TimeAmount = .milliseconds(250)

  private let service: ServiceLoop
  private let memory: ConnectionMemory
  private var expected: (request: Request, cursor: LogCursor)?
  /// Invariant: `memory` counts its `maxBytes`.
  private var ready: (request: Request, loaded: Loaded, expiry: Scheduled<Void>)?

  init(_ service: ServiceLoop, _ memory: ConnectionMemory) {
    (self.service, self.memory) = (service, memory)
  }

  /// Has the request's batches loaded once the response is sent.
  func expect(_ request: Request, at cursor: LogCursor) { expected = (request, cursor) }

  /// Returns the batches if they are for this request, and forgets them in any case.
  func take(for request: @autoclosure () -> Request?) -> Loaded? {
    guard let ready = ready.take() else { return nil }
    ready.expiry.cancel()
    memory.count(-ready.request.maxBytes)
    return ready.request == request() ? ready.loaded : nil
  }

  func idle() {
    guard let (request, cursor) = expected.take(), ready == nil, request.maxBytes > 0,
      !memory.isScarce,
      let log = service.core.log(id: request.log), log.offsets.lowerBound == request.start,
      memory.reserve(request.maxBytes)
    else { return }
    var loaded: Loaded = Loaded(
      batches: KafkaBatchBuilder(
        capacity: request.maxBytes, hasAppendTimes: request.hasAppendTimes), cursor: cursor)
    for _ in 0..<Self.maxBatches { guard addBatch(of: log, request, to: &loaded) else { break } }
    guard loaded.batches.byteCount > 0 else { return memory.count(-request.maxBytes) }
    ready = (
      request, loaded,
      service.eventLoop.assumeIsolated().scheduleTask(in: Self.lifetime) { self.closed() }
    )
  }

  func closed() { _ = take(for: nil) }

  /// Leaves all else to the Fetch: records, traces, the disk and errors.
  private func addBatch(of log: LogHandle, _ request: Request, to loaded: inout Loaded) -> Bool {
    var cursor: LogCursor = loaded.cursor
    let before: Int = loaded.batches.byteCount
    _ = try? service.logReader.read(
      &cursor, of: log.parts, limit: request.isolation.end(of: log), maxBytes: 1,
      taking: BatchFilter(start: request.start, maxCodec: request.maxCodec), reach: .memory
    ) { run in
      guard case .batch(let batch) = run, !batch.isTraced,
        before + batch.byteCount <= request.maxBytes
      else { return }
      loaded.batches.append(run)
    }
    guard loaded.batches.byteCount > before else { return false }
    loaded.cursor = cursor
    return true
  }
}
