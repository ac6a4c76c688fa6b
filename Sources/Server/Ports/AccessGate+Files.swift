import AccessControl
import AccessGate
import AccessTokens
import Foundation
package import Settings
import Synchronization
import TextFile

/// Reads the access rules, and the keys that verify access tokens, from the files that the settings name.
extension AccessGate {
  /// - Throws: `PolicyError`, `TokenError` or `ConfigurationError`. The error names the file.
  package convenience init(_ configuration: AgentConfiguration) throws {
    let policy = try Self.policy(configuration)
    self.init(
      Authorizer(policy), tokens: try Self.tokens(configuration),
      certificateName: configuration.subject)
    keyDemand.note(isRemote: configuration.tokenKeysURL != nil, loaded: nil)
  }

  /// Rejects a changed file without a final line feed, which may be incomplete. A last rule that has lost its "deny" would
  /// allow what it should forbid.
  package func reloadRules(_ configuration: AgentConfiguration) throws {
    let policy = try Self.policy(configuration)
    guard policy.endsInLineFeed || policy.hash == rulesHash else {
      throw ConfigurationError(
        "\(policy.file): the last line lacks a line feed, so the file may be incomplete; "
          + "end that line, write the whole file under another name, then rename it")
    }
    replace(Authorizer(policy))
  }

  /// Why a running server would not take the file of rules, although a start does; nil if it would.
  package static func obstacle(toReloading configuration: AgentConfiguration) throws -> String? {
    guard case let policy = try policy(configuration), !policy.endsInLineFeed else { return nil }
    return
      "\(policy.file): the last line lacks a line feed, so running servers keep their old rules: end that line"
  }

  package func reloadTokenKeys(_ configuration: AgentConfiguration) throws {
    replace(try Self.tokens(configuration))
    fetched.withLock { $0 = [] }
    keyDemand.note(isRemote: false, loaded: .now)
  }

  /// Puts the key set from the URL in `auth.jwt.jwks` in force. Returns whether that changes anything.
  @discardableResult
  package func useFetchedKeys(
    _ keySet: [UInt8], _ configuration: AgentConfiguration, askedAt: ContinuousClock.Instant = .now
  ) throws -> Bool {
    let (issuer, audience) = (configuration.tokenIssuer, configuration.tokenAudience)
    let source = [keySet, Array(issuer.utf8), Array(audience.utf8)]
    let isNew = fetched.withLock { $0 != source }
    if isNew {
      let url: String = configuration.tokenKeys ?? ""
      guard let text = String(bytes: keySet, encoding: .utf8) else {
        throw ConfigurationError("key set \(url) is not UTF-8 text")
      }
      replace(
        try TokenVerifier(
          keySet: Array(text.utf8), file: url, issuer: issuer, audience: audience))
      fetched.withLock { $0 = source }
    }
    keyDemand.note(isRemote: true, loaded: askedAt)
    return isNew
  }

  private static func policy(_ configuration: AgentConfiguration) throws -> Policy {
    let file = configuration.policy
    let text: String
    do { text = try TextFile.read(file) } catch {
      throw ConfigurationError(
        "\(file): cannot read the access rules (acl.policy): the file \(error)")
    }
    let policy = try Policy(parsing: text, file: file)
    let mistakes: [String] = PolicyReview(policy, clusterLog: Self.log).mistakes
    guard mistakes.isEmpty else { throw ConfigurationError(mistakes.joined(separator: "\n")) }
    return policy
  }

  /// The keys for access tokens; nil if the server accepts no tokens, or has to fetch the keys.
  private static func tokens(_ configuration: AgentConfiguration) throws -> TokenVerifier? {
    guard let file = configuration.tokenKeys, configuration.tokenKeysURL == nil else { return nil }
    let text: String
    do { text = try TextFile.read(file) } catch {
      throw ConfigurationError(
        "\(file): cannot read the keys for access tokens (auth.jwt.jwks): the file \(error)")
    }
    return try TokenVerifier(
      keySet: Array(text.utf8), file: file, issuer: configuration.tokenIssuer,
      audience: configuration.tokenAudience)
  }
}
