import TextFormats
import LogAPI
import Replication
import Serving

/// Makes the span `append` for each traced produce request of an event loop, and the spans of its first and last stage.
/// `WriteTracer` makes those in between.
final class AppendTracer {
  private struct Traced {
    /// Position in its batch.
    let request: Int
    let span: Span
  }

  /// Maximum number of traces that one request appears in. Each of its records may belong to another one.
  private static let maxTracesOfRequest = 16

  /// Maximum number of traces of unanswered requests. The rate alone is no limit: a client can begin calls slowly, and
  /// complete them all at once. Each trace is work for the event loop of Raft, and travels to the followers.
  private static let maxTraces = 256

  private let tracer: Tracer
  private var count = 0
  private var traced: [ObjectIdentifier: [Traced]] = [:]

  init(_ tracer: Tracer) { self.tracer = tracer }

  /// Traces the request that was just added to `batch`, if its call or its records ask for that.
  /// - Parameters:
  ///   - call: the span of the call, if that is traced and has only this request.
  ///   - mayBeginTrace: whether `trace.ratio` applies to the request, unless a record has a trace context.
  func added(
    _ request: ParsedRequest, to batch: AppendBatch, by subject: String, call: Span?,
    mayBeginTrace: Bool
  ) {
    func trace(_ records: some Sequence<RecordView>) {
      added(records, to: batch, by: subject, call: call, mayBeginTrace: mayBeginTrace)
    }
    if let prepared = request.prepared { return trace(prepared.traced) }
    let view = request.view
    if view.hasRecord { trace(CollectionOfOne(view.record)) } else { trace(view.records) }
  }

  func added(
    _ records: some Sequence<RecordView>, to batch: AppendBatch, by subject: String, call: Span?,
    mayBeginTrace: Bool = false
  ) {
    var parents = call.map { [$0.context] } ?? []
    var hasContext = false
    func add(_ record: RecordView) -> Bool {
      guard let context = record.traceParent else { return true }
      hasContext = true
      guard context.isSampled, !parents.contains(where: { $0.traceID == context.traceID }) else {
        return true
      }
      guard tracer.sample(context, of: subject) != nil else { return false }
      parents.append(record.addingTraceState(to: context))
      return parents.count < Self.maxTracesOfRequest
    }
    _ = records.allSatisfy(add)
    if mayBeginTrace, !hasContext, let root = tracer.sample(nil, of: subject) {
      parents.append(root)
    }
    begin(under: parents, for: batch.count - 1, of: batch, by: subject, call: call)
  }

  /// Traces a request of `batch` whose records were not parsed as `RecordView`s.
  /// - Parameter contexts: those of its records that are sampled, one for each trace.
  func added(
    _ contexts: [TraceContext], as request: Int, to batch: AppendBatch, by subject: String,
    call: Span?
  ) {
    let admitted: [TraceContext] = contexts.filter { tracer.sample($0, of: subject) != nil }
    begin(
      under: (call.map { [$0.context] } ?? []) + admitted, for: request, of: batch, by: subject,
      call: call)
  }

  private func begin(
    under parents: [TraceContext], for request: Int, of batch: AppendBatch, by subject: String,
    call: Span?
  ) {
    for parent in parents {
      guard count < Self.maxTraces else { return tracer.countLimited() }
      count += 1
      let span = tracer.span(
        "append \(batch.log(of: batch.requests[request]) ?? LogName.default)",
        parent == call?.context ? .internal : .server, under: parent,
        from: call?.start ?? Tracer.now)
      span.set("distlog.subject", subject)
      batch.traces.append(span.context)
      traced[ObjectIdentifier(batch), default: []].append(
        Traced(request: request, span: span))
    }
  }

  /// A few records for which `added` does the same as for all: the first with a context, and the first of each sampled trace.
  static func relevant(among records: [RecordView]) -> [RecordView] {
    var found: [RecordView] = []
    var traces: [TraceContext.TraceID] = []
    for record in records where traces.count < maxTracesOfRequest {
      guard let context = record.traceParent else { continue }
      let isNew = context.isSampled && !traces.contains(context.traceID)
      if isNew { traces.append(context.traceID) }
      if isNew || found.isEmpty { found.append(record) }
    }
    return found
  }

  /// Ends the spans of a batch whose responses were written.
  func answered(_ batch: AppendBatch) {
    let now = Tracer.now
    for each in traced.removeValue(forKey: ObjectIdentifier(batch)) ?? [] {
      count -= 1
      let (span, request) = (each.span, batch.requests[each.request])
      span.setRecords(count: request.count, of: batch.log(of: request) ?? LogName.default)
      if let failure = batch.failure(of: each.request) {
        let report = OperationError(failure, isIdempotent: request.isIdempotent).report
        span.fail(report.reason ?? "\(report.kind)".uppercased(), report.message)
      } else {
        span.set("distlog.offset", request.firstOffset)
      }
      tracer.span("admit", under: span.context, from: span.start).end(at: batch.receivedAt)
      tracer.span("answer", under: span.context, from: batch.settledAt).end(at: now)
      span.end(at: now)
    }
  }
}

extension Span {
  /// Sets the attributes of OpenTelemetry's semantic conventions for messaging.
  func setRecords(count: Int, of log: String) {
    set("messaging.system", "distlog")
    set("messaging.destination.name", log)
    set("messaging.batch.message_count", count)
  }
}
