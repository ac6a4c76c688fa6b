import ArgumentParser
import ClientProgram
import DistlogClient
import JSON

/// A subcommand with connection options.
protocol Verb: ParsableCommand {
  var connection: ConnectionOptions { get }

  @MainActor
  func run(_ context: VerbContext) async throws
}

/// What a running command uses: connection options, environment, output and messages.
@MainActor
final class VerbContext {
  let connection: ConnectionOptions
  let environment: ProgramEnvironment
  let output = OutputSink.standardOutput
  let notes: Notes
  let isJSON: Bool
  /// The named log that the command is about, if there is one.
  private var namedLog: String?

  init(_ connection: ConnectionOptions, _ environment: ProgramEnvironment) {
    self.connection = connection
    self.environment = environment
    isJSON = connection.outputForm(environment) == .json
    notes = Notes(asJSON: isJSON)
  }

  /// The environment with the settings of the context. Read only by commands that need a server: the others work without it.
  var settings: ProgramEnvironment {
    get throws { try environment.using(context: connection.context) }
  }

  func client() throws -> DistlogClient {
    var configuration = try connection.configuration(settings)
    configuration.onWarning = { [notes] in notes.warnNow($0) }
    configuration.onWaiting = { [notes] what, longest in
      notes.warnNow(WaitText.format(what, upTo: longest))
    }
    return try DistlogClient(configuration)
  }

  /// A client that uses only the server at `address`, even if the server names others.
  func client(at address: String) throws -> DistlogClient {
    var configuration = try connection.configuration(settings)
    configuration.asksOthers = false
    configuration.servers = [try ServerAddress(address)]
    return try DistlogClient(configuration)
  }

  func show(json: @autoclosure () -> JSONObject, table: @autoclosure () -> String) throws {
    do throws(OutputSink.Failure) {
      try output.write(isJSON ? json().text + "\n" : table())
    } catch {
      // The exit code is the command's verdict, whether or not its output is read.
      guard error == .readerGone else { throw error }
    }
  }

  func show(_ list: ServerList) throws {
    try show(json: ServersCommand.json(list), table: ServersCommand.table(list))
  }

  /// The log's name from the flag or DISTLOG_LOG; empty for the default log.
  func log(_ flag: String?) throws -> String {
    guard flag != "" else { throw ProgramFailure.emptyLogName() }
    let name = try flag ?? settings["LOG"] ?? ""
    namedLog = name.isEmpty ? nil : name
    return name
  }

  /// Like `log`, for `option`, which needs a whole topic.
  func topic(_ flag: String?, for option: String) throws -> String {
    let name: String = try log(flag)
    do { try DistlogClient.requireTopic(name) } catch {
      throw ProgramFailure.usage("\(option): \(error.message)")
    }
    return name
  }

  func run(_ verb: some Verb) async throws {
    do {
      try await verb.run(self)
    } catch let error as DistlogError
      where
      (QueueCommand.configuration.subcommands + QueueScheduleCommand.configuration.subcommands)
      .contains(where: { $0 == type(of: verb) })
    {
      throw ProgramFailure(error, onQueue: true)
    } catch let error as DistlogError {
      throw error.naming(producerLog: namedLog ?? "")
    }
  }
}
