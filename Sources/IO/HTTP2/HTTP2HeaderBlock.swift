import CNghttp2
import Glibc

/// The header fields of one received header block, in order. Valid only during the delegate call that passes the block.
///
/// Names and values stay in nghttp2's buffers. A small block keeps them until the next one has arrived, which usually
/// repeats its fields.
///
/// The state is behind a pointer, so that the session can hold this struct as a constant. For a mutable class property,
/// Swift would check exclusive access at every header field.
package struct HTTP2HeaderBlock {
  /// A reference to an immutable `nghttp2_rcbuf`. An entry of the HPACK table has the same one at each use.
  private struct Text {
    let buffer: OpaquePointer
    let bytes: UnsafeRawBufferPointer

    init(_ buffer: OpaquePointer) {
      let vector: nghttp2_vec = nghttp2_rcbuf_get_buf(buffer)
      self.buffer = buffer
      bytes = UnsafeRawBufferPointer(start: vector.base, count: vector.len)
    }

    @inline(__always)
    func equals(_ other: OpaquePointer) -> Bool {
      other == buffer || bytes.equals(bytes: Text(other).bytes)
    }
  }

  private struct Field {
    let name: Text
    let value: Text
    let role: RequestRules.Role
    /// Its share of `listSize`.
    let size: Int

    func release() {
      nghttp2_rcbuf_decref(name.buffer)
      nghttp2_rcbuf_decref(value.buffer)
    }
  }

  /// Invariant: count <= retained <= fields.count. The fields from `count` to `retained` are of the previous block.
  private struct State {
    var fields: UnsafeMutableBufferPointer<Field> = .init(start: nil, count: 0)
    var count: Int = 0
    var retained: Int = 0
    var listSize: Int = 0
    var revision: Int = 0
  }

  /// Largest `listSize` of a block that an idle connection keeps.
  private static let maxKeptSize: Int = 1 << 10

  private let limit: Int
  private let state: UnsafeMutablePointer<State>

  init(limit: Int) {
    self.limit = limit
    state = .allocate(capacity: 1)
    state.initialize(to: State())
  }

  func deallocate() {
    removeAll()
    state.deallocate()
  }

  func begin() { (state.pointee.count, state.pointee.listSize) = (0, 0) }

  /// Called after the last field. Releases what is left of the previous block.
  func complete() {
    while state.pointee.retained > count {
      state.pointee.retained -= 1
      state.pointee.fields[state.pointee.retained].release()
      state.pointee.revision += 1
    }
  }

  /// Called when the complete block has been used.
  func end() { if listSize > min(limit, Self.maxKeptSize) { removeAll() } }

  func removeAll() {
    begin()
    complete()
    state.pointee.revision += 1
    state.pointee.fields.deallocate()
    state.pointee.fields = .init(start: nil, count: 0)
  }

  /// Two blocks of a session with the same revision have the same fields.
  package var revision: Int { state.pointee.revision }

  /// Size of the header block by RFC 9113 section 6.5.2: names, values and 32 bytes a field. Includes dropped fields.
  package var listSize: Int { state.pointee.listSize }

  /// Whether the header block exceeds the advertised size limit. The fields past the limit are dropped.
  package var isTooLarge: Bool { listSize > limit }

  package var count: Int { state.pointee.count }

  package subscript(index: Int) -> (name: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) {
    precondition(index >= 0)
    precondition(index < count)
    let field: Field = state.pointee.fields[index]
    return (field.name.bytes, field.value.bytes)
  }

  /// The first value of the header `name`; nil if there is no such header.
  package func value(of name: StaticString) -> String? {
    for index in 0..<count where self[index].name.equals(name) {
      return String(decoding: self[index].value, as: UTF8.self)
    }
    return nil
  }

  func value(in role: RequestRules.Role) -> UnsafeRawBufferPointer? {
    state.pointee.fields[..<count].first { $0.role.contains(role) }?.value.bytes
  }

  /// Adds a field, given as two `nghttp2_rcbuf`. Returns its role, which is `regular` for all fields of a response.
  @inline(__always)
  func append(name: OpaquePointer, value: OpaquePointer, isRequest: Bool) -> RequestRules.Role {
    appendKnown { $0.name.buffer == name && $0.value.buffer == value }
      ?? appendLiteral(name, value, isRequest: isRequest)
  }

  /// Keeps the next field of the previous block, if `isSame` accepts it.
  @inline(__always)
  private func appendKnown(if isSame: (Field) -> Bool) -> RequestRules.Role? {
    let index: Int = count
    guard index < state.pointee.retained else { return nil }
    let known: Field = state.pointee.fields[index]
    let size: Int = listSize &+ known.size
    guard size <= limit, isSame(known) else { return nil }
    (state.pointee.count, state.pointee.listSize) = (index &+ 1, size)
    return known.role
  }

  /// A field that is not in the HPACK table has new buffers, also if it is repeated.
  @inline(never)
  private func appendLiteral(_ name: OpaquePointer, _ value: OpaquePointer, isRequest: Bool)
    -> RequestRules.Role
  {
    appendKnown { $0.name.equals(name) && $0.value.equals(value) }
      ?? appendNew(Text(name), Text(value), isRequest: isRequest)
  }

  @inline(never)
  private func appendNew(_ name: Text, _ value: Text, isRequest: Bool) -> RequestRules.Role {
    let role: RequestRules.Role =
      isRequest ? RequestRules.role(name: name.bytes, value: value.bytes) : .regular
    let size: Int = name.bytes.count + value.bytes.count + 32
    let field: Field = Field(name: name, value: value, role: role, size: size)
    state.pointee.revision += 1
    state.pointee.listSize += field.size
    guard !isTooLarge else { return role }
    nghttp2_rcbuf_incref(name.buffer)
    nghttp2_rcbuf_incref(value.buffer)
    if count < state.pointee.retained {
      state.pointee.fields[count].release()
    } else {
      if count == state.pointee.fields.count { grow() }
      state.pointee.retained += 1
    }
    state.pointee.fields.initializeElement(at: count, to: field)
    state.pointee.count += 1
    return role
  }

  private func grow() {
    let larger: UnsafeMutableBufferPointer<Field> = .allocate(capacity: max(10, 2 * count))
    _ = larger.moveInitialize(fromContentsOf: state.pointee.fields)
    state.pointee.fields.deallocate()
    state.pointee.fields = larger
  }
}

extension UnsafeRawBufferPointer {
  package func equals(bytes other: UnsafeRawBufferPointer) -> Bool {
    guard count == other.count else { return false }
    guard let ours = baseAddress, let theirs = other.baseAddress else { return true }
    return memcmp(ours, theirs, count) == 0
  }

  /// Whether these bytes equal the UTF-8 bytes of `text`.
  @inlinable
  package func equals(_ text: StaticString) -> Bool {
    let other = UnsafeRawPointer(text.utf8Start)
    guard count == text.utf8CodeUnitCount else { return false }
    guard let base = baseAddress else { return true }
    var position = 0
    while position + 8 <= count {
      let ours = base.loadUnaligned(fromByteOffset: position, as: UInt64.self)
      guard ours == other.loadUnaligned(fromByteOffset: position, as: UInt64.self) else {
        return false
      }
      position += 8
    }
    while position < count {
      guard
        base.load(fromByteOffset: position, as: UInt8.self)
          == other.load(fromByteOffset: position, as: UInt8.self)
      else { return false }
      position += 1
    }
    return true
  }
}
