import NIOCore
import TLS

/// Responses that are not yet written to the socket. They are encrypted piece by piece, as the client reads.
struct OutputQueue {
  /// A chunk is joined to the one before it if both together are this small, so that they share a TLS record.
  private static let joinedBytes = TLSSession.maxRecordBytes

  private(set) var byteCount = 0
  private let memory: ConnectionMemory
  private var chunks = CircularBuffer<[UInt8]>()
  /// Bytes of the first chunk that were taken.
  private var position = 0

  init(_ memory: ConnectionMemory) { self.memory = memory }

  /// The chunks must be counted in `memory`. They are released when they have been taken.
  mutating func append(_ response: [[UInt8]]) {
    for chunk in response where !chunk.isEmpty {
      byteCount += chunk.count
      if let count = chunks.last?.count, count + chunk.count <= Self.joinedBytes {
        chunks.modify(chunks.index(before: chunks.endIndex)) { $0 += chunk }
      } else {
        chunks.append(chunk)
      }
    }
  }

  /// The next bytes for the socket, beginning with what TLS itself has to send.
  mutating func take(through tls: TLSSession?) throws(TLSError) -> ByteBuffer {
    var left = min(byteCount, PortLimits.writeBytes)
    byteCount -= left
    var wire = ByteBufferAllocator().buffer(capacity: tls?.maxCiphertextBytes(for: left) ?? left)
    if let tls, tls.pendingBytes > 0 {
      wire.writeWithUnsafeMutableBytes(minimumWritableBytes: tls.pendingBytes, tls.takePending)
    }
    while left > 0, let chunk = chunks.first {
      let piece = chunk[position..<min(chunk.count, position + left)]
      if let error = piece.withUnsafeBytes({ Self.write($0, to: &wire, tls) }) { throw error }
      (position, left) = (piece.endIndex, left - piece.count)
      guard position == chunk.count else { break }
      position = 0
      memory.count(-chunks.removeFirst().count)
    }
    return wire
  }

  private static func write(
    _ plain: UnsafeRawBufferPointer, to wire: inout ByteBuffer, _ tls: TLSSession?
  ) -> TLSError? {
    guard let tls else {
      wire.writeBytes(plain)
      return nil
    }
    var failure: TLSError?
    let space = tls.maxCiphertextBytes(for: plain.count)
    wire.writeWithUnsafeMutableBytes(minimumWritableBytes: space) { target in
      do throws(TLSError) {
        return try tls.write(plain, into: target)
      } catch {
        failure = error
        return 0
      }
    }
    return failure
  }
}
