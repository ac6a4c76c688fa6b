package import GRPCWire
package import Protobuf

/// A timed operation in a trace. It is exported when it ends. Used by one thread at a time.
///
/// Times are nanoseconds of the monotonic clock. They may lie in the past, so that a span can be made from times that were
/// measured anyway.
package final class Span {
  /// The values are those of `SpanKind` in OTLP.
  package enum Kind: UInt32 {
    case `internal` = 1
    case server = 2
  }

  /// Maximum size of a text, in bytes. Clients choose some, such as their name.
  private static let maxTextBytes = 256

  package let context: TraceContext
  package let start: UInt64
  private var tracer: Tracer?
  /// The encoded fields so far, of opentelemetry.proto.trace.v1.Span.
  private var fields = WireWriter(capacity: 512)

  init(_ name: String, _ kind: Kind, parent: TraceContext, at start: UInt64, _ tracer: Tracer) {
    var context = parent
    context.spanID = tracer.newID()
    self.context = context
    self.start = start
    self.tracer = tracer
    fields.bigEndian(1, context.traceID.high, context.traceID.low)
    fields.bigEndian(2, context.spanID)
    fields.string(3, context.state)
    if parent.spanID != 0 { fields.bigEndian(4, parent.spanID) }
    fields.string(5, name)
    fields.varint(6, kind.rawValue)
  }

  package func set(_ key: String, _ text: String) { fields.attribute(9, key, Self.shortened(text)) }

  package func set(_ key: String, _ number: some BinaryInteger) {
    fields.nested(9) { attribute in
      attribute.string(1, key)
      attribute.nested(2) { $0.signed(3, Int64(clamping: number), always: true) }
    }
  }

  /// Sets the attributes that identify the caller.
  /// - Parameter address: the client's `address:port`.
  package func set(subject: String, address: String) {
    set("distlog.subject", subject)
    setAddress("network.peer", address)
  }

  /// Sets the attributes `prefix.address` and `prefix.port`.
  package func setAddress(_ prefix: String, _ address: String) {
    let host = String(address[..<(address.lastIndex(of: ":") ?? address.endIndex)])
    set("\(prefix).address", host.filter { $0 != "[" && $0 != "]" })
    if let port = Int(address.dropFirst(host.count + 1)) { set("\(prefix).port", port) }
  }

  /// Marks the operation as failed.
  /// - Parameter type: one of a few fixed words, such as a status code.
  package func fail(_ type: String, _ message: String) {
    set("error.type", type)
    fields.nested(15) { status in
      status.string(2, Self.shortened(message))
      status.varint(3, UInt32(2))  // STATUS_CODE_ERROR
    }
  }

  /// Ends the span and queues it for export. Only the first call has an effect.
  package func end(at time: UInt64) {
    guard let tracer = tracer.take() else { return }
    let startTime = tracer.unixTime(of: start)
    fields.fixed64(7, startTime)
    fields.fixed64(8, startTime &+ (max(time, start) - start))
    fields.withUnsafeBytes { tracer.enqueue($0) }
  }

  private static func shortened(_ text: String) -> String {
    guard text.utf8.count > maxTextBytes else { return text }
    return String(decoding: text.utf8.prefix(maxTextBytes), as: UTF8.self)
  }
}

extension WireWriter {
  /// Writes an opentelemetry.proto.common.v1.KeyValue with a text.
  package mutating func attribute(_ field: UInt32, _ key: String, _ text: String) {
    nested(field) { attribute in
      attribute.string(1, key)
      attribute.nested(2) { $0.string(1, text, always: true) }
    }
  }

  fileprivate mutating func bigEndian(_ field: UInt32, _ words: UInt64...) {
    words.map(\.bigEndian).withUnsafeBytes { bytes(field, $0) }
  }
}
