import CommitLog
import TextFormats
package import LogAPI
import Serving

/// Adds the span `deliver` to the traces of records that a consumer is sent. Their header `traceparent` names the trace.
package struct DeliveryTracer {
  /// Consecutive records with the same trace context. They share a span.
  private struct Group {
    let context: TraceContext
    let offset: UInt64
    var count = 1
  }

  private let tracer: Tracer
  private let log: String
  private let subject: String
  private let address: String
  private let start = Tracer.now

  /// Create it before the records are read. Nil if tracing is off.
  /// - Parameters:
  ///   - subject: the consumer's name in the access rules.
  ///   - address: its `address:port`.
  init?(
    _ tracer: Tracer?, of log: @autoclosure () -> String, to subject: @autoclosure () -> String,
    at address: String
  ) {
    guard let tracer else { return nil }
    self.tracer = tracer
    self.log = log()
    self.subject = subject()
    self.address = address
  }

  func sent(_ run: RecordRun) {
    var groups: [Group] = []
    for stored in StoredRecords(run) {
      guard let record = RecordView(stored: stored.content), let parent = record.traceParent else {
        continue
      }
      guard add(parent, at: stored.offset, to: &groups, record.addingTraceState) else { break }
    }
    end(groups)
  }

  package func sent(_ records: [LogAPI.Record]) {
    var groups: [Group] = []
    for record in records {
      guard let parent = record.traceParent else { continue }
      guard add(parent, at: record.offset, to: &groups, record.addingTraceState) else { break }
    }
    end(groups)
  }

  /// Returns false if the consumer has reached its limit of traces.
  private func add(
    _ parent: TraceContext, at offset: UInt64, to groups: inout [Group],
    _ addingState: (TraceContext) -> TraceContext
  ) -> Bool {
    guard parent.isSampled else { return true }
    if let last = groups.indices.last, groups[last].context.spanID == parent.spanID,
      groups[last].context.traceID == parent.traceID
    {
      groups[last].count += 1
      return true
    }
    guard tracer.sample(parent, of: subject, for: .delivery) != nil else { return false }
    groups.append(Group(context: addingState(parent), offset: offset))
    return true
  }

  private func end(_ groups: [Group]) {
    for group in groups {
      let span = tracer.span(
        "deliver \(log)", .server, under: group.context, from: start)
      span.setRecords(count: group.count, of: log)
      span.set("distlog.offset", group.offset)
      span.set(subject: subject, address: address)
      span.end(at: Tracer.now)
    }
  }
}
