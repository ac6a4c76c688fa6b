package import Protobuf

/// A `ProduceRequest` whose fields point into the received bytes instead of copying them. Valid as long as these bytes
/// exist, and until the `ProduceRequestReader` parses another request.
package struct ProduceRequestView {
  /// Whether the request has a single `record`. If not, the view `record` is empty.
  package var hasRecord = false
  package var record = RecordView()
  /// Name of the log in UTF-8; empty for the default log.
  package var log = UnsafeRawBufferPointer(start: nil, count: 0)
  package var recordCount = 0
  package var inlineFailures = false
  /// False if the request has no guard, and certainly no header `distlog-id`.
  package var mayNeedVerdict: Bool = false
  package var producerID: UInt64 = 0
  package var producerEpoch: UInt32 = 0
  package var partitioner: KeyPartitioner = .unspecified
  package var sequence: UInt64 = 0
  package var expectedOffset: UInt64?
  /// The request's bytes from its first `records` field to the end.
  fileprivate var batch = UnsafeRawBufferPointer(start: nil, count: 0)
  /// The same from its first guard.
  fileprivate var guarded: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
  fileprivate var isTrusted = false

  package init() {}

  /// The records of the batch, parsed one at a time.
  package var records: RecordViews { RecordViews(rest: batch, isTrusted: isTrusted) }

  package var hasGuards: Bool { !guarded.isEmpty }

  /// Throws `tooManyFields` if the guards and their fields are more than `limit`. It counts before it decodes, since short
  /// keys take many times their size in memory.
  package func guards(atMost limit: Int) throws(ProtobufError) -> [Guard] {
    var (reader, guards, count): (WireReader, [Guard], Int) = (WireReader(guarded), [], 0)
    while let tag = try reader.next() {
      guard tag == .length(17) else {
        try reader.skip(tag)
        continue
      }
      var ahead: WireReader = reader
      var fields: WireReader = try ahead.nested()
      count += 1
      while count <= limit, let field = try fields.next() {
        try fields.skip(field)
        count += 1
      }
      guard count <= limit else { throw .tooManyFields }
      try reader.message(appendingTo: &guards)
    }
    return guards
  }
}

/// Iterates over the `records` of a `ProduceRequestView`.
package struct RecordViews: Sequence, IteratorProtocol {
  /// The request's bytes after the last returned record. `scan` has checked that they consist of complete fields.
  fileprivate var rest: UnsafeRawBufferPointer
  fileprivate let isTrusted: Bool

  package mutating func next() -> RecordView? {
    guard let base = rest.baseAddress else { return nil }
    var cursor = ByteCursor(base, count: rest.count)
    while let tag = cursor.byte() {
      if tag == 0x4A {
        guard let content = cursor.content() else { return nil }
        rest = cursor.rest
        var record = RecordView()
        return RecordScanner.scan(content, trusted: isTrusted, maxHeaders: .max, into: &record)
          ? record : nil
      }
      if tag == 0x8A, cursor.field17() != nil { continue }
      guard tag == 0x80 ? cursor.field16() != nil : cursor.skipField(tag) else { return nil }
    }
    return nil
  }
}

extension ProduceRequestView {
  /// Parses a request into an empty view. Returns false if the encoding is uncommon or a limit is exceeded.
  mutating func scan(
    _ bytes: UnsafeRawBufferPointer, trusted: Bool, _ limits: ProduceRequestReader.Limits
  ) -> Bool {
    var fields = Int.max
    return scan(bytes, trusted: trusted, limits, fields: &fields)
  }

  /// - Parameter budget: how many more fields may be read, those of records included.
  mutating func scan(
    _ bytes: UnsafeRawBufferPointer, trusted: Bool, _ limits: ProduceRequestReader.Limits,
    fields budget: inout Int
  ) -> Bool {
    // A local variable can stay in a register.
    var fields = budget
    defer { budget = fields }
    guard let base = bytes.baseAddress else { return true }
    isTrusted = trusted
    var cursor = ByteCursor(base, count: bytes.count)
    while let tag = cursor.byte() {
      guard fields > 0 else { return false }
      fields &-= 1
      switch tag {
      case 0x0A:
        // A second `record` must be merged with the first one, which only `ProduceRequestReader` can do.
        guard !hasRecord, let content = cursor.content() else { return false }
        guard
          RecordScanner.scan(
            content, trusted: trusted, maxHeaders: limits.headers, fields: &fields, into: &record)
        else { return false }
        hasRecord = true
        if record.mayHaveID { mayNeedVerdict = true }
      case 0x42:
        guard let log = cursor.content(), trusted || log.isASCII else { return false }
        self.log = log
      case 0x4A:
        let start = cursor.position - 1
        guard recordCount < limits.records, let content = cursor.content() else { return false }
        var unused = RecordView()
        guard
          RecordScanner.scan(
            content, trusted: trusted, maxHeaders: limits.headers, fields: &fields, into: &unused)
        else { return false }
        if recordCount == 0 {
          batch = UnsafeRawBufferPointer(start: start, count: base + bytes.count - start)
        }
        recordCount += 1
        if unused.mayHaveID { mayNeedVerdict = true }
      case 0x50:
        guard let id = cursor.varint() else { return false }
        producerID = id
      case 0x58:
        guard let epoch = cursor.varint() else { return false }
        producerEpoch = UInt32(truncatingIfNeeded: epoch)
      case 0x60:
        guard let number = cursor.varint() else { return false }
        sequence = number
      case 0x68:
        guard let offset = cursor.varint() else { return false }
        expectedOffset = offset
      case 0x78:
        guard let flag = cursor.varint() else { return false }
        inlineFailures = flag != 0
      case 0x80:
        guard let number = cursor.field16() else { return false }
        partitioner = KeyPartitioner(rawValue: Int32(truncatingIfNeeded: number))
      case 0x8A:
        let start: UnsafeRawPointer = cursor.position - 1
        guard cursor.field17() != nil else { return false }
        if guarded.isEmpty {
          guarded = UnsafeRawBufferPointer(start: start, count: base + bytes.count - start)
        }
        mayNeedVerdict = true
      default:
        guard cursor.skipField(tag) else { return false }
      }
    }
    return true
  }
}

extension ByteCursor {
  /// After the byte 0x80: the value of the varint field 16, whose tag has two bytes. Nil for another field.
  @inline(__always)
  fileprivate mutating func field16() -> UInt64? { byte() == 0x01 ? varint() : nil }

  /// After the byte 0x8A: the content of the field 17. Nil for another field.
  fileprivate mutating func field17() -> UnsafeRawBufferPointer? {
    byte() == 0x01 ? content() : nil
  }
}
