internal import Foundation
internal import Glibc
internal import Synchronization

/// One run of a shell command. Its standard error passes through this program, which keeps the end of it.
final class ShellProcess: Sendable {
  private struct State {
    /// Until then, no other process can get its id.
    var isReaped: Bool = false
    var errors: [UInt8] = []
    var outcome: [UInt8] = []
  }

  /// Above the descriptors 3 to 9, which shells leave to their scripts.
  static let outcomeDescriptor: Int32 = 19
  /// With the text before them, these fit in the 1,024 bytes that servers keep of an error.
  private static let maxKeptBytes: Int = 900
  private static let pipeBytes: Int = 64 << 10
  /// How often to look for the command's exit while its pipes are open, which background processes may cause.
  private static let pollMilliseconds: Int32 = 50
  private static let running: Mutex<[ObjectIdentifier: ShellProcess]> = Mutex([:])

  private let tree: ProcessTree
  private let pipes: (input: Int32, errors: Int32, outcome: Int32)
  private let outcomeFile: OutcomeFile?
  private let state: Mutex<State> = Mutex(State())

  /// On one actor, so that no other command inherits the pipes before they are marked as closed on exec.
  @MainActor
  init(_ command: String, environment: [String: String]) throws(ProgramFailure) {
    var (own, given): ([Int32], [(end: Int32, target: Int32)]) = ([], [])
    defer { for end in own + given.map(\.end) { close(end) } }
    var file: OutcomeFile?
    defer { if !own.isEmpty { file?.remove() } }
    for target in [STDIN_FILENO, STDERR_FILENO, Self.outcomeDescriptor] {
      var ends: [Int32] = [0, 0]
      if target == Self.outcomeDescriptor { file = OutcomeFile(ends: &ends) }
      guard file != nil || pipe(&ends) == 0 else { throw .io("cannot create a pipe", errno: errno) }
      for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
      if target == STDIN_FILENO { ends.reverse() }
      _ = fcntl(ends[0], F_SETFL, O_NONBLOCK)
      own.append(ends[0])
      given.append((ends[1], target))
    }
    var environment: [String: String] = environment
    environment["RECORD_OUTCOME"] = file?.path ?? "/dev/fd/\(Self.outcomeDescriptor)"
    let link: String? = try? FileManager.default.destinationOfSymbolicLink(
      atPath: "/proc/self/fd/\(own[2])")
    let process: pid_t = try Self.spawn(command, environment, given)
    tree = ProcessTree(root: process, descriptor: Self.outcomeDescriptor, pipe: link ?? "")
    outcomeFile = file
    pipes = (own[0], own[1], own[2])
    own = []
    Self.running.withLock { $0[ObjectIdentifier(self)] = self }
  }

  /// Each command has three pipes, and the usual soft limit is 1,024 descriptors.
  static func reserveDescriptors(forCommands count: Int) {
    var limit: rlimit = rlimit()
    let resource: __rlimit_resource_t = .init(RLIMIT_NOFILE.rawValue)
    guard getrlimit(resource, &limit) == 0 else { return }
    limit.rlim_cur = max(limit.rlim_cur, min(limit.rlim_max, rlim_t(3 * count + 256)))
    setrlimit(resource, &limit)
  }

  static func killAll() { for process in running.withLock({ Array($0.values) }) { process.kill() } }

  func kill() {
    state.withLock { if !$0.isReaped { tree.kill() } }
    outcomeFile?.remove()
  }

  /// The end of its standard error so far.
  var errors: String { Self.text(state.withLock { $0.errors }) }
  /// What it has written to `$RECORD_OUTCOME`.
  var outcome: String { Self.text(state.withLock { $0.outcome }) }

  /// Returns the status as from `waitpid`, or nil if that has failed. Must be called once.
  func finish(input: [UInt8]) async -> Int32? {
    await withCheckedContinuation { continuation in
      // Not on Swift's threads, which the heartbeats need.
      Thread.detachNewThread { self.serve(input) { continuation.resume(returning: $0) } }
    }
  }

