internal import AccessControl
internal import LogAPI

extension DistlogError {
  /// For a denial: how to remove the rule that denies the request, or else add the narrowest one that allows it.
  package var ruleAdvice: String? {
    guard reason == .aclDenied, let subject = metadata["subject"], !subject.isEmpty,
      let action = metadata["action"].flatMap({ Action(exactly: $0) }),
      let named = metadata["object"]
    else { return nil }
    if let rule = metadata["rule"] { return Self.removal(of: rule) }
    // The request has named nothing, so the right on any one object is enough.
    let isOpen: Bool = named == "*" && !action.isAboutCluster && action != .backup
    // The rules of a topic apply to its partitions.
    let name: String = action.hasEscapedObject ? named : String(named.prefix { $0 != "@" })
    let object: String = action.isAboutCluster ? "*" : isOpen ? "NAME" : name
    let note: String = isOpen ? ", where NAME may end with a star" : ""
    guard let user = UserName.name(in: subject), UserName.isValid(user) else {
      return
        "the server's policy needs the rule `p, \(Self.column(subject)), \(object), \(action.rawValue)`\(note)"
    }
    let command: String =
      "distlog-client acl grant \(subject) --action \(action.rawValue) \(Self.option("--on", object))"
    let wider: String =
      switch action {
      case .consume, .cursor: "; \(Self.option("--read", object)) grants all that a reader needs"
      case .produce: "; \(Self.option("--write", object)) grants all that a writer needs"
      default: ""
      }
    return "an administrator can allow it with `\(command)`\(note)\(wider)"
  }

  /// Adds a producer's log to the denial of its request for an id, which names none.
  package func naming(producerLog log: String) -> DistlogError {
    guard metadata["action"] == Action.produce.rawValue, metadata["object"] == "*" else {
      return self
    }
    var error: DistlogError = self
    error.metadata["object"] = LogName.meant(by: log)
    if !isOutcomeUnknown { error.hint = error.ruleAdvice ?? hint }
    return error
  }

  /// - Parameter rule: as `acl check` cites it. Only its subject can have commas.
  private static func removal(of rule: String) -> String {
    let stored: String = "stored: p, "
    let columns: [Substring] = rule.dropFirst(stored.count).split(
      separator: ", ", omittingEmptySubsequences: false)
    guard rule.hasPrefix(stored), columns.count >= 4, case let last = Array(columns.suffix(3))
    else { return "the server's policy denies it, until this line is removed: \(rule)" }
    let subject: String = columns.dropLast(3).joined(separator: ", ")
    let flags: String = "--deny --action \(last[1]) \(option("--on", String(last[0])))"
    let words: String =
      subject.hasPrefix("-") ? "\(flags) -- \(word(subject))" : "\(word(subject)) \(flags)"
    return
      "a stored rule denies it; an administrator can remove that with `distlog-client acl revoke \(words)`"
  }

  /// A distinguished name has commas (RFC 4180).
  private static func column(_ text: String) -> String {
    guard text.contains(where: ",\"".contains) else { return text }
    return "\"" + text.unicodeScalars.map { $0 == "\"" ? "\"\"" : String($0) }.joined() + "\""
  }

  /// A flag with its value, for a POSIX shell.
  private static func option(_ flag: String, _ value: String) -> String {
    flag + (value.hasPrefix("-") ? "=" : " ") + word(value)
  }

  private static func word(_ text: String) -> String {
    let escaped: String = text.unicodeScalars.map { $0 == "'" ? "'\\''" : String($0) }.joined()
    return LogName.isValid(UserName.name(in: text) ?? text) ? text : "'\(escaped)'"
  }
}
