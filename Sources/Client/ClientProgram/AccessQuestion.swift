internal import AccessControl

/// What `acl check` asks: whether a subject may perform an action on a log.
package struct AccessQuestion: Equatable, Sendable {
  /// The actions of the access rules.
  package static let actions = Action.allCases.map(\.rawValue)

  private static let example = "distlog-client acl check alice produce orders"

  /// The subject's name in the access rules; empty for the caller.
  package let subject: String
  package let action: String
  package let log: String

  /// Reads `[SUBJECT] ACTION [LOG]`. Of two words, the one that names an action says what the other one is.
  package init(_ words: [String]) throws(ProgramFailure) {
    guard (1...3).contains(words.count) else {
      throw .usage(
        "acl check takes one to three words: [SUBJECT] ACTION [LOG]",
        hint: "an example is `\(Self.example)`")
    }
    let places = words.indices.filter { Self.actions.contains(words[$0]) }
    guard words.count != 2 || places.count != 2 else {
      throw .usage(
        "\"\(words[0])\" and \"\(words[1])\" are both actions",
        hint: "write `\(words[0]) log:\(words[1])` for the log \(words[1]),"
          + " or `\(words[0]) \(words[1]) default` for the subject \(words[0])")
    }
    guard let place = words.count == 3 ? 1 : places.first, places.contains(place) else {
      throw Self.noAction(words)
    }
    subject = place == 0 ? "" : words[0]
    action = words[place]
    let log = place + 1 < words.count ? words[place + 1] : "default"
    // Accept `log:orders` for the log orders, because the access rules do so, too.
    let prefix = "log:"
    self.log = log.hasPrefix(prefix) ? String(log.dropFirst(prefix.count)) : log
  }

  private static func noAction(_ words: [String]) -> ProgramFailure {
    // Of three words, only the second one can be the action.
    let candidates = words.count == 3 ? [words[1]] : words
    let similar = candidates.lazy.compactMap {
      ["read": "consume", "write": "produce"][$0] ?? Nearest.name(to: $0, among: actions)
    }.first
    return .usage(
      candidates.count == 1
        ? "there is no action \"\(candidates[0])\""
        : "neither \"\(words[0])\" nor \"\(words[1])\" is an action",
      hint: similar.map { "did you mean \"\($0)\"?" }
        ?? "write [SUBJECT] ACTION [LOG], such as `\(example)`; the actions are"
        + " \(actions.joined(separator: ", "))")
  }
}
