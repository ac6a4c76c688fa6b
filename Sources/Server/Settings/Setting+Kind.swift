extension Setting {
  /// Replaces an invalid value that may contain a secret.
  static let hidden: String = "(not shown)"

  /// Settings of earlier versions. Their `help` is the error for a configuration that has one.
  package static let removed: [Setting] = [
    Setting(
      key: "storage.pack", standard: "", traits: [],
      help: "was removed in 2.0.0, because a full disk recovers only by packing: take it out")
  ]

  /// Whether the value names a file or folder.
  package var isPath: Bool { traits.contains("path") }

  /// Whether a file may have the value as a YAML list.
  var isList: Bool { traits.contains("list") }

  /// Whether the flag may be repeated, for one item each. Of other flags, the last counts.
  package var repeats: Bool { traits.contains("repeats") }

  /// Whether the commands that work on a stopped server's folder have the flag, too.
  package var isOffline: Bool { traits.contains("offline") }

  /// `flag`, and its shorter forms.
  package var flags: [String] { [flag] + traits.filter { $0.hasPrefix("--") }.map(String.init) }

  /// Whether `word`, a spelling of YAML's null, is also a valid name for this setting. It is refused then: with the default, a
  /// server would change its identity, or admit others.
  func takesAsName(_ word: String) -> Bool {
    key == "node.id"
      ? word != "~" : ["tls.peerNames", "auth.jwt.issuer", "auth.jwt.audience"].contains(key)
  }
}
