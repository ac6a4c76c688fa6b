/// The 5 bytes before each gRPC message: a flag (1 = compressed) and the length in big-endian order. Source: gRPC over
/// HTTP/2, "Length-Prefixed-Message".
@usableFromInline package enum MessagePrefix {
  @inlinable package static var size: Int { 5 }

  /// The first message in `bytes`, and what follows it; nil if it is incomplete, compressed or longer than `limit`.
  @inlinable @inline(__always)
  package static func split(_ bytes: UnsafeRawBufferPointer, limit: Int)
    -> (message: UnsafeRawBufferPointer, rest: UnsafeRawBufferPointer)?
  {
    guard let base = bytes.baseAddress, bytes.count >= size, bytes[0] == 0 else { return nil }
    let length: Int = Int(UInt32(bigEndian: base.loadUnaligned(fromByteOffset: 1, as: UInt32.self)))
    let end: Int = size + length
    guard length <= limit, end <= bytes.count else { return nil }
    return (
      UnsafeRawBufferPointer(start: base + size, count: length),
      UnsafeRawBufferPointer(start: base + end, count: bytes.count - end)
    )
  }

  /// Writes the prefix of an uncompressed message of `length` bytes.
  @inlinable @inline(__always)
  package static func write(length: Int, to target: UnsafeMutableRawPointer) {
    target.storeBytes(of: 0, as: UInt8.self)
    target.storeBytes(
      of: UInt32(truncatingIfNeeded: length).bigEndian, toByteOffset: 1, as: UInt32.self)
  }
}

/// Splits a stream of bytes into gRPC messages. A message that lies completely in one chunk is delivered without a
/// copy. A message across several chunks is buffered, once its length is checked against the limit. The buffer grows as
/// bytes arrive, not to the length that the prefix claims, unless `trustsLengths` is set.
package struct MessageDeframer: Sendable {
  /// A complete message, without its prefix.
  package struct Message {
    /// Valid only during the call that delivers the message.
    package let bytes: UnsafeRawBufferPointer
    package let isCompressed: Bool
    /// The same bytes, if they are in an array already.
    private let buffer: ArraySlice<UInt8>?

    package init(
      _ bytes: UnsafeRawBufferPointer, isCompressed: Bool = false, buffer: ArraySlice<UInt8>? = nil
    ) {
      self.bytes = bytes
      self.isCompressed = isCompressed
      self.buffer = buffer
    }

    /// The bytes for later use. A buffered message is not copied.
    package func kept() -> ArraySlice<UInt8> { buffer ?? [UInt8](bytes)[...] }
  }

  /// Received bytes of an incomplete message, prefix included.
  private var partial: [UInt8] = []
  /// Size in bytes that `partial` will have when the message is complete; 0 while not even the prefix is complete.
  private var expected = 0

  /// Whether the buffer gets the claimed length at once, which saves copies. Only for trusted senders.
  package var trustsLengths = false

  package init() {}

  /// Whether the last received message is still incomplete.
  package var isMidMessage: Bool { !partial.isEmpty }

  /// How many bytes complete the incomplete message, or at first its prefix; 0 if there is none.
  package var missingBytes: Int {
    partial.isEmpty ? 0 : max(expected, MessagePrefix.size) - partial.count
  }

  /// Memory in use, in bytes: the received part of an incomplete message, or the empty buffer kept for the next one.
  package var bufferedBytes: Int { partial.isEmpty ? partial.capacity : partial.count }

  /// Processes the next chunk and passes each complete message to `body`, in order.
  ///
  /// - Parameter limit: maximum size of one message, in bytes.
  /// - Throws: if a message is invalid or too large. The rest of the stream cannot be parsed then.
  package mutating func feed(
    _ chunk: UnsafeRawBufferPointer, limit: Int, _ body: (UnsafeRawBufferPointer) -> Void
  ) throws(FramingError) {
    try feed(chunk, limit: limit, hasEncoding: false) { body($0.bytes) }
  }

  /// - Parameter hasEncoding: whether messages may be compressed.
  @inline(__always)
  package mutating func feed(
    _ chunk: UnsafeRawBufferPointer, limit: Int, hasEncoding: Bool, _ body: (Message) -> Void
  ) throws(FramingError) {
    var rest = chunk
    if isMidMessage {
      try resume(&rest, limit: limit, hasEncoding, body)
    }
    while let base = rest.baseAddress, rest.count >= MessagePrefix.size {
      let length = try Self.length(base, limit: limit, hasEncoding)
      let size = MessagePrefix.size + length
      guard rest.count >= size else {
        expected = size
        break
      }
      let bytes = UnsafeRawBufferPointer(start: base + MessagePrefix.size, count: length)
      body(Message(bytes, isCompressed: rest[0] == 1))
      rest = UnsafeRawBufferPointer(rebasing: rest[size...])
    }
    if !rest.isEmpty { partial.append(contentsOf: rest) }
  }

  /// Appends bytes from `rest` to the incomplete message in `partial`, and delivers the message once it is complete.
  private mutating func resume(
    _ rest: inout UnsafeRawBufferPointer, limit: Int, _ hasEncoding: Bool, _ body: (Message) -> Void
  ) throws(FramingError) {
    if expected == 0 {
      buffer(&rest, upTo: MessagePrefix.size)
      guard partial.count == MessagePrefix.size else { return }
      let length = partial[1...].reduce(0 as UInt32) { $0 << 8 | UInt32($1) }
      expected =
        MessagePrefix.size + (try Self.check(partial[0], length, limit: limit, hasEncoding))
    }
    buffer(&rest, upTo: expected)
    guard partial.count == expected else { return }
    partial.withUnsafeBytes { whole in
      let bytes = UnsafeRawBufferPointer(rebasing: whole[MessagePrefix.size...])
      body(Message(bytes, isCompressed: whole[0] == 1, buffer: partial[MessagePrefix.size...]))
    }
    release()
  }

  private mutating func buffer(_ rest: inout UnsafeRawBufferPointer, upTo size: Int) {
    let count = min(size - partial.count, rest.count)
    if partial.count + count > partial.capacity {
      partial.reserveCapacity(trustsLengths ? size : min(size, 4 * (partial.count + count)))
    }
    partial.append(contentsOf: rest[..<count])
    rest = UnsafeRawBufferPointer(rebasing: rest[count...])
  }

  /// Empties the buffer. Up to 16 KiB of memory are kept for the next incomplete message.
  private mutating func release() {
    partial.removeAll(keepingCapacity: partial.capacity <= Self.keptCapacity)
    expected = 0
  }

  private static let keptCapacity = 16 << 10

  /// Reads and checks the length in the prefix at `base`.
  private static func length(_ base: UnsafeRawPointer, limit: Int, _ hasEncoding: Bool)
    throws(FramingError) -> Int
  {
    let length = base.loadUnaligned(fromByteOffset: 1, as: UInt32.self)
    return try check(
      base.load(as: UInt8.self), UInt32(bigEndian: length), limit: limit, hasEncoding)
  }

  /// Returns `length`. Throws if the flag is not allowed, or if the length exceeds the limit.
  private static func check(
    _ flag: UInt8, _ length: UInt32, limit: Int, _ hasEncoding: Bool
  ) throws(FramingError) -> Int {
    guard flag == 0 || flag == 1 && hasEncoding else {
      throw flag == 1 ? .compressedWithoutEncoding : .unknownFlag(flag)
    }
    guard Int(length) <= limit else { throw .messageTooLarge(size: Int(length), limit: limit) }
    return Int(length)
  }
}
