import LogAPI
internal import Glibc

/// An input of `produce`: a file, a pipe or a terminal.
package struct InputSource: ~Copyable {
  package enum Outcome: Equatable, Sendable {
    case bytes(Int)
    case end
    /// No input arrived within the given time.
    case nothing
    case rung
  }

  /// The name of the input in error messages.
  package let name: String
  private let descriptor: Int32
  private let isOwned: Bool
  /// Whether the input is a regular file, which never needs `poll`.
  private let isAlwaysReady: Bool

  package init() {
    self.init(descriptor: STDIN_FILENO, name: "standard input", isOwned: false)
  }

  package init(descriptor: Int32, name: String, isOwned: Bool) {
    self.descriptor = descriptor
    self.name = name
    self.isOwned = isOwned
    var status = stat()
    isAlwaysReady = fstat(descriptor, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
  }

  /// Opens a file; "-" is standard input.
  package init(opening path: String) throws(ProgramFailure) {
    if path == "-" {
      self.init()
      return
    }
    // Without O_NONBLOCK, `open` would wait until another program writes to a named pipe, even after Ctrl-C.
    let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard descriptor >= 0 else {
      throw .io("\(path) cannot be opened", errno: errno)
    }
    self.init(descriptor: descriptor, name: path, isOwned: true)
  }

  deinit { if isOwned { close(descriptor) } }

  var isRegularFile: Bool { isAlwaysReady }
  package var isTerminal: Bool { isatty(descriptor) == 1 }

  /// Reads available input. If there is none, waits until some arrives, the bell rings or the time `wait` is over.
  package func read(
    into target: UnsafeMutableRawBufferPointer, wait: Duration?, bell: Bell
  ) throws(ProgramFailure) -> Outcome {
    while true {
      if isAlwaysReady {
        if bell.hasRung { return .rung }
      } else if let outcome = try ready(wait, bell) {
        return outcome
      }
      let count = Glibc.read(descriptor, target.baseAddress, target.count)
      if count > 0 { return .bytes(count) }
      if count == 0 { return .end }
      switch errno {
      case EINTR, EAGAIN: continue
      case let code: throw .io("\(name) cannot be read", errno: code)
      }
    }
  }

  /// Waits until there is input, and returns nil. Returns an outcome if the bell rings or the time is over first.
  private func ready(_ wait: Duration?, _ bell: Bell) throws(ProgramFailure) -> Outcome? {
    var entries = [
      pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0),
      pollfd(fd: bell.descriptor, events: Int16(POLLIN), revents: 0),
    ]
    // Round up: a timeout of 0 ms would make the caller poll without a pause.
    let milliseconds = wait.map { Int32(clamping: ($0.inNanoseconds + 999_999) / 1_000_000) } ?? -1
    let ready = poll(&entries, 2, milliseconds)
    if ready < 0 {
      if errno == EINTR { return .nothing }
      throw .io("cannot wait for input from \(name)", errno: errno)
    }
    if entries[1].revents != 0 {
      bell.answer()
      return .rung
    }
    return ready == 0 ? .nothing : nil
  }
}
