internal import Glibc

// A signal handler can reach only global variables.
nonisolated(unsafe) private var writeEnd: Int32 = -1

/// Passes signals to a thread. The handlers only write to a pipe, because few functions are safe in a signal handler.
///
/// A `DispatchSource` would lose signals that arrive while it is set up: they must be ignored first, and the source is
/// registered later, on another thread.
package struct SignalPipe: Sendable {
  private let readEnd: Int32
  private let numbers: [Int32]

  /// Installs the handlers. A program can do this only once.
  package init(_ numbers: [Int32]) throws(ProgramFailure) {
    precondition(writeEnd < 0, "a program has only one signal pipe")
    var ends: [Int32] = [0, 0]
    guard pipe(&ends) == 0, fcntl(ends[1], F_SETFL, O_NONBLOCK) == 0 else {
      throw .io("cannot create a pipe", errno: errno)
    }
    (readEnd, writeEnd) = (ends[0], ends[1])
    self.numbers = numbers
    for number in numbers {
      signal(number) { number in
        let code = errno
        var byte = UInt8(truncatingIfNeeded: number)
        _ = write(writeEnd, &byte, 1)
        errno = code
      }
    }
  }

  /// Blocks until a signal arrives, and returns its number. Returns nil after the timeout, and sometimes earlier.
  /// It unblocks the signals on the calling thread, and leaves them so.
  package func next(timeoutMilliseconds: Int32? = nil) -> Int32? {
    // Dispatch blocks signals on its threads, and new threads inherit that. At least one must accept them.
    var accepted = sigset_t()
    sigemptyset(&accepted)
    for number in numbers { sigaddset(&accepted, number) }
    pthread_sigmask(SIG_UNBLOCK, &accepted, nil)
    var entry = pollfd(fd: readEnd, events: Int16(POLLIN), revents: 0)
    var byte: UInt8 = 0
    guard poll(&entry, 1, timeoutMilliseconds ?? -1) > 0, read(readEnd, &byte, 1) == 1 else {
      return nil
    }
    return Int32(byte)
  }
}
