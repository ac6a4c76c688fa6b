internal import AccessControl
internal import LogAPI

extension DistlogError {
  /// For a denial: how to add the narrowest rule that allows the request.
  package var ruleAdvice: String? {
    guard reason == "ACL_DENIED", let subject = metadata["subject"], !subject.isEmpty,
      let action = metadata["action"].flatMap({ Action(exactly: $0) }),
      let named = metadata["object"]
    else { return nil }
    // The request has named nothing, so the right on any one object is enough.
    let isOpen: Bool = named == "*" && !action.isAboutCluster && action != .backup
    // The rules of a topic apply to its partitions.
    let name: String = action.hasEscapedObject ? named : String(named.prefix { $0 != "@" })
    let object: String = action.isAboutCluster ? "*" : isOpen ? "NAME" : name
    let note: String = isOpen ? ", where NAME may end with a star" : ""
    guard let user = UserName.name(in: subject), UserName.isValid(user) else {
      return
        "the server's policy needs the rule `p, \(Self.column(UserName.inFile(subject))), \(object), \(action.rawValue)`\(note)"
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

  /// A distinguished name has commas (RFC 4180).
  private static func column(_ text: String) -> String {
    guard text.contains(where: ",\"".contains) else { return text }
    return "\"" + text.unicodeScalars.map { $0 == "\"" ? "\"\"" : String($0) }.joined() + "\""
  }

  /// A flag with its value, for a POSIX shell.
  private static func option(_ flag: String, _ value: String) -> String {
    let escaped: String = value.unicodeScalars.map { $0 == "'" ? "'\\''" : String($0) }.joined()
    return flag + (value.hasPrefix("-") ? "=" : " ")
      + (LogName.isValid(value) ? value : "'\(escaped)'")
  }
}
