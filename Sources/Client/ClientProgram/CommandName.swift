internal import AccessControl

package enum CommandName {
  /// Returns the error for the unknown command `word`. Its hint suggests the same name in another command group, or
  /// else the most similar name.
  ///
  /// - Parameters:
  ///   - group: a command group that has a subcommand with the name `word`; nil if there is none.
  ///   - path: the program's name and the commands before `word`.
  package static func unknown(
    _ word: String, among names: [String], in group: String? = nil, after path: String
  ) -> ProgramFailure {
    let meant = group.map { "\($0) \(word)" } ?? Nearest.name(to: word, among: names)
    return ProgramFailure.usage(
      "there is no command \"\(path) \(word)\"",
      hint: meant.map { "did you mean \"\(path) \($0)\"?" }
        ?? "`\(path) --help` lists the commands")
  }
}
