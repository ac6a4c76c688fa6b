internal import Glibc

/// A file descriptor for output. A write blocks until all bytes are written.
package struct OutputSink: Sendable {
  package enum Failure: Error, Equatable, Sendable {
    /// The reader closed the pipe, as `head` does in `consume | head`. The program then ends without an error message.
    case readerGone
    case io(errno: Int32)
    /// The user pressed Ctrl-C while the write was blocked, and the output's reader read nothing for another second.
    case interrupted
  }

  package static let standardOutput = OutputSink(descriptor: STDOUT_FILENO)
  package static let standardError = OutputSink(descriptor: STDERR_FILENO)

  let descriptor: Int32

  package init(descriptor: Int32) { self.descriptor = descriptor }

  /// Whether the reader of a pipe or socket has closed it.
  package var isReaderGone: Bool { conditions & (POLLERR | POLLHUP) != 0 }

  /// What `poll` reports without being asked.
  var conditions: Int32 {
    var entry = pollfd(fd: descriptor, events: 0, revents: 0)
    while poll(&entry, 1, 0) < 0, errno == EINTR {}
    return Int32(entry.revents)
  }

  /// Waits until the reader of a pipe closes it. Blocks its thread.
  package func waitUntilReaderIsGone() {
    var entry = pollfd(fd: descriptor, events: 0, revents: 0)
    while poll(&entry, 1, -1) < 0, errno == EINTR {}
  }

  package var isTerminal: Bool { isatty(descriptor) == 1 }

  /// Writes all bytes, and blocks while the reader is slow.
  package func write(_ bytes: UnsafeRawBufferPointer) throws(Failure) {
    var written = 0
    try write(bytes, written: &written)
  }

  /// Writes all bytes and sets `written` to the number of bytes written, also on failure.
  package func write(
    _ bytes: UnsafeRawBufferPointer, written: inout Int
  ) throws(Failure) {
    written = 0
    guard let base = bytes.baseAddress else { return }
    Interrupt.shared.writeBegins()
    defer { Interrupt.shared.writeEnds() }
    while written < bytes.count {
      guard !Interrupt.shared.isWriteOver else { throw .interrupted }
      let result = Glibc.write(descriptor, base + written, bytes.count - written)
      if result >= 0 {
        written += result
        Interrupt.shared.writeProgressed()
        continue
      }
      switch errno {
      case EINTR: continue
      case EAGAIN: try waitUntilWritable()
      case EPIPE, ECONNRESET: throw .readerGone
      case let code: throw .io(errno: code)
      }
    }
  }

  /// Writes text that may quote users. On a terminal, its controls are escaped.
  package func write(_ text: String) throws(Failure) {
    try write(withControls: isTerminal ? text.escapingControls : text)
  }

  /// For text with this program's own escape sequences.
  package func write(withControls text: String) throws(Failure) {
    try Array(text.utf8).span.bytes.withUnsafeBytes { bytes throws(Failure) in try write(bytes) }
  }

  /// Waits until the descriptor accepts bytes. Needed if another process that shares it has made it non-blocking.
  private func waitUntilWritable() throws(Failure) {
    var entry = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
    if poll(&entry, 1, -1) < 0, errno != EINTR { throw .io(errno: errno) }
  }
}
