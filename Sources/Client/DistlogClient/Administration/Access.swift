internal import LogAPI
internal import Protobuf

/// Who this client is to a server, by its password, access token or certificate.
public struct ClientIdentity: Sendable, Equatable {
  /// The client's name in the access rules.
  public var subject: String
  /// The issuer of the token or certificate.
  public var issuer: String
  /// When the token or certificate expires, in nanoseconds since 1970; 0 if unknown.
  public var expires: UInt64
  /// The groups that the subject belongs to in the access rules.
  public var groups: [String]

  init(_ response: WhoAmIResponse) {
    subject = response.subject
    issuer = response.issuer
    expires = response.notAfterUnixNano
    groups = response.roles
  }
}

/// Whether a server's access rules allow an action.
public struct AccessDecision: Sendable, Equatable {
  /// Whether the action is allowed.
  public var isAllowed: Bool
  /// The rule that decides, as `file:line: text`. Empty if no rule applies; then the action is denied.
  public var rule: String

  init(_ response: CheckAccessResponse) {
    isAllowed = response.allowed
    rule = response.rule
  }
}

// MARK: - Access rules
extension DistlogClient {
  /// Asks a server who this client is.
  public func whoAmI() async throws(DistlogError) -> ClientIdentity {
    ClientIdentity(try await call(.whoAmI, WhoAmIRequest().serialized()))
  }

  /// Asks a server whether its access rules allow an action. Does not perform it.
  ///
  /// ```swift
  /// let decision = try await client.checkAccess("produce", to: "orders")
  /// if !decision.isAllowed { print("may not write to orders:", decision.rule) }
  /// ```
  ///
  /// - Parameters:
  ///   - action: the action as in the access rules, such as "produce" or "cluster.read".
  ///   - log: the log's name; empty for the default log, whose rules also decide about actions on the cluster.
  ///   - subject: the subject's name in the access rules; empty for this client. To ask about another subject, this
  ///     client must be allowed the action "cluster.read".
  public func checkAccess(
    _ action: String, to log: String = "", by subject: String = ""
  ) async throws(DistlogError) -> AccessDecision {
    let request = CheckAccessRequest(
      subject: subject, object: log.isEmpty ? "default" : log, action: action)
    return AccessDecision(try await call(.checkAccess, request.serialized()))
  }
}
