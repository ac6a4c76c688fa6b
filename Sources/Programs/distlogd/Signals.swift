import ClientProgram
import Foundation
import Synchronization

/// Reports SIGTERM and SIGINT as requests to stop, and SIGHUP as a request to reload. SIGUSR1 turns debug messages
/// on or off. Ignores SIGPIPE.
final class Signals: Sendable {
  private let stream: AsyncStream<Void>
  /// Yields once for each SIGHUP. Signals that arrive before the previous one was handled count as one.
  let hangups: AsyncStream<Void>
  /// Yields once for each SIGUSR1.
  let verbosity: AsyncStream<Void>
  private static let stopSignalled = Mutex(false)

  /// - Parameters:
  ///   - endsWithInput: whether the end of standard input is a request to stop, too.
  ///   - onStop: called for each request to stop, even if no task can run.
  init(endsWithInput: Bool = false, onStop: @escaping @Sendable () -> Void = {})
    throws(ProgramFailure)
  {
    signal(SIGPIPE, SIG_IGN)
    // Open each standard stream that is closed: otherwise the next socket or data file would be used as that stream.
    for descriptor in STDIN_FILENO...STDERR_FILENO
    where fcntl(descriptor, F_GETFD) < 0 && errno == EBADF {
      _ = open("/dev/null", O_RDWR)
    }
    let (stream, continuation) = AsyncStream.makeStream(of: Void.self)
    self.stream = stream
    let (hangups, hangup) = AsyncStream.makeStream(
      of: Void.self, bufferingPolicy: .bufferingNewest(1))
    self.hangups = hangups
    let (verbosity, changeVerbosity) = AsyncStream.makeStream(
      of: Void.self, bufferingPolicy: .bufferingNewest(1))
    self.verbosity = verbosity
    let pipe = try SignalPipe([SIGTERM, SIGINT, SIGHUP, SIGUSR1])
    let watcher = Thread {
      while true {
        switch pipe.next() {
        case SIGTERM, SIGINT:
          Self.stopSignalled.withLock { $0 = true }
          onStop()
          continuation.yield()
        case SIGHUP: hangup.yield()
        case SIGUSR1: changeVerbosity.yield()
        default: break
        }
      }
    }
    watcher.name = "signals"
    watcher.start()
    guard endsWithInput else { return }
    let thread = Thread {
      var scrap = [UInt8](repeating: 0, count: 512)
      var count = 1
      while count > 0 || (count < 0 && errno == EINTR) {
        count = read(STDIN_FILENO, &scrap, scrap.count)
      }
      // After a signal, ignore the end of the input: a second request to stop ends the program immediately.
      guard Self.stopSignalled.withLock({ !$0 }) else { return }
      onStop()
      continuation.yield()
    }
    thread.name = "stdin"
    thread.start()
  }

  func next() async {
    var iterator = stream.makeAsyncIterator()
    _ = await iterator.next()
  }
}
