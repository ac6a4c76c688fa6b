import ArgumentParser
import ClientProgram
import CommitLog
import Foundation
import LogAPI
import RPC
import Settings
import TLS

@main
struct Distlogd: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "distlogd",
    abstract: "The server of distlog, a replicated commit log.",
    discussion: """
        distlogd dev                        run a test cluster on this machine
        distlogd serve --config node1.yaml
        distlogd check --config node1.yaml

      Each setting has one key in the configuration file, one flag and one environment variable: \
      listen.rpc, --listen-rpc, DISTLOG_LISTEN_RPC. Flags override environment variables, which override the file.

      Exit codes: 0 ok, 10 a check found a problem, 64 wrong usage, 69 listen address in use, 70 internal error, 74 local I/O \
      (data folder locked, damaged or unreadable), 78 configuration, 130 stopped immediately by a second signal.
      """,
    version: """
      distlogd \(ProjectVersion.current)
      data format \(FrameHeader.format)
      \(LibraryVersions.openSSL)
      nghttp2 \(LibraryVersions.nghttp2)
      """,
    subcommands: [
      Serve.self, InitCommand.self, Dev.self, Check.self, Verify.self, Dump.self,
      RestoreCommand.self, Recover.self,
      AcceptLoss.self, CheckDisk.self, HealthCheck.self,
    ],
    defaultSubcommand: Serve.self)

  static func main() async {
    // Keys for access tokens can be read before any TLS context exists.
    TLSContext.startLibrary()
    let arguments = Array(CommandLine.arguments.dropFirst())
    let names = configuration.subcommands.map { $0._commandName }
    let word = arguments.first.flatMap { $0.hasPrefix("-") || $0 == "help" ? nil : $0 }
    if let word, !names.contains(word) {
      Exit.leave(CommandName.unknown(word, among: names, after: "distlogd"))
    }
    for removed in Setting.removed
    where arguments.contains(where: { $0.prefix { $0 != "=" } == removed.flag }) {
      Exit.leave(ConfigurationError("the flag \(removed.flag) \(removed.help)"))
    }
    do {
      // Settings have their own parsers, which also serve the configuration file.
      let hasSettings = ["serve", "check"].contains(word ?? "serve")
      var command: any ParsableCommand
      if word == "serve", let serve = Serve(onlySettings: Array(arguments.dropFirst())) {
        command = serve
      } else {
        command = try await asyncParseAsRoot(
          hasSettings
            ? arguments
            : ArgumentRewriting.withPlainValues(arguments).map { HomePath.expanded(argument: $0) })
      }
      if var command = command as? any AsyncParsableCommand {
        try await command.run()
      } else {
        try command.run()
      }
    } catch {
      // Print the error without the list of all flags, which would hide it.
      guard exitCode(for: error) == .validationFailure else { exit(withError: error) }
      Exit.leave(
        ProgramFailure(
          .usage, code: .usage, message(for: error),
          hint: "`distlogd \(word ?? "serve") --help` lists the flags"))
    }
  }
}
