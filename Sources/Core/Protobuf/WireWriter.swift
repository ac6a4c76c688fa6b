/// Encoder for protobuf messages. Appends fields to a growing buffer.
///
/// Fields that are zero or empty are omitted, as in proto3. With `always: true` they are written, which elements of
/// repeated fields and members of a oneof need.
///
/// The methods are inlinable, because messages are defined in other modules and a function call costs more than
/// encoding a field. This requires `@usableFromInline` for `package` types.
@usableFromInline package struct WireWriter: ~Copyable {
  @usableFromInline var base: UnsafeMutableRawPointer
  @usableFromInline var capacity: Int
  @usableFromInline var used = 0

  @inlinable
  package var count: Int { used }

  @inlinable
  package init(capacity: Int = 64) {
    self.capacity = max(capacity, 16)
    base = .allocate(byteCount: self.capacity, alignment: 8)
  }

  @inlinable
  deinit { base.deallocate() }

  /// Copies the written bytes.
  @inlinable
  package borrowing func bytes() -> [UInt8] {
    [UInt8](UnsafeRawBufferPointer(start: base, count: used))
  }

  /// Passes the written bytes to `body` without copying them.
  @inlinable
  package borrowing func withUnsafeBytes<Result, Failure: Error>(
    _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
  ) throws(Failure) -> Result {
    try body(UnsafeRawBufferPointer(start: base, count: used))
  }

  /// Removes the written bytes but keeps the allocated memory.
  @inlinable
  package mutating func removeAll() { used = 0 }

  /// Removes all but the first `count` bytes.
  package mutating func truncate(to count: Int) {
    precondition(count <= used, "cannot truncate \(used) bytes to \(count)")
    used = count
  }

  // MARK: - Fields

  /// Writes a `uint32` or `uint64` field.
  @inlinable @inline(__always)
  package mutating func varint(_ field: UInt32, _ value: UInt64, always: Bool = false) {
    if always || value != 0 { putVarint(field, value) }
  }

  /// Apart from `varint`, so that an omitted field costs no call.
  @inlinable
  mutating func putVarint(_ field: UInt32, _ value: UInt64) {
    reserve(2 * Varint.maxSize)
    put(field << 3)
    used += Varint.write(value, to: base + used)
  }

  @inlinable @inline(__always)
  package mutating func varint(_ field: UInt32, _ value: UInt32, always: Bool = false) {
    varint(field, UInt64(value), always: always)
  }

  /// Writes an `int32`, `int64` or enum field. Negative values take ten bytes.
  @inlinable
  package mutating func signed(_ field: UInt32, _ value: some BinaryInteger, always: Bool = false) {
    varint(field, UInt64(truncatingIfNeeded: value), always: always)
  }

  /// Writes a `sint32` or `sint64` field.
  @inlinable
  package mutating func zigZag(_ field: UInt32, _ value: Int64, always: Bool = false) {
    varint(field, Varint.zigZag(value), always: always)
  }

  @inlinable @inline(__always)
  package mutating func bool(_ field: UInt32, _ value: Bool, always: Bool = false) {
    varint(field, value ? 1 as UInt64 : 0, always: always)
  }

  @inlinable
  package mutating func fixed32(_ field: UInt32, _ value: UInt32, always: Bool = false) {
    guard always || value != 0 else { return }
    reserve(Varint.maxSize + 4)
    put(field << 3 | 5)
    base.storeBytes(of: value.littleEndian, toByteOffset: used, as: UInt32.self)
    used += 4
  }

  @inlinable
  package mutating func fixed64(_ field: UInt32, _ value: UInt64, always: Bool = false) {
    guard always || value != 0 else { return }
    reserve(Varint.maxSize + 8)
    put(field << 3 | 1)
    base.storeBytes(of: value.littleEndian, toByteOffset: used, as: UInt64.self)
    used += 8
  }

  @inlinable
  package mutating func bytes(_ field: UInt32, _ value: [UInt8], always: Bool = false) {
    value.withUnsafeBytes { bytes(field, $0, always: always) }
  }

  @inlinable
  package mutating func bytes(
    _ field: UInt32, _ value: UnsafeRawBufferPointer, always: Bool = false
  ) {
    guard always || !value.isEmpty else { return }
    reserve(2 * Varint.maxSize + value.count)
    put(field << 3 | 2)
    used += Varint.write(UInt64(value.count), to: base + used)
    append(value)
  }

  @usableFromInline
  package mutating func string(_ field: UInt32, _ value: String, always: Bool = false) {
    guard always || !value.isEmpty else { return }
    var value = value
    value.withUTF8 { bytes(field, UnsafeRawBufferPointer($0), always: true) }
  }

  // MARK: - Nesting

  /// Writes a singular message field; omitted if nil, but not if it is empty.
  @inlinable
  package mutating func message(_ field: UInt32, _ message: (some ProtobufMessage)?) {
    guard let message else { return }
    let start = beginNested(field)
    message.write(to: &self)
    endNested(start)
  }

  /// Writes a repeated message field.
  @inlinable
  package mutating func messages(_ field: UInt32, _ messages: [some ProtobufMessage]) {
    for message in messages { self.message(field, message) }
  }

  /// Writes a length-delimited field with the content that `body` writes.
  @inlinable
  package mutating func nested<Failure: Error>(
    _ field: UInt32, _ body: (inout WireWriter) throws(Failure) -> Void
  ) throws(Failure) {
    let start = beginNested(field)
    try body(&self)
    endNested(start)
  }

  /// Writes a packed repeated field; omitted if empty. `body` writes one value with a `raw...` method.
  @inlinable
  package mutating func packed<Value>(
    _ field: UInt32, _ values: [Value], _ body: (inout WireWriter, Value) -> Void
  ) {
    guard !values.isEmpty else { return }
    nested(field) { writer in
      for value in values { body(&writer, value) }
    }
  }

  /// Writes the tag of a length-delimited field and reserves one byte for its length.
  @inlinable
  mutating func beginNested(_ field: UInt32) -> Int {
    reserve(Varint.maxSize + 1)
    put(field << 3 | 2)
    used += 1
    return used
  }

  /// Writes the length of a length-delimited field. Moves the content if the length takes more than the reserved byte.
  @inlinable
  mutating func endNested(_ start: Int) {
    let length = used - start
    let extra = Varint.size(UInt64(length)) - 1
    if extra > 0 {
      reserve(extra)
      (base + start + extra).copyMemory(from: base + start, byteCount: length)
      used += extra
    }
    _ = Varint.write(UInt64(length), to: base + start - 1)
  }

  // MARK: - Without a tag

  @inlinable
  package mutating func rawVarint(_ value: UInt64) {
    reserve(Varint.maxSize)
    used += Varint.write(value, to: base + used)
  }

  @inlinable
  package mutating func raw(_ value: UnsafeRawBufferPointer) {
    reserve(value.count)
    append(value)
  }

  // MARK: - Memory

  /// Copies bytes to the buffer. The caller must have reserved the space.
  @inlinable
  mutating func append(_ value: UnsafeRawBufferPointer) {
    guard let source = value.baseAddress else { return }
    (base + used).copyMemory(from: source, byteCount: value.count)
    used += value.count
  }

  /// Writes a tag. The caller must have reserved the space.
  @inlinable
  mutating func put(_ tag: UInt32) {
    used += Varint.write(UInt64(tag), to: base + used)
  }

  @inlinable
  mutating func reserve(_ extra: Int) {
    if capacity - used < extra { grow(extra) }
  }

  @usableFromInline @inline(never)
  mutating func grow(_ extra: Int) {
    let larger = max(2 * capacity, used + extra)
    let next = UnsafeMutableRawPointer.allocate(byteCount: larger, alignment: 8)
    next.copyMemory(from: base, byteCount: used)
    base.deallocate()
    base = next
    capacity = larger
  }
}
