import CZlib

/// Decompresses the codings "gzip" (RFC 1952) and "deflate", which in HTTP and gRPC is the zlib format (RFC 1950).
package enum Inflation {
  package enum Failure: Error, Equatable, Sendable {
    case tooLarge
    case malformed(String)
  }

  /// Sizes in bytes up to which an event loop decompresses data itself.
  private static let smallInput = 16 << 10
  private static let smallOutput = 64 << 10
  private static let stepBytes = 16 << 10

  /// As `inflate`, but returns nil if that is too much work for an event loop.
  package static func inflateIfSmall(
    _ input: UnsafeRawBufferPointer, limit: Int
  ) -> Result<[UInt8], Failure>? {
    guard input.count <= smallInput else { return nil }
    let result = inflate(input, limit: min(limit, smallOutput))
    return result == .failure(.tooLarge) && limit > smallOutput ? nil : result
  }

  /// - Parameter limit: maximum size of the result in bytes. Decompression stops there.
  package static func inflate(
    _ input: UnsafeRawBufferPointer, limit: Int
  ) -> Result<[UInt8], Failure> {
    var members: Int = 1
    return inflate(input, limit: limit, members: &members)
  }

  /// - Parameter members: rises with each member after the first.
  package static func inflate(_ input: UnsafeRawBufferPointer, limit: Int, members: inout Int)
    -> Result<[UInt8], Failure>
  {
    guard let count = UInt32(exactly: input.count) else { return .failure(.tooLarge) }
    var state = z_stream()
    state.next_in = input.baseAddress?.assumingMemoryBound(to: UInt8.self)
    state.avail_in = count
    // zlib keeps the address of the stream.
    return withUnsafeMutablePointer(to: &state) { stream in
      let code = distlog_inflate_init(stream)
      precondition(code == Z_OK, "zlib cannot be initialized: error \(code)")
      defer { inflateEnd(stream) }
      return read(stream, limit: limit, &members)
    }
  }

  private static func read(
    _ stream: UnsafeMutablePointer<z_stream>, limit: Int, _ members: inout Int
  ) -> Result<[UInt8], Failure> {
    let step = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: stepBytes)
    defer { step.deallocate() }
    var output: [UInt8] = []
    while true {
      stream.pointee.next_out = step.baseAddress
      stream.pointee.avail_out = UInt32(step.count)
      let code = CZlib.inflate(stream, Z_NO_FLUSH)
      let count = step.count - Int(stream.pointee.avail_out)
      guard output.count + count <= limit else { return .failure(.tooLarge) }
      output.append(contentsOf: UnsafeBufferPointer(start: step.baseAddress, count: count))
      switch code {
      case Z_OK: continue
      case Z_STREAM_END where stream.pointee.avail_in == 0: return .success(output)
      // A gzip file is a series of members (RFC 1952 section 2.2).
      case Z_STREAM_END:
        inflateReset(stream)
        members += 1
      case Z_BUF_ERROR: return .failure(.malformed("the data ends too early"))
      default:
        guard let text = stream.pointee.msg else {
          return .failure(.malformed("zlib error \(code)"))
        }
        return .failure(.malformed(String(cString: text)))
      }
    }
  }
}
