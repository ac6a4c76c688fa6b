import Glibc
package import GRPCWire
package import Metrics
import NIOCore
import Protobuf
import Synchronization

/// Decides what is traced, creates spans, and queues those that have ended for the `SpanExporter`. Any thread.
///
/// Clients decide which of their requests are traced. So the number of traces and the queue are limited, and what exceeds
/// a limit is dropped and counted: no request waits for the collector.
package final class Tracer: Sendable {
  /// Maximum number of traces that begin in a second, for one caller and for all together.
  static let maxTracesOfCaller = 200
  static let maxTraces = 1_000
  /// Maximum size of the queued spans, in bytes.
  static let maxQueuedBytes = 4 << 20
  /// Spans of this size, in bytes, are enough for one request. Collectors accept 4 MiB by default.
  private static let chunkBytes = 512 << 10

  /// Spans for one request to the collector.
  package struct Chunk {
    /// The encoded field `spans` of opentelemetry.proto.trace.v1.ScopeSpans.
    package var bytes: [UInt8] = []
    package var count = 0
  }

  private struct Queue {
    var chunks: [Chunk] = []
    /// Includes the chunk that is being exported.
    var bytes = 0
    var exported = 0
    var overflowed = 0
    var rejected = 0
  }

  /// What is traced. Each has its own limits, so that a consumer of old records cannot use up those of requests.
  package enum Work {
    case request
    case delivery
  }

  private struct Rate {
    var second: UInt64 = 0
    var all = 0
    /// Traces in this second by the hash of the caller's name. Has at most `maxTraces` entries.
    var byCaller: [Int: Int] = [:]
    var refused = 0
  }

  /// A request without a trace context is traced if a random number is below this.
  private let threshold: UInt64
  private let queue = Mutex(Queue())
  private let rate = Mutex((request: Rate(), delivery: Rate()))
  private let sequence = Atomic(UInt64.random(in: 0 ... .max))
  /// The time since 1970 less that of the monotonic clock, in nanoseconds.
  private let clockOffset = Atomic<UInt64>(0)

  /// - Parameter ratio: the share (0...1) of requests without a trace context that begin a trace.
  package init(ratio: Double) {
    threshold = ratio >= 1 ? .max : UInt64(ratio * 0x1p64)
    readClocks()
  }

  package static var now: UInt64 { NIODeadline.now().uptimeNanoseconds }

  // MARK: - Sampling

  /// Returns the parent for the spans of a request; nil if it is not traced.
  ///
  /// - Parameters:
  ///   - context: the client's trace context, whose decision is followed; nil if it has sent none.
  ///   - caller: the client's name in the access rules.
  package func sample(_ context: TraceContext?, of caller: String, for work: Work = .request)
    -> TraceContext?
  {
    guard context?.isSampled ?? (threshold > 0 && newID() <= threshold), admits(caller, work) else {
      return nil
    }
    return context ?? TraceContext(traceID: .init(high: newID(), low: newID()))
  }

  /// Counts a request that is not traced because of another limit than the rate.
  package func countLimited() { rate.withLock { $0.request.refused += 1 } }

  private func admits(_ caller: String, _ work: Work) -> Bool {
    var hasher = Hasher()
    var caller = caller
    caller.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    let (key, second) = (hasher.finalize(), Self.now / 1_000_000_000)
    func admit(_ rate: inout Rate) -> Bool {
      if rate.second < second { rate = Rate(second: second, refused: rate.refused) }
      guard rate.all < Self.maxTraces, rate.byCaller[key, default: 0] < Self.maxTracesOfCaller
      else {
        rate.refused += 1
        return false
      }
      rate.all += 1
      rate.byCaller[key, default: 0] += 1
      return true
    }
    return rate.withLock { work == .request ? admit(&$0.request) : admit(&$0.delivery) }
  }

  // MARK: - Spans

  package func span(
    _ name: String, _ kind: Span.Kind = .internal, under parent: TraceContext, from start: UInt64
  ) -> Span {
    Span(name, kind, parent: parent, at: start, self)
  }

  /// A random number other than 0 (SplitMix64). The system's generator would cost a system call.
  func newID() -> UInt64 {
    var mixed = sequence.wrappingAdd(0x9E37_79B9_7F4A_7C15, ordering: .relaxed).newValue
    mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
    mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
    return max(1, mixed ^ (mixed >> 31))
  }

  func unixTime(of time: UInt64) -> UInt64 { time &+ clockOffset.load(ordering: .relaxed) }

  /// Follows the wall clock if that was set. Changes below a millisecond are ignored, because reading the clocks takes
  /// time, too, and would shift the spans of a trace against each other.
  package func readClocks() {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    let offset = UInt64(clamping: time.tv_sec) &* 1_000_000_000 &+ UInt64(time.tv_nsec) &- Self.now
    let change = Int64(truncatingIfNeeded: offset &- clockOffset.load(ordering: .relaxed))
    if change.magnitude > 1_000_000 { clockOffset.store(offset, ordering: .relaxed) }
  }

  // MARK: - The queue

  func enqueue(_ span: UnsafeRawBufferPointer) {
    var field = WireWriter(capacity: span.count + 32)
    field.bytes(2, span)
    field.withUnsafeBytes { bytes in
      queue.withLock { queue in
        guard queue.bytes + bytes.count <= Self.maxQueuedBytes else { return queue.overflowed += 1 }
        if (queue.chunks.last?.bytes.count ?? .max) >= Self.chunkBytes {
          queue.chunks.append(Chunk())
        }
        queue.chunks[queue.chunks.count - 1].bytes += bytes
        queue.chunks[queue.chunks.count - 1].count += 1
        queue.bytes += bytes.count
      }
    }
  }

  package var queuedChunks: Int { queue.withLock { $0.chunks.count } }

  /// Removes the oldest spans from the queue. Pass them to `putBack` or `done` afterwards.
  package func takeChunk() -> Chunk? {
    queue.withLock { $0.chunks.isEmpty ? nil : $0.chunks.removeFirst() }
  }

  package func putBack(_ chunk: Chunk) { queue.withLock { $0.chunks.insert(chunk, at: 0) } }

  /// - Parameter rejected: how many of the spans the collector has not accepted.
  package func done(_ chunk: Chunk, rejected: Int) {
    queue.withLock { queue in
      queue.bytes -= chunk.bytes.count
      queue.exported += chunk.count - rejected
      queue.rejected += rejected
    }
  }

  package func writeMetrics(to text: inout MetricsText) {
    let (exported, overflowed, rejected) = queue.withLock {
      ($0.exported, $0.overflowed, $0.rejected)
    }
    let spans = "distlog_trace_spans_total"
    text.begin(spans, .counter, "Spans that were exported or dropped.")
    text.add(spans, [("result", "exported")], exported)
    text.add(spans, [("result", "queue_full")], overflowed)
    text.add(spans, [("result", "rejected")], rejected)
    let (requests, deliveries) = rate.withLock { ($0.request.refused, $0.delivery.refused) }
    let limited = "distlog_trace_rate_limited_total"
    text.begin(
      limited, .counter,
      "Requests, and responses to consumers, that were not traced or only in part.")
    text.add(limited, [("work", "request")], requests)
    text.add(limited, [("work", "delivery")], deliveries)
  }
}
