package import Protobuf

/// Parses `ProduceRequest` messages into views of the received bytes. Decoding them into records instead could take
/// many times their size in memory, if a client sends many empty records.
///
/// Accepts all valid encodings. A request in an encoding that standard encoders do not produce is first rewritten in
/// the common one. The reader keeps the memory for this, so an event loop uses one reader for all requests.
package final class ProduceRequestReader {
  /// Limits for a request. If there are too many records or headers, the view has one more than allowed, so that the
  /// caller can reject the request.
  package struct Limits: Sendable {
    /// Maximum number of records in a batch.
    package var records: Int
    /// Maximum number of headers of one record.
    package var headers: Int
    /// Maximum number of fields in a message, not counting records and headers; more are an error. Standard encoders
    /// write each field at most once, but a client could repeat fields to waste CPU time.
    package var fields: Int

    package init(records: Int, headers: Int, fields: Int = 64) {
      self.records = records
      self.headers = headers
      self.fields = fields
    }

    package static let none = Limits(records: .max, headers: .max, fields: .max)
  }

  private let limits: Limits
  /// The last request in an uncommon encoding, rewritten in the common one. The request's view points into this memory.
  private var scratch = WireWriter(capacity: 0)

  package init(_ limits: Limits) { self.limits = limits }

  /// Parses a request. The view is valid until the next call, and only as long as `bytes` and this reader exist.
  package func read(
    _ bytes: UnsafeRawBufferPointer
  ) throws(ProtobufError) -> ProduceRequestView {
    var view = ProduceRequestView()
    try read(bytes, into: &view)
    return view
  }

  /// The same without copying the view, which must be empty.
  package func read(
    _ bytes: UnsafeRawBufferPointer, into view: inout ProduceRequestView
  ) throws(ProtobufError) {
    if !view.scan(bytes, trusted: false, limits) { try readSlowly(bytes, into: &view) }
  }

  /// Parses a request with bounded work. The view is valid as long as `bytes` exist.
  /// - Parameter fields: how many more fields may be read, those of records included.
  /// - Returns: nil if the request has more fields, or needs `read` for another reason.
  package func scan(_ bytes: UnsafeRawBufferPointer, fields: inout Int) -> ProduceRequestView? {
    var view = ProduceRequestView()
    return view.scan(bytes, trusted: false, limits, fields: &fields) ? view : nil
  }

  @inline(never)
  private func readSlowly(
    _ bytes: UnsafeRawBufferPointer, into view: inout ProduceRequestView
  ) throws(ProtobufError) {
    view = ProduceRequestView()
    scratch.removeAll()
    try rewrite(bytes)
    let scanned = scratch.withUnsafeBytes { view.scan($0, trusted: true, .none) }
    precondition(scanned, "the rewritten request is not in the common encoding")
  }

  private func count(_ fields: inout Int) throws(ProtobufError) {
    fields += 1
    guard fields <= limits.fields else { throw .tooManyFields }
  }

  /// Rewrites a request in the common encoding, into `scratch`. Keeps the order of the fields: if one occurs several
  /// times, its last value counts.
  private func rewrite(_ bytes: UnsafeRawBufferPointer) throws(ProtobufError) {
    var request = WireReader(bytes)
    var (records, fields) = (0, 0)
    // The contents of all `record` fields, one after the other. Parsed as one record, they merge as protobuf requires.
    var single = WireWriter(capacity: 0)
    var hasSingle = false
    while records <= limits.records, let tag = try request.next() {
      if tag != .length(9), tag != .length(17) { try count(&fields) }
      switch tag {
      case .length(1):
        try requireWholeFields(in: request)
        single.raw(try request.content())
        hasSingle = true
      case .length(8): scratch.bytes(8, try Self.text(&request, field: 8), always: true)
      case .length(9):
        records += 1
        try rewrite(9, record: try request.nested())
      case .varint(10): scratch.varint(10, try request.varint(), always: true)
      case .varint(11): scratch.varint(11, try request.uint32(), always: true)
      case .varint(12): scratch.varint(12, try request.varint(), always: true)
      case .varint(13): scratch.varint(13, try request.varint(), always: true)
      case .varint(15): scratch.bool(15, try request.bool(), always: true)
      case .varint(16): scratch.varint(16, try request.varint(), always: true)
      case .length(17): scratch.bytes(17, try request.content(), always: true)
      default: try request.skip(tag)
      }
    }
    guard hasSingle else { return }
    try single.withUnsafeBytes { (content) throws(ProtobufError) in
      try rewrite(1, record: WireReader(content, depth: WireReader.maxDepth - 1))
    }
  }

  /// Checks the record that is next in a request. A field that is cut off would go on in the record that it is merged with.
  private func requireWholeFields(in request: WireReader) throws(ProtobufError) {
    var request: WireReader = request
    var record: WireReader = try request.nested()
    var (headers, fields): (Int, Int) = (0, 0)
    while headers <= limits.headers, let tag = try record.next() {
      if tag == .length(10) { headers += 1 } else { try count(&fields) }
      try record.skip(tag)
    }
  }

  private func rewrite(_ field: UInt32, record: WireReader) throws(ProtobufError) {
    var record = record
    try scratch.nested(field) { (writer) throws(ProtobufError) in
      var value = UnsafeRawBufferPointer(start: nil, count: 0)
      var key = value
      var (type, crc32c, timestamp) = (UInt32(0), UInt32(0), UInt64(0))
      var (headers, fields) = (0, 0)
      var (hasEmptyKey, hasNullValue) = (false, false)
      while headers <= limits.headers, let tag = try record.next() {
        if tag != .length(10) { try count(&fields) }
        switch tag {
        case .length(1): value = try record.content()
        case .varint(4): type = try record.uint32()
        case .length(8): key = try record.content()
        case .fixed64(9): timestamp = try record.fixed64()
        case .length(10):
          // Write headers at once and the other fields later: a view needs the headers of a record next to each other.
          try rewrite(header: try record.nested(), to: &writer)
          headers += 1
        case .fixed32(11): crc32c = try record.fixed32()
        case .varint(12): hasEmptyKey = try record.bool()
        case .varint(13): hasNullValue = try record.bool()
        default: try record.skip(tag)
        }
      }
      writer.bytes(1, value)
      writer.varint(4, type)
      writer.bytes(8, key)
      writer.fixed64(9, timestamp)
      writer.fixed32(11, crc32c)
      writer.bool(12, hasEmptyKey)
      writer.bool(13, hasNullValue)
    }
  }

  private func rewrite(
    header: WireReader, to writer: inout WireWriter
  ) throws(ProtobufError) {
    var header = header
    var name = UnsafeRawBufferPointer(start: nil, count: 0)
    var value = name
    var hasNullValue = false
    var fields = 0
    while let tag = try header.next() {
      try count(&fields)
      switch tag {
      case .length(1): name = try Self.text(&header, field: 1)
      case .length(2): value = try header.content()
      case .varint(3): hasNullValue = try header.bool()
      default: try header.skip(tag)
      }
    }
    writer.nested(10) {
      $0.bytes(1, name)
      $0.bytes(2, value)
      $0.bool(3, hasNullValue && value.isEmpty)
    }
  }

  /// Reads the bytes of a `string` field. Throws if they are not valid UTF-8.
  private static func text(
    _ reader: inout WireReader, field: UInt32
  ) throws(ProtobufError) -> UnsafeRawBufferPointer {
    let content = try reader.content()
    guard content.isASCII || String(validating: content, as: UTF8.self) != nil else {
      throw .invalidUTF8(field: field)
    }
    return content
  }
}
