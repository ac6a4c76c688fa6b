import AccessControl
import AccessTokens
import Foundation
package import Settings

/// Reads the access rules, and the keys that verify access tokens, from the files that the settings name.
extension AccessGate {
  /// - Throws: `PolicyError`, `TokenError` or `ConfigurationError`. The error names the file.
  package convenience init(_ configuration: AgentConfiguration) throws {
    self.init(
      try Self.rules(configuration), tokens: try Self.tokens(configuration),
      certificateName: configuration.subject)
  }

  package func reloadRules(_ configuration: AgentConfiguration) throws {
    replace(try Self.rules(configuration, mustBeComplete: true))
  }

  package func reloadTokenKeys(_ configuration: AgentConfiguration) throws {
    replace(try Self.tokens(configuration))
  }

  /// - Parameter mustBeComplete: whether to reject a file without a final line feed, which may be incomplete. A last
  ///   rule that has lost its "deny" would allow what it should forbid.
  private static func rules(
    _ configuration: AgentConfiguration, mustBeComplete: Bool = false
  ) throws -> Authorizer {
    let file = configuration.policy
    let bytes: Data
    do {
      bytes = try Data(contentsOf: URL(fileURLWithPath: file))
    } catch {
      let why = (error as NSError).userInfo[NSUnderlyingErrorKey].map { ": \($0)" } ?? ""
      throw ConfigurationError("\(file): cannot read the access rules (acl.policy)\(why)")
    }
    let policy = try Policy(parsing: Array(bytes), file: file)
    guard !mustBeComplete || bytes.last == UInt8(ascii: "\n") else {
      throw ConfigurationError(
        "\(file): the last line lacks a line feed, so the file may be incomplete; "
          + "write the whole file under another name, then rename it")
    }
    return Authorizer(policy)
  }

  /// The keys for access tokens; nil if the server accepts no tokens.
  private static func tokens(_ configuration: AgentConfiguration) throws -> TokenVerifier? {
    guard let file = configuration.tokenKeys else { return nil }
    guard let bytes = FileManager.default.contents(atPath: file) else {
      throw ConfigurationError("\(file): cannot read the keys for access tokens (auth.jwt.jwks)")
    }
    return try TokenVerifier(
      keySet: Array(bytes), file: file, issuer: configuration.tokenIssuer,
      audience: configuration.tokenAudience)
  }
}
