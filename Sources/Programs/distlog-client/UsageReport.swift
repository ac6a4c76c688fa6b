import ArgumentParser
import ClientProgram
import Glibc

/// Prints the argument parser's help or error, then exits. Errors go to standard error, as JSON with `-o json`.
enum UsageReport {
  static func exit(with error: any Error, _ environment: ProgramEnvironment) -> Never {
    let code = DistlogClientCommand.exitCode(for: error)
    let path = CommandPath(Array(CommandLine.arguments.dropFirst()))
    guard code != .success else { exit(withHelp: error, path) }
    var message: String = DistlogClientCommand.message(for: error)
    // The parser looks for unknown flags last, so it reports a misspelled one as missing.
    if code == .validationFailure, !message.hasPrefix("Unknown option"), let flag = path.unknownFlag
    {
      message = "Unknown option '\(flag)'. " + message
    }
    var hint: String = "`\(path.text) --help` lists the flags"
    if message.hasPrefix("Missing") {
      hint += ". If a value begins with -, write it as in --key=-5, or an argument after --"
    }
    let failure = ProgramFailure(
      ClientProgram.ExitCode(rawValue: code.rawValue) ?? .usage, code: .usage, message, hint: hint)
    exit(with: failure, environment)
  }

  /// Prints help, a version or a completion script, then exits. Help refers to `help connection` for shared flags.
  private static func exit(withHelp error: any Error, _ path: CommandPath) -> Never {
    var text = DistlogClientCommand.fullMessage(for: error)
    guard text.contains("\nUSAGE: "), path.command != ConnectionCommand.self else {
      DistlogClientCommand.exit(withError: error)
    }
    while text.last?.isNewline == true { text.removeLast() }
    print(text, "\n\nServers, certificates, timeout, JSON output: `distlog-client help connection`")
    Glibc.exit(ClientProgram.ExitCode.success.rawValue)
  }

  /// Reports an error that occurred before the command started to run, then exits.
  static func exit(with failure: ProgramFailure, _ environment: ProgramEnvironment) -> Never {
    try? OutputSink.standardError.write(failure.text(asJSON: wantsJSON(environment)))
    Glibc.exit(failure.exitCode.rawValue)
  }

  /// Whether errors are printed as JSON. Searches the raw arguments for `-o json`, because parsing them failed.
  private static func wantsJSON(_ environment: ProgramEnvironment) -> Bool {
    let arguments = CommandLine.arguments
    let isAsked = zip(arguments, arguments.dropFirst()).contains {
      ["-o", "--output"].contains($0) && $1 == "json"
    }
    return isAsked || arguments.contains("--output=json") || arguments.contains("-ojson")
      || environment["OUTPUT"] == "json"
  }
}
