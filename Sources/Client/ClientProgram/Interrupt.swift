internal import Glibc
internal import Synchronization

/// Handles Ctrl-C and SIGTERM: the first signal lets the command finish cleanly, the second ends the program at once.
package final class Interrupt: Sendable {
  package static let shared = Interrupt()

  private struct State {
    var pipe: SignalPipe?
    var isRaised = false
    /// Called at the first signal, to end the program cleanly. If nil, the first signal ends the program immediately.
    var handler: (@Sendable () -> Void)?
    var secondHandler: (@Sendable () -> Void)?
    /// When the program ends, if `secondHandler` has not ended it.
    var deadline: ContinuousClock.Instant?
    var cleanup: (@Sendable () -> Void)?
    /// By thread: warnings are written beside the output.
    var writes: [pthread_t: Write] = [:]
  }

  /// A write to the output that is in progress. It blocks as long as the reader of the output reads nothing.
  private struct Write {
    var lastProgress: ContinuousClock.Instant
    var isOver = false
  }

  /// After Ctrl-C, a write that makes no progress for this long is aborted.
  private static let stallTimeout: Duration = .seconds(1)
  private static let secondHandlerTimeout: Duration = .seconds(3)
  private static let checkMilliseconds: Int32 = 100
  /// The signal that interrupts the blocked system call of an aborted write. Programs ignore SIGURG by default.
  private static let wakeUp = SIGURG

  private let state = Mutex(State())

  private init() {}

  package var isRaised: Bool { state.withLock { $0.isRaised } }

  /// Installs the signal handlers.
  package func install() throws(ProgramFailure) {
    signal(SIGPIPE, SIG_IGN)
    let pipe = try SignalPipe([SIGINT, SIGTERM])
    state.withLock { $0.pipe = pipe }
    var thread = pthread_t()
    let code = pthread_create(
      &thread, nil,
      { _ in
        Interrupt.shared.watch()
        return nil
      }, nil)
    guard code == 0 else { throw .io("cannot start a thread", errno: code) }
    // Without the flag SA_RESTART, the signal interrupts a blocked `write`.
    var action = sigaction()
    action.__sigaction_handler.sa_handler = { _ in }
    guard sigaction(Self.wakeUp, &action, nil) == 0 else {
      throw .io("cannot install a signal handler", errno: errno)
    }
  }

  /// Runs on its own thread: waits for signals, and aborts a write that is blocked after the first signal.
  private func watch() {
    guard let pipe = state.withLock({ $0.pipe }) else { return }
    // `timeout` sends SIGTERM to its command and then to the whole process group. That is one request to end.
    var repeatsEnd = ContinuousClock.now
    while true {
      if let number = pipe.next(timeoutMilliseconds: isRaised ? Self.checkMilliseconds : nil),
        number != SIGTERM || .now >= repeatsEnd
      {
        raise()
        repeatsEnd = .now + .seconds(2)
      }
      abortStalledWrite()
      if let deadline = state.withLock({ $0.deadline }), .now >= deadline { exit() }
    }
  }

  /// Sets the function that the first signal calls. It must end the program. If that signal has already arrived, `body`
  /// is called immediately.
  package func handle(_ body: @escaping @Sendable () -> Void) {
    let isRaised = state.withLock { state in
      state.handler = body
      return state.isRaised
    }
    if isRaised { body() }
  }

  /// Sets a function that the second signal calls. The program then has three seconds to end.
  func handleSecond(_ body: @escaping @Sendable () -> Void) {
    state.withLock { $0.secondHandler = body }
  }

  /// Sets the function that runs before a signal ends the program at once.
  func beforeExit(_ body: @escaping @Sendable () -> Void) { state.withLock { $0.cleanup = body } }

  // MARK: - Writes

  /// Marks the start of a write that may block, so that it can be aborted. Call this on the thread that writes.
  func writeBegins() {
    // Unblock the signal that aborts a write: Dispatch blocks most signals on its threads.
    var signals = sigset_t()
    sigemptyset(&signals)
    sigaddset(&signals, Self.wakeUp)
    pthread_sigmask(SIG_UNBLOCK, &signals, nil)
    state.withLock { $0.writes[pthread_self()] = Write(lastProgress: .now) }
  }

  func writeProgressed() { state.withLock { $0.writes[pthread_self()]?.lastProgress = .now } }

  func writeEnds() { state.withLock { $0.writes[pthread_self()] = nil } }

  /// Whether the current write must end, because it made no progress for a second after Ctrl-C or SIGTERM.
  var isWriteOver: Bool { state.withLock { $0.writes[pthread_self()]?.isOver ?? false } }

  /// Aborts a blocked write. Called repeatedly, because SIGURG is lost if it arrives just before the thread blocks.
  private func abortStalledWrite() {
    state.withLock { state in
      for (thread, write) in state.writes
      where state.isRaised && .now - write.lastProgress >= Self.stallTimeout {
        state.writes[thread]?.isOver = true
        pthread_kill(thread, Self.wakeUp)
      }
    }
  }

  private func raise() {
    let handler: (@Sendable () -> Void)? = state.withLock { state in
      // The stall timeout starts at the interrupt.
      for thread in state.writes.keys { state.writes[thread]?.lastProgress = .now }
      guard exchange(&state.isRaised, with: true) else { return state.handler }
      state.deadline = .now + Self.secondHandlerTimeout
      return state.secondHandler.take()
    }
    guard let handler else { exit() }
    handler()
  }

  private func exit() -> Never {
    state.withLock { $0.cleanup }?()
    _exit(ExitCode.interrupted.rawValue)
  }
}
