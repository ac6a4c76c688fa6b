import CNghttp2

/// A list of header fields to send, in nghttp2's format. Names must be lower-case. Static strings are never copied.
/// Other bytes are copied into the list, and again by nghttp2 on submission, so a list can be reused or released after
/// any call that takes it.
package final class HTTP2HeaderList {
  /// The first `count` are in use. An array would be retained for each submission.
  private var fields: UnsafeMutableBufferPointer<nghttp2_nv> = .allocate(capacity: 8)
  private var count: Int = 0
  /// Names and values that are not static strings, in order.
  private var bytes: [UInt8] = []

  package init() {}

  deinit { fields.deallocate() }

  package convenience init(_ fields: KeyValuePairs<StaticString, StaticString>) {
    self.init()
    for (name, value) in fields { append(name, value) }
  }

  package func append(_ name: StaticString, _ value: StaticString) {
    var field = Self.field(named: name)
    field.value = UnsafeMutablePointer(mutating: value.utf8Start)
    field.valuelen = value.utf8CodeUnitCount
    field.flags |= UInt8(NGHTTP2_NV_FLAG_NO_COPY_VALUE.rawValue)
    add(field)
  }

  package func append(_ name: String, _ value: String) {
    let start = bytes.count
    bytes.append(contentsOf: name.utf8)
    let middle = bytes.count
    bytes.append(contentsOf: value.utf8)
    add(
      nghttp2_nv(
        name: nil, value: nil, namelen: middle - start, valuelen: bytes.count - middle, flags: 0))
  }

  /// Calls `body` with the fields in nghttp2's format. The pointers are valid until `body` returns.
  @inline(__always)
  func withFields<R>(_ body: (UnsafePointer<nghttp2_nv>?, Int) -> R) -> R {
    defer { withExtendedLifetime(self) {} }
    if bytes.isEmpty { return body(UnsafePointer(fields.baseAddress), count) }
    return bytes.withUnsafeMutableBufferPointer { bytes in
      var next = bytes.baseAddress
      for i in 0..<count {
        if fields[i].flags & UInt8(NGHTTP2_NV_FLAG_NO_COPY_NAME.rawValue) == 0 {
          fields[i].name = next
          next = next.map { $0 + fields[i].namelen }
        }
        if fields[i].flags & UInt8(NGHTTP2_NV_FLAG_NO_COPY_VALUE.rawValue) == 0 {
          fields[i].value = next
          next = next.map { $0 + fields[i].valuelen }
        }
      }
      return body(UnsafePointer(fields.baseAddress), count)
    }
  }

  private func add(_ field: nghttp2_nv) {
    if count == fields.count {
      let larger: UnsafeMutableBufferPointer<nghttp2_nv> = .allocate(capacity: 2 * count)
      _ = larger.moveInitialize(fromContentsOf: fields)
      fields.deallocate()
      fields = larger
    }
    fields.initializeElement(at: count, to: field)
    count += 1
  }

  private static func field(named name: StaticString) -> nghttp2_nv {
    nghttp2_nv(
      name: UnsafeMutablePointer(mutating: name.utf8Start), value: nil,
      namelen: name.utf8CodeUnitCount, valuelen: 0,
      flags: UInt8(NGHTTP2_NV_FLAG_NO_COPY_NAME.rawValue))
  }
}
