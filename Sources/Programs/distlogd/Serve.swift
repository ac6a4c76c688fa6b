import Agent
import ArgumentParser
import Foundation
import Logging
import Observability
import Ports
import Settings

struct Serve: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Run a server (the default).",
    discussion: """
        distlogd serve --config node1.yaml

      On SIGTERM or SIGINT, finishes accepted requests and stops; a second signal stops immediately. SIGHUP reloads \
      certificates, revocation lists, access rules and token keys, with the settings that name them, and logs which \
      other changed settings need a restart. These files are also reloaded without a signal, within tls.reload. \
      SIGUSR1 logs debug messages for \(LogVerbosity.minutes) minutes, or ends that.
      """)

  @OptionGroup var options: ServerOptions
  @Flag(help: "Stop when standard input is closed, such as when the parent process ends.")
  var stopWithStdin = false

  func run() async throws {
    let deadline = StopDeadline(Self.logger(nil))
    let signals = Exit.orLeave {
      try Signals(endsWithInput: stopWithStdin) { deadline.stopRequested() }
    }
    let values = Exit.orLeave { try options.values() }
    let configuration = Exit.orLeave { try AgentConfiguration(values) }
    let logger = Self.logger(configuration)
    deadline.use(drain: configuration.drain, logger)
    for warning in configuration.warnings { logger.warning("\(warning)") }
    let file = options.flags.file
    let settings = Exit.orLeave {
      try LiveSettings(configuration, values, file: file) { [options] in try options.values() }
    }
    let starting = Task {
      try await Agent.start(settings, logger: logger, progress: deadline.progress)
    }
    let stopRequest = Task {
      await signals.next()
      starting.cancel()
    }
    let agent: Agent
    do {
      agent = try await starting.value
    } catch is CancellationError {
      logger.info("stopped before the server joined a cluster")
      LogSink.standardError.flush(seconds: 1)
      return
    } catch {
      Exit.leave(error)
    }
    let http = agent.ports.httpAddresses.map { " \($0.name)=\($0.address)" }.joined()
    let kafka = agent.ports.kafkaAddresses.map { " kafka=\($0.listen)" } ?? ""
    print("ready node=\(configuration.nodeID) rpc=\(agent.ports.address)\(http)\(kafka)")
    fflush(nil)
    let reloading = Task {
      for await _ in signals.hangups { await agent.reload() }
    }
    let verbosity = Task {
      for await _ in signals.verbosity {
        let isOn = LogVerbosity.toggle()
        logger.notice(
          isOn
            ? "SIGUSR1 turned debug messages on for \(LogVerbosity.minutes) minutes"
            : "SIGUSR1 turned debug messages off")
      }
    }
    await stopRequest.value
    await agent.holdStop()
    reloading.cancel()
    verbosity.cancel()
    do {
      try await agent.stop()
    } catch {
      Exit.leave(error)
    }
    LogSink.standardError.flush(seconds: 1)
  }

  private static func logger(_ configuration: AgentConfiguration?) -> Logger {
    let isJSON =
      switch configuration?.logFormat ?? .automatic {
      case .json: true
      case .text: false
      case .automatic: isatty(STDERR_FILENO) == 0
      }
    return Logger(label: "distlogd") { label in
      LineLogHandler(
        label: label, node: configuration?.nodeID ?? "", level: configuration?.logLevel ?? .info,
        isJSON: isJSON)
    }
  }
}

extension Serve {
  /// Nil for help, mistakes and other flags, which the root command handles. Without optimization, its parser validates all
  /// settings again for each level of nesting, which is most of the time that a server needs to start.
  init?(onlySettings arguments: [String]) {
    guard let options = try? ServerOptions.parse(arguments) else { return nil }
    self.options = options
    stopWithStdin = false
  }
}
