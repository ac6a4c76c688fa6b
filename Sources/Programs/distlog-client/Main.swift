import ArgumentParser
import ClientProgram
import Dispatch
import Glibc

/// Runs one command and reports its failure on standard error and as the exit code.
@main
struct Main {
  static func main() {
    let environment = ProgramEnvironment()
    let command: any ParsableCommand
    do {
      try StandardDescriptors.fill()
      try Interrupt.shared.install()
      let arguments = try ArgumentText.read(rawArguments)
      if let failure = CommandPath(arguments).unknown { throw failure }
      let words: [String] = try ArgumentRewriting.rewritten(arguments)
      command = try CommandPath.verb(words) ?? DistlogClientCommand.parseAsRoot(words)
    } catch let failure as ProgramFailure {
      UsageReport.exit(with: failure, environment)
    } catch {
      UsageReport.exit(with: error, environment)
    }
    guard let verb = command as? any Verb else { run(plain: command, environment) }
    Task { @MainActor in
      exit(await run(verb, environment))
    }
    dispatchMain()
  }

  /// The arguments after the program's name, as bytes. `CommandLine.arguments` would replace invalid UTF-8, and
  /// `produce` would then store other bytes than the user gave.
  private static var rawArguments: [[UInt8]] {
    UnsafeBufferPointer(start: CommandLine.unsafeArgv, count: Int(CommandLine.argc))
      .dropFirst().compactMap { argument in
        argument.map { Array(UnsafeRawBufferPointer(start: $0, count: strlen($0))) }
      }
  }

  /// Runs a command that needs no connection options, such as `help`.
  private static func run(
    plain command: any ParsableCommand, _ environment: ProgramEnvironment
  ) -> Never {
    var command = command
    do {
      try command.run()
      exit(.success)
    } catch {
      UsageReport.exit(with: error, environment)
    }
  }

  @MainActor
  private static func run(
    _ verb: some Verb, _ environment: ProgramEnvironment
  ) async -> ClientProgram.ExitCode {
    let asJSON = verb.connection.outputForm(environment) == .json
    do {
      let context = VerbContext(verb.connection, environment)
      try context.checkInput(of: verb)
      try await context.run(verb)
      return Interrupt.shared.isRaised ? .interrupted : .success
    } catch {
      var failure = ProgramFailure(reporting: error)
      if failure.exitCode == .success { return .success }
      failure = verb.connection.namingServers(in: failure, environment)
      let colour = verb.connection.usesColour(environment, on: .standardError)
      try? OutputSink.standardError.write(
        withControls: failure.text(asJSON: asJSON, colour: colour))
      return Interrupt.shared.isRaised ? .interrupted : failure.exitCode
    }
  }

  private static func exit(_ code: ClientProgram.ExitCode) -> Never {
    DistlogClientCommand.exit(withError: ArgumentParser.ExitCode(code.rawValue))
  }
}
