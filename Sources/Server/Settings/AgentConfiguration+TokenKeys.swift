extension AgentConfiguration {
  /// The setting `auth.jwt.jwks`, if it is a URL and not a file.
  package var tokenKeysURL: String? {
    tokenKeys.flatMap {
      ["https://", "http://"].contains(where: $0.lowercased().hasPrefix) ? $0 : nil
    }
  }
}
