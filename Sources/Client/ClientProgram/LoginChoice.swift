package import DistlogClient

/// Decides whether a command runs as a user. The first source of settings that has any credentials decides.
package enum LoginChoice {
  private static let passwords: [String] = ["PASSWORD", "PASSWORD_FILE"]

  /// - Parameter sources: flags, contexts and variables, by precedence. Keys are as in `ClientVariables`.
  /// - Returns: nil if a token or a certificate identifies the client.
  package static func login(in sources: [[String: String]]) throws(ProgramFailure) -> UserLogin? {
    func has(_ source: [String: String], _ keys: [String]) -> Bool {
      keys.contains { source[$0] != nil }
    }
    let ofUser: [String] = passwords + ["USER"]
    guard let first = sources.first(where: { has($0, ofUser + ["TOKEN_FILE", "CERT"]) }),
      has(first, ofUser)
    else { return nil }
    guard first["TOKEN_FILE"] == nil else {
      throw failure(
        "both a user and an access token are set",
        "use either --user (DISTLOG_USER) or --token-file (DISTLOG_TOKEN_FILE)")
    }
    guard let user = sources.compactMap({ $0["USER"] }).first else {
      throw failure("a password is set, but no user", "give --user NAME, or set DISTLOG_USER")
    }
    // A password that stands beside another user's name is that user's.
    let source: [String: String]? = sources.first {
      has($0, passwords) && $0["USER", default: user] == user
    }
    switch (source?["PASSWORD"], source?["PASSWORD_FILE"]) {
    case (let password?, nil): return UserLogin(user, password: password)
    case (nil, let file?): return UserLogin(user, passwordFile: HomePath.expanded(file))
    case (nil, nil):
      throw failure(
        "a user is set, but no password for it",
        "give --password-file FILE, or set DISTLOG_PASSWORD or DISTLOG_PASSWORD_FILE")
    case (_?, _?):
      throw failure("both DISTLOG_PASSWORD and DISTLOG_PASSWORD_FILE are set", "unset one of them")
    }
  }

  private static func failure(_ message: String, _ hint: String) -> ProgramFailure {
    ProgramFailure(.configuration, code: .badLogin, message, hint: hint)
  }
}