  private func serve(_ bytes: [UInt8], onExit: (Int32?) -> Void) {
    var input: ArraySlice<UInt8> = bytes[...]
    var ends: [pollfd] = [(pipes.input, POLLOUT), (pipes.errors, POLLIN), (pipes.outcome, POLLIN)]
      .map { pollfd(fd: $0.0, events: Int16($0.1), revents: 0) }
    var hasExited: Bool = false
    while !hasExited {
      let isOpen: Bool = ends[0].fd >= 0 || ends[1].fd >= 0 || ends[2].fd >= 0
      if isOpen { poll(&ends, 3, Self.pollMilliseconds) }
      // Before the reads, so that they get all that the command has written.
      hasExited = checkExit(waits: !isOpen)
      if ends[0].fd >= 0 {
        let count: Int = input.withUnsafeBytes { write(pipes.input, $0.baseAddress, $0.count) }
        // A command need not read its input.
        let isRefused: Bool = count < 0 && errno != EAGAIN && errno != EINTR
        input.removeFirst(max(0, count))
        if input.isEmpty || isRefused || hasExited { close(exchange(&ends[0].fd, with: -1)) }
      }
      forwardErrors(&ends[1])
      // This end stays open: a command that has closed its descriptor can still write to the file.
      let (bytes, isAtEnd) = Self.receive(pipes.outcome)
      if isAtEnd { ends[2].fd = -1 }
      state.withLock { $0.outcome += bytes.prefix(Self.maxKeptBytes - $0.outcome.count) }
    }
    outcomeFile?.remove()
    close(pipes.outcome)
    onExit(reap())
    // A background process would die of SIGPIPE if the pipe were closed.
    while ends[1].fd >= 0 {
      poll(&ends[1], 1, -1)
      forwardErrors(&ends[1])
    }
  }

  private func checkExit(waits: Bool) -> Bool {
    var info: siginfo_t = siginfo_t()
    let flags: Int32 = WEXITED | WNOWAIT | (waits ? 0 : WNOHANG)
    return waitid(P_PID, id_t(tree.root), &info, flags) < 0 ? errno != EINTR : info.si_signo != 0
  }

  private func reap() -> Int32? {
    Self.running.withLock { $0[ObjectIdentifier(self)] = nil }
    state.withLock { $0.isReaped = true }
    var status: Int32 = 0
    return waitpid(tree.root, &status, WNOHANG) == tree.root ? status : nil
  }

  private func forwardErrors(_ end: inout pollfd) {
    guard end.fd >= 0 else { return }
    let (bytes, isAtEnd) = Self.receive(end.fd)
    if isAtEnd { close(exchange(&end.fd, with: -1)) }
    guard !bytes.isEmpty else { return }
    state.withLock { $0.errors = Array(($0.errors + bytes).suffix(Self.maxKeptBytes)) }
    try? bytes.withUnsafeBytes { try OutputSink.standardError.write($0) }
  }

  /// Returns what a pipe has now.
  private static func receive(_ end: Int32) -> (bytes: [UInt8], isAtEnd: Bool) {
    var isAtEnd: Bool = false
    let bytes = [UInt8](unsafeUninitializedCapacity: pipeBytes) { buffer, size in
      let count: Int = read(end, buffer.baseAddress, pipeBytes)
      isAtEnd = count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR)
      size = max(0, count)
    }
    return (bytes, isAtEnd)
  }

  private static func text(_ bytes: [UInt8]) -> String {
    guard !bytes.isEmpty else { return "" }
    // The replacement of an invalid byte has three.
    let valid: ArraySlice<UInt8> = Array(String(decoding: bytes, as: UTF8.self).utf8).suffix(
      maxKeptBytes)
    return String(decoding: valid.drop(while: UTF8.isContinuation), as: UTF8.self)
      .trimmingCharacters(in: .whitespacesAndNewlines)
  }

  private static func spawn(
    _ command: String, _ variables: [String: String], _ pipes: [(end: Int32, target: Int32)]
  ) throws(ProgramFailure) -> pid_t {
    var actions: posix_spawn_file_actions_t = .init()
    var attributes: posix_spawnattr_t = .init()
    posix_spawn_file_actions_init(&actions)
    for pipe in pipes { posix_spawn_file_actions_adddup2(&actions, pipe.end, pipe.target) }
    // Dispatch blocks signals and this program ignores SIGPIPE. The command must inherit neither.
    var signals: sigset_t = .init()
    sigemptyset(&signals)
    posix_spawnattr_init(&attributes)
    posix_spawnattr_setsigmask(&attributes, &signals)
    sigaddset(&signals, SIGPIPE)
    posix_spawnattr_setsigdefault(&attributes, &signals)
    posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
    let arguments: [UnsafeMutablePointer<CChar>?] = ["sh", "-c", command].map { (word: String) in
      strdup(word)
    }
    let environment: [UnsafeMutablePointer<CChar>?] = variables.map { strdup("\($0)=\($1)") }
    defer {
      for word in arguments + environment { free(word) }
      posix_spawn_file_actions_destroy(&actions)
      posix_spawnattr_destroy(&attributes)
    }
    var process: pid_t = 0
    let code: Int32 = posix_spawn(
      &process, "/bin/sh", &actions, &attributes, arguments + [nil], environment + [nil])
    guard code == 0 else { throw .io("cannot start /bin/sh", errno: code) }
    return process
  }
}
