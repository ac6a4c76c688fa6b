internal import Glibc
internal import Foundation

/// The shell command of `consume --exec`. A record reaches it only as standard input and environment, never as shell text.
struct RecordCommand: Sendable {
  /// The command has run, and failed.
  struct Failure: Error, CustomStringConvertible {
    let description: String
  }

  /// Ctrl-C and supervisors signal the commands together with this program, and a command may end first. So a failure waits
  /// this long for the task's cancellation, after which it does not count: if the status names such a signal, and otherwise.
  private static let (signalGrace, failureGrace) = (Duration.seconds(2), Duration.milliseconds(20))

  let text: String

  /// Throws `ProgramFailure` if the command cannot be started, which is not the record's fault.
  func run(input: [UInt8], variables: [String: String]) async throws {
    let (process, pipe) = try await spawn(variables)
    let status: Int32? = await withCheckedContinuation { continuation in
      // Not on Swift's threads, which the heartbeats need.
      Thread.detachNewThread {
        // A command need not read its input.
        try? FileHandle(fileDescriptor: pipe).write(contentsOf: input)
        close(pipe)
        var status: Int32 = 0
        var result: pid_t
        repeat { result = waitpid(process, &status, 0) } while result < 0 && errno == EINTR
        continuation.resume(returning: result == process ? status : nil)
      }
    }
    guard let status else {
      throw ProgramFailure.io("the result of --exec is unknown", errno: ECHILD)
    }
    guard status != 0 else { return }
    let (signal, code) = (status & 0x7F, status >> 8)
    let wasSignalled = [SIGINT, SIGTERM].contains { signal == $0 || code == 128 + $0 }
    try await Task.sleep(for: wasSignalled ? Self.signalGrace : Self.failureGrace)
    switch (signal, code) {
    // POSIX, Shell Command Language, 2.8.2.
    case (0, 126), (0, 127):
      throw ProgramFailure(
        .configuration, code: "EXEC_FAILED",
        "the command of --exec was not found or is not executable (exit code \(code))")
    case (0, _): throw Failure(description: "the command exited with code \(code)")
    default: throw Failure(description: "the command was ended by signal \(signal)")
    }
  }

  /// On one actor, so that no other command inherits the pipe before it is marked as closed on exec.
  @MainActor
  private func spawn(_ variables: [String: String]) throws(ProgramFailure) -> (pid_t, input: Int32)
  {
    var ends: [Int32] = [0, 0]
    guard pipe(&ends) == 0 else { throw .io("cannot create a pipe", errno: errno) }
    for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
    var (actions, attributes) = (posix_spawn_file_actions_t(), posix_spawnattr_t())
    posix_spawn_file_actions_init(&actions)
    posix_spawn_file_actions_adddup2(&actions, ends[0], STDIN_FILENO)
    // Dispatch blocks signals and this program ignores SIGPIPE. The command must inherit neither.
    var signals = sigset_t()
    sigemptyset(&signals)
    posix_spawnattr_init(&attributes)
    posix_spawnattr_setsigmask(&attributes, &signals)
    sigaddset(&signals, SIGPIPE)
    posix_spawnattr_setsigdefault(&attributes, &signals)
    posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
    let arguments = ["sh", "-c", text].map { (word: String) in strdup(word) }
    let environment = ProcessInfo.processInfo.environment.merging(variables) { $1 }.map {
      strdup("\($0)=\($1)")
    }
    defer {
      close(ends[0])
      for word in arguments + environment { free(word) }
      posix_spawn_file_actions_destroy(&actions)
      posix_spawnattr_destroy(&attributes)
    }
    var process: pid_t = 0
    let code = posix_spawn(
      &process, "/bin/sh", &actions, &attributes, arguments + [nil], environment + [nil])
    guard code == 0 else {
      close(ends[1])
      throw .io("cannot start /bin/sh", errno: code)
    }
    return (process, ends[1])
  }
}
