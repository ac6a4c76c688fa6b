import HTTP2
import NIOCore
import NIOPosix

/// Buffers shared by all client connections of an event loop. Their content is valid only within one tick.
final class ClientMemory {
  // Needs no lock: each thread has its own copy.
  private nonisolated(unsafe) static let perThread = ThreadSpecificVariable<ClientMemory>()

  /// Buffer for decrypted data, with space for several TLS records.
  let scratch = UnsafeMutableRawBufferPointer.allocate(byteCount: 64 << 10, alignment: 16)
  let output = HTTP2Output()
  /// Buffer for data to write to the socket. Used again after the socket has accepted all of it.
  var wire = ByteBuffer()
  let pool = HTTP2Pool()
  let windows = WindowBudget(bytes: 32 << 20) { NIODeadline.now().uptimeNanoseconds }

  deinit { scratch.deallocate() }

  /// The buffers of the event loop that runs on the current thread.
  static var current: ClientMemory {
    if let memory = perThread.currentValue { return memory }
    let memory = ClientMemory()
    perThread.currentValue = memory
    return memory
  }
}
