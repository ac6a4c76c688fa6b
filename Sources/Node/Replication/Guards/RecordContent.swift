import CommitLog
import Protobuf
import Terms

/// What a record must share with a stored one to be its repeat: key, value, tags and the other headers, but not its trace.
struct RecordContent: Sendable {
  enum Likeness: Comparable {
    case different
    /// Only headers differ that are no tags. This may be another write, or a repeat with a new timestamp.
    case otherHeaders
    case same
  }

  /// The headers of W3C Trace Context and of the usual tracers. Each try of a write has a span of its own.
  private static let traceHeaders: Set<String> = [
    "traceparent", "tracestate", "baggage", "b3", "sentry-trace", "uber-trace-id",
    "x-amzn-trace-id",
  ]
  private static let tracePrefixes: [String] = ["x-b3-", "x-datadog-"]

  private var key: [UInt8] = []
  private var value: [UInt8] = []
  /// Fields of a log.v1.Record, among them its headers and flags. They are decoded only if an id exists.
  private let fields: [UInt8]

  init(_ record: RecordFields) {
    key = [UInt8](record.key)
    value = [UInt8](record.value)
    fields = [UInt8](record.headers)
  }

  /// - Parameter record: a log.v1.Record.
  init(encoded record: [UInt8]) {
    fields = record
    (key, value) = record.withUnsafeBytes { bytes -> ([UInt8], [UInt8]) in
      var (reader, key, value) = (WireReader(bytes), [UInt8](), [UInt8]())
      while let tag = try? reader.next() {
        switch tag {
        case .length(1): value = (try? reader.byteArray()) ?? value
        case .length(8): key = (try? reader.byteArray()) ?? key
        default: try? reader.skip(tag)
        }
      }
      return (key, value)
    }
  }

  var ids: [[UInt8]] { terms(.id) }

  func likeness(to stored: RecordContent, ignoresValue: Bool = false) -> Likeness {
    guard key == stored.key, value == stored.value || ignoresValue,
      ids.isEmpty == stored.ids.isEmpty, ids.allSatisfy(stored.ids.contains),
      isTombstone == stored.isTombstone, Set(terms(.tag)) == Set(stored.terms(.tag))
    else { return .different }
    return otherHeaders == stored.otherHeaders ? .same : .otherHeaders
  }

  private var isTombstone: Bool {
    fields.withUnsafeBytes { bytes in
      var reader = WireReader(bytes)
      while let tag = try? reader.next() {
        if case .varint(13) = tag { return (try? reader.bool()) ?? false }
        try? reader.skip(tag)
      }
      return false
    }
  }

  private func terms(_ kind: RecordTerm.Kind) -> [[UInt8]] {
    var found: [[UInt8]] = []
    fields.withUnsafeBytes {
      RecordTerm.forEach(in: $0) { if $0 == kind { found.append([UInt8]($1)) } }
    }
    return found
  }

  /// The values by name. The order of the names does not count, since many clients keep them in a dictionary.
  private var otherHeaders: [String: [[UInt8]]] {
    fields.withUnsafeBytes { bytes in
      var (reader, headers) = (WireReader(bytes), [String: [[UInt8]]]())
      while let tag = try? reader.next() {
        guard case .length(10) = tag, let content = try? reader.content() else {
          try? reader.skip(tag)
          continue
        }
        let (name, value): (String, [UInt8]) = Self.header(content)
        if Self.isCompared(name.lowercased()) { headers[name, default: []].append(value) }
      }
      return headers
    }
  }

  private static func isCompared(_ name: String) -> Bool {
    name != "distlog-tag" && name != "distlog-id" && !traceHeaders.contains(name)
      && !tracePrefixes.contains(where: name.hasPrefix)
  }

  private static func header(_ content: UnsafeRawBufferPointer) -> (name: String, value: [UInt8]) {
    var (reader, name, value) = (WireReader(content), [UInt8](), [UInt8]())
    while let tag = try? reader.next() {
      switch tag {
      case .length(1): name = (try? reader.byteArray()) ?? name
      case .length(2): value = (try? reader.byteArray()) ?? value
      default: try? reader.skip(tag)
      }
    }
    return (String(decoding: name, as: UTF8.self), value)
  }
}
