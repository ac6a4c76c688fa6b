extension Setting {
  /// Replaces an invalid value that may contain a secret.
  static let hidden: String = "(not shown)"

  /// Whether the setting is only kept for existing configurations.
  package var isDeprecated: Bool { help.hasPrefix("Deprecated") }

  /// Whether the value names a file or folder.
  package var isPath: Bool {
    [
      "node.dataDir", "tls.cert", "tls.key", "tls.ca", "tls.crl", "auth.jwt.jwks", "acl.policy",
      "trace.ca", "auth.jwt.ca", "bucket.ca", "bucket.credentials", "external.cert", "external.key",
    ].contains(key)
  }

  /// Whether a file may have the value as a YAML list.
  var isList: Bool {
    [
      "join.seeds", "tls.peerNames", "http.origins", "http.hosts", "external.hosts",
      "plaintext.networks",
    ].contains(key)
  }

  /// Whether `word`, a spelling of YAML's null, is also a valid name for this setting. It stays one: with the default, a
  /// server would change its identity, or admit others.
  func takesAsName(_ word: String) -> Bool {
    key == "node.id"
      ? word != "~" : ["tls.peerNames", "auth.jwt.issuer", "auth.jwt.audience"].contains(key)
  }
}
