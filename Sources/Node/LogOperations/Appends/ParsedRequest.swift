package import LogAPI
package import Protobuf

/// A produce request, parsed on the event loop if that is quick, and otherwise on another thread (`PreparedRequest`).
/// It borrows all its memory, so that passing it on counts no references. It is passed `inout` where each request
/// would pay for a copy of its 200 bytes.
package struct ParsedRequest {
  /// Maximum number of fields that an event loop parses for one message: a few milliseconds, validation included. The 4 MiB
  /// of a message have room for two million.
  package static let maxFields = 100_000
  /// Size in bytes up to which an event loop parses a request in any encoding.
  static let smallBytes = 16 << 10

  package var view = ProduceRequestView()
  /// Size of the message.
  package let bytes: Int
  /// Why the message is no request. `view` is empty then.
  package var error: ProtobufError?
  /// Not `unowned(unsafe)`: with Swift 6.3, a nil in such a field makes an optional `ParsedRequest` read as nil.
  fileprivate var owner: Unmanaged<PreparedRequest>?

  var prepared: PreparedRequest? { owner?.takeUnretainedValue() }

  package init(bytes: Int) { self.bytes = bytes }

  package init(view: ProduceRequestView, bytes: Int) {
    self.view = view
    self.bytes = bytes
  }
}

extension ParsedRequest {
  /// Parses a message, however long that takes. The result is valid until `reader` is used again.
  @inline(__always)
  package init(_ message: UnsafeRawBufferPointer, _ reader: ProduceRequestReader) {
    bytes = message.count
    do throws(ProtobufError) { view = try reader.read(message) } catch { self.error = error }
  }

  /// Fills an empty request. Returns false if the message is too much work for an event loop.
  package mutating func parseQuickly(
    _ message: UnsafeRawBufferPointer, _ reader: ProduceRequestReader
  )
    -> Bool
  {
    if message.count > Self.smallBytes {
      var fields = Self.maxFields
      guard let scanned = reader.scan(message, fields: &fields) else { return false }
      view = scanned
    } else {
      do throws(ProtobufError) { try reader.read(message, into: &view) } catch {
        self.error = error
      }
    }
    return true
  }
}

/// A copy of a produce request that another thread parses and validates, so that the event loop only has to copy its
/// records. It has one owner at a time.
package final class PreparedRequest: @unchecked Sendable {
  private let message: UnsafeMutableRawBufferPointer
  private let validator: RequestValidator
  /// Owns the memory of a request in an uncommon encoding.
  private let reader: ProduceRequestReader
  private var request = ParsedRequest(bytes: 0)
  private(set) var refusal: OperationError?
  private(set) var records: [RecordView] = []
  /// Those of `records` that decide how the request is traced.
  private(set) var traced: [RecordView] = []

  package init(copying bytes: UnsafeRawBufferPointer, _ validator: RequestValidator) {
    message = .allocate(byteCount: bytes.count, alignment: 1)
    message.copyMemory(from: bytes)
    self.validator = validator
    reader = ProduceRequestReader(
      .init(records: validator.limits.batchRecords, headers: validator.limits.headers))
  }

  deinit { message.deallocate() }

  /// The result of `prepare`. Valid as long as this object exists.
  package var parsed: ParsedRequest {
    var parsed = request
    parsed.owner = .passUnretained(self)
    return parsed
  }

  package func prepare() {
    request = ParsedRequest(UnsafeRawBufferPointer(message), reader)
    refusal = validator.check(request.view)
    guard refusal == nil else { return }
    records = request.view.hasRecord ? [request.view.record] : Array(request.view.records)
    traced = AppendTracer.relevant(among: records)
  }
}
