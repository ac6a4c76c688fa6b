package import TextFormats
import Protobuf

// A producer's trace context travels in the record headers `traceparent` and `tracestate`.

extension RecordView {
  /// Parses a record from the log.
  package init?(stored content: UnsafeRawBufferPointer) {
    self.init()
    guard RecordScanner.scan(content, trusted: true, maxHeaders: .max, into: &self) else {
      return nil
    }
  }

  /// The context in the header `traceparent`, without its state; nil if the record has no valid one.
  package var traceParent: TraceContext? {
    headerCount > 0 ? header("traceparent").flatMap { TraceContext(parent: $0) } : nil
  }

  /// Separate from `traceParent`, because it copies up to 512 bytes.
  package func addingTraceState(to context: TraceContext) -> TraceContext {
    var context = context
    if let state = header("tracestate") { context.setState(state) }
    return context
  }

  private func header(_ name: StaticString) -> UnsafeRawBufferPointer? {
    let name = UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
    for header in headerViews
    where header.name.count == name.count && header.name.elementsEqual(name) {
      return header.value
    }
    return nil
  }
}

extension Record {
  /// The context in the header `traceparent`, without its state; nil if the record has no valid one.
  package var traceParent: TraceContext? {
    header("traceparent")?.withUnsafeBytes { TraceContext(parent: $0) }
  }

  package func addingTraceState(to context: TraceContext) -> TraceContext {
    var context = context
    if let state = header("tracestate") { context.setState(state) }
    return context
  }

  private func header(_ name: String) -> [UInt8]? {
    headers.first { $0.name.isExactly(name) }?.value
  }
}
