/// A format that is decompressed straight into one buffer.
protocol Decompressor {
  /// The size of the buffer for the first attempt.
  static func expectedBytes(_ input: UnsafeRawBufferPointer) throws(DecompressionError) -> Int

  /// Returns the number of bytes written, or nil if `output` is too small.
  static func decompress(
    _ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
  ) throws(DecompressionError) -> Int?
}

extension Decompressor {
  /// Generous, since pages that are never written use no memory.
  static func expectedBytes(_ input: UnsafeRawBufferPointer) throws(DecompressionError) -> Int {
    max(16 * input.count, 64 << 10)
  }

  /// Each attempt has eight times the space of the one before, so that all together write
  /// little more than twice the result.
  static func decompress(_ input: UnsafeRawBufferPointer, maxBytes: Int) throws(DecompressionError)
    -> [UInt8]
  {
    var capacity = max(1, try expectedBytes(input))
    while true {
      capacity = min(capacity, maxBytes)
      if let output = try attempt(input, capacity: capacity) { return output }
      guard capacity < maxBytes else { throw .tooLarge(maxBytes: maxBytes) }
      capacity *= 8
    }
  }

  private static func attempt(_ input: UnsafeRawBufferPointer, capacity: Int)
    throws(DecompressionError) -> [UInt8]?
  {
    var written: Result<Int?, DecompressionError> = .success(nil)
    let output = [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
      let space = UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: capacity)
      written = Result { () throws(DecompressionError) in try decompress(input, into: space) }
      if case .success(let bytes?) = written { count = bytes }
    }
    return try written.get() == nil ? nil : output
  }
}
