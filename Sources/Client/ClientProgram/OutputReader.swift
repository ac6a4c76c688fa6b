internal import Glibc

/// Tells how much of the output the program at the other end of a pipe or socket has read.
///
/// A write succeeds as soon as the kernel has the bytes, and they are lost if the reader ends before it reads them. So
/// progress may be committed only up to `bytesRead`: the bytes written, less those that the kernel still holds. That can be
/// too low, because the kernel also counts the bytes of other writers and, for a Unix socket, its own overhead. It is never
/// too high, and is exact when the kernel holds nothing. What a file or a terminal has accepted counts as read.
struct OutputReader {
  private enum Channel { case pipe, socket, other }

  private static let longestPause: Duration = .milliseconds(10)

  private let output: OutputSink
  private let channel: Channel
  private(set) var bytesWritten: Int = 0
  /// As of the last `refresh`.
  private(set) var bytesRead: Int = 0
  private var writeFailure: OutputSink.Failure?

  init(_ output: OutputSink) {
    self.output = output
    var status: stat = stat()
    switch fstat(output.descriptor, &status) == 0 ? status.st_mode & S_IFMT : 0 {
    case S_IFIFO: channel = .pipe
    case S_IFSOCK: channel = .socket
    default: channel = .other
    }
  }

  /// After a failure, `bytesWritten` includes the part that was written.
  mutating func write(_ bytes: UnsafeRawBufferPointer) throws(OutputSink.Failure) {
    var written: Int = 0
    defer { bytesWritten += written }
    do {
      try output.write(bytes, written: &written)
    } catch {
      writeFailure = error
      throw error
    }
  }

  mutating func refresh() {
    var unread: Int32 = 0
    if channel != .other {
      let request: UInt = UInt(channel == .pipe ? FIONREAD : TIOCOUTQ)
      guard ioctl(output.descriptor, request, &unread) == 0 else { return }
    }
    // Closing a Unix socket discards its unread bytes, after setting an error that a write may have cleared.
    if channel == .socket, writeFailure != nil || output.conditions & POLLERR != 0 { return }
    bytesRead = max(bytesRead, bytesWritten - Int(unread))
  }

  /// Blocks until all is read, or the reader is gone. After Ctrl-C or SIGTERM, it gives up as a blocked write does.
  ///
  /// The kernel has no event for an empty pipe, so this polls. Each pause is a fraction of the time waited so far.
  ///
  /// - Parameter onProgress: gets `bytesRead` whenever that has grown, unless the wait is over.
  mutating func waitUntilRead(onProgress: (Int) throws -> Void) rethrows {
    let began: ContinuousClock.Instant = .now
    Interrupt.shared.writeBegins()
    defer { Interrupt.shared.writeEnds() }
    while true {
      // Asked first, so that the count includes the reader's last read.
      let isOver: Bool = writeFailure != nil || output.isReaderGone || Interrupt.shared.isWriteOver
      let before: Int = bytesRead
      refresh()
      guard bytesRead < bytesWritten, !isOver else { return }
      if bytesRead > before {
        Interrupt.shared.writeProgressed()
        try onProgress(bytesRead)
      }
      let pause: Duration = min((.now - began) / 8, Self.longestPause)
      usleep(UInt32(pause / .microseconds(1)))
    }
  }
}
