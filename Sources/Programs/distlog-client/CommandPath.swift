import ArgumentParser
import ClientProgram

/// The command that the arguments select, such as `distlog-client cluster status`.
struct CommandPath {
  private(set) var text = "distlog-client"
  private(set) var command: any ParsableCommand.Type = DistlogClientCommand.self
  /// The error for a word that should be a command but is none; nil if all commands exist.
  private(set) var unknown: ProgramFailure?
  /// The options before the command's last word, and the arguments after it.
  private var before: [String] = []
  private var after: [String] = []

  init(_ arguments: [String]) {
    var rest = arguments[...]
    // An argument with three leading dashes means that a shell asks for completions. The last word may be incomplete.
    guard !arguments.contains(where: { $0.hasPrefix("---") }) else { return }
    if let place = ArgumentRewriting.verbIndex(rest), rest[place] == "help" {
      rest = rest[(place + 1)...]
    }
    while let place = ArgumentRewriting.verbIndex(rest) {
      let word = rest[place]
      let known = command.configuration.subcommands
      guard let next = known.first(where: { $0._commandName == word }) else {
        if !known.isEmpty, command.configuration.defaultSubcommand == nil, word != "help" {
          let group = known.first { group in
            group.configuration.subcommands.contains { $0._commandName == word }
          }
          unknown = CommandName.unknown(
            word, among: known.map { $0._commandName }, in: group?._commandName, after: text)
        }
        return
      }
      text += " " + word
      command = next
      before += rest[..<place]
      rest = rest[(place + 1)...]
      after = Array(rest)
    }
  }

  /// The first long flag after a verb that its full help does not mention.
  var unknownFlag: Substring? {
    guard command is any Verb.Type, command.configuration.subcommands.isEmpty else { return nil }
    let known: [Substring] = command.helpMessage(includeHidden: true).split {
      !$0.isLetter && !$0.isNumber && $0 != "-"
    }
    return after.prefix { $0 != "--" }.map { $0.prefix { $0 != "=" } }
      .first { $0.hasPrefix("--") && !known.contains($0) }
  }

  /// Parses a verb by itself. Without optimization, the parser validates the connection options again for each level
  /// of nesting. Nil for help, mistakes and default subcommands, which the root command handles.
  static func verb(_ arguments: [String]) -> (any Verb)? {
    let path: CommandPath = CommandPath(arguments)
    guard path.command is any Verb.Type, !arguments.contains("help"),
      path.before.isEmpty || (try? ConnectionOptions.parse(path.before)) != nil
    else { return nil }
    return (try? path.command.parseAsRoot(path.before + path.after)) as? any Verb
  }
}
