import ClientProgram
import Foundation

/// A command that can delete records, or make a consumer skip them.
protocol DestructiveVerb {
  /// The log's name on the command line; nil if there is none.
  var givenLog: String? { get }
}

extension LogSetCommand: DestructiveVerb { var givenLog: String? { target.given ?? target.log } }
extension LogTruncateCommand: DestructiveVerb {
  var givenLog: String? { target.given ?? target.log }
}
extension LogCloseCommand: DestructiveVerb { var givenLog: String? { log } }
extension LogDeleteCommand: DestructiveVerb { var givenLog: String? { log } }
extension CursorSetCommand: DestructiveVerb { var givenLog: String? { log.flag } }
extension CursorDeleteCommand: DestructiveVerb { var givenLog: String? { log.flag } }

extension VerbContext {
  /// Warns of arguments, variables and contexts that are probably meant otherwise. Throws if a destructive command has an
  /// empty log name, which is what a shell makes of an unset variable, and a server takes for the default log.
  func checkInput(of verb: some Verb) throws(ProgramFailure) {
    let arguments = Array(CommandLine.arguments.dropFirst())
    let variables = ProcessInfo.processInfo.environment
    var warnings = InputWarnings.of(arguments: arguments)
    warnings += InputWarnings.of(variables: Array(variables.keys))
    // A context that cannot be read is reported by the commands that need it.
    warnings += (try? settings)?.warnings ?? []
    warnings += (verb as? any IgnoresArguments)?.ignoredArguments ?? []
    warnings += RepeatedOptions.warnings(in: try ArgumentRewriting.rewritten(arguments), of: verb)
    if let verb = verb as? any DestructiveVerb {
      guard verb.givenLog != "" else {
        throw ProgramFailure.usage(
          "the log's name is empty; nothing was done",
          hint: "is a shell variable unset? The default log has the name default")
      }
      if verb.givenLog == nil, variables["DISTLOG_LOG"] == "" {
        warnings.append("DISTLOG_LOG is empty, which counts as unset")
      }
    }
    for warning in warnings { notes.warn(warning) }
  }
}
