import ClientProgram
import Foundation

/// A command that changes a log or its cursors.
protocol LogChangingVerb {
  /// The log's name on the command line; nil if there is none.
  var givenLog: String? { get }
}

extension ProduceCommand: LogChangingVerb { var givenLog: String? { log } }
extension LogSetCommand: LogChangingVerb { var givenLog: String? { target.given ?? target.log } }
extension LogTruncateCommand: LogChangingVerb {
  var givenLog: String? { target.given ?? target.log }
}
extension LogCloseCommand: LogChangingVerb { var givenLog: String? { log } }
extension LogDeleteCommand: LogChangingVerb { var givenLog: String? { log } }
extension CursorSetCommand: LogChangingVerb { var givenLog: String? { log.flag } }
extension CursorDeleteCommand: LogChangingVerb { var givenLog: String? { log.flag } }

extension VerbContext {
  /// Throws if an argument or a variable would be ignored, or has several meanings.
  func checkInput(of verb: some Verb) throws(ProgramFailure) {
    let arguments = Array(CommandLine.arguments.dropFirst())
    let words: [String] = try ArgumentRewriting.rewritten(arguments)
    let variables = ProcessInfo.processInfo.environment
    try DoubtfulInput.refuse(arguments: arguments)
    try DoubtfulInput.refuse(variables: variables)
    try RepeatedOptions.refuse(in: words, of: verb)
    try (verb as? any OfflineVerb)?.refuseUnusedFlags(in: words)
    guard let verb = verb as? any LogChangingVerb else { return }
    if verb.givenLog == "" { throw .emptyLogName() }
    if verb.givenLog == nil, variables["DISTLOG_LOG"] == "" { throw .emptyLogName("DISTLOG_LOG") }
    if verb is LogTruncateCommand, verb.givenLog == nil, let settings = try? settings,
      settings["LOG"] ?? "" == ""
    {
      throw .usage(
        "no log is named; nothing was removed",
        hint: "write `log truncate NAME`; the default log has the name default")
    }
  }
}
