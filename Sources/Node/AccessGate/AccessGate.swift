package import AccessControl
package import AccessTokens
package import GRPCWire
import Glibc
package import LogAPI
import Protobuf
package import Synchronization
package import TLS

/// Finds out who a caller is and what it may do, for every port and protocol. Safe to use from any thread.
package final class AccessGate: Sendable {
  /// The log whose rules decide about the cluster as a whole, and about the HTTP ports.
  package static let log = LogName.default

  /// Certificate field that identifies a client.
  private let certificateName: PeerIdentity.SubjectSource
  private let rules: Mutex<Authorizer>
  /// Verifies access tokens; nil if the server accepts none.
  private let tokens: Mutex<TokenVerifier?>
  /// Tokens that were valid at `time`.
  private let verified = Mutex(WireMap<(caller: Caller, generation: Int, time: Int64)>())
  private static let maxVerified = 1_024
  private let replaced = Atomic<Int>(0)
  private let postponesCertificates: Atomic<Bool> = .init(false)
  /// What `tokens` was made from, if its keys came from a URL.
  package let fetched = Mutex<[[UInt8]]>([])
  package let keyDemand = KeyDemand()
  package let users: UserDirectory = .init()
  package let passwords: PasswordCheck

  package init(
    _ rules: Authorizer, tokens: TokenVerifier? = nil,
    certificateName: PeerIdentity.SubjectSource = .commonName
  ) {
    self.rules = Mutex(rules)
    self.tokens = Mutex(tokens)
    self.certificateName = certificateName
    passwords = PasswordCheck(users)
  }

  /// Number of times that the access rules, the users or the keys for tokens were replaced. A decision from before the last
  /// replacement must be made again.
  package var generation: Int { replaced.load(ordering: .acquiring) }

  /// Replaces the rules of the file.
  package func replace(_ file: Authorizer) { changeRules { $0 = file.withStoredRules(of: $0) } }

  func changeRules(_ change: (inout Authorizer) -> Void) {
    rules.withLock { rules in
      change(&rules)
      replaced.add(1, ordering: .acquiringAndReleasing)
    }
  }

  package func replace(_ tokens: TokenVerifier?) {
    self.tokens.withLock { $0 = tokens }
    replaced.add(1, ordering: .acquiringAndReleasing)
  }

  /// Whether clients with a certificate have to try again, because this server may lack the list that revokes it.
  package func postponeCertificates(_ postpones: Bool) {
    guard postponesCertificates.exchange(postpones, ordering: .acquiringAndReleasing) != postpones
    else { return }
    replaced.add(1, ordering: .acquiringAndReleasing)
  }

  /// Hash of the file of access rules that is in force.
  package var rulesHash: UInt64 { rules.withLock { $0.hash } }

  // MARK: - Authentication

  /// - Parameters:
  ///   - identity: the client's verified certificate; nil if it has none.
  ///   - authorization: all `authorization` headers of the request. If there is one, the certificate is ignored, even
  ///     if the token is invalid: a caller whose token is refused must not get the rights of its certificate.
  ///   - anonymous: name for a client that has neither a certificate nor a token; nil to refuse it.
  /// - Returns: a failure also for a `PasswordLogin` that `passwords` has yet to check.
  package func caller(
    _ identity: PeerIdentity?, authorization: [String] = [], anonymous: String? = nil
  ) -> Result<Caller, Status> {
    let result = authorization.isEmpty ? caller(identity, or: anonymous) : caller(authorization)
    guard !users.isConfirmed, case .success(let caller) = result,
      let refusal = storedRefusal(of: caller)
    else { return result }
    return .failure(refusal)
  }

  private func caller(_ identity: PeerIdentity?, or anonymous: String?) -> Result<Caller, Status> {
    if let identity {
      guard !postponesCertificates.load(ordering: .acquiring) else {
        return .failure(
          Status(
            reason: .notReady,
            "this server has yet to join a cluster and get its leader's revocation lists",
            retryAfter: .milliseconds(200)))
      }
      let name: String = identity.subject(from: certificateName) ?? ""
      // No certificate may pass for a user or a token. No rule allows an empty subject anything.
      return .success(
        Caller(
          subject: UserName.isReserved(name) ? "" : name, issuer: identity.issuer,
          notAfter: identity.notAfter, credential: .certificate))
    }
    guard let anonymous else {
      return .failure(
        .unauthenticated(
          "the call has neither a client certificate nor an access token or password",
          reason: .noCredentials)
      )
    }
    return .success(Caller(subject: anonymous, issuer: "", notAfter: .max, credential: .none))
  }

  private func caller(_ authorization: [String]) -> Result<Caller, Status> {
    guard authorization.count == 1 else {
      return .failure(.unauthenticated("the request has several authorization headers"))
    }
    if let login = PasswordLogin(authorization: authorization) {
      return passwords.recall(login).map { .success($0) } ?? .failure(.wrongPassword)
    }
    // Compared by bytes: Unicode's rules could make a crafted header take seconds.
    let header = Array(authorization[0].utf8)
    guard header.count > 7, header[6] == UInt8(ascii: " "),
      zip(header, "bearer".utf8).allSatisfy({ $0 | 0x20 == $1 })
    else {
      return .failure(
        .unauthenticated(
          "the authorization header is not \"Bearer\" and a token, or \"Basic\" and user:password in base64"
        ))
    }
    return verify(String(decoding: header[7...], as: UTF8.self))
  }

  /// Checks a token's signature only once, while it is valid and the keys stay the same: HTTP sends it with each request.
  /// - Parameter wasValid: whether the token was accepted before. If its key is unknown now, it was withdrawn.
  private func verify(_ token: String, wasValid: Bool = false) -> Result<Caller, Status> {
    // Read before the keys: if they are replaced in between, the token is verified again.
    let (generation, now) = (generation, Int64(time(nil)))
    if let known = verified.withLock({ $0[token] }), known.generation == generation,
      known.time <= now, now < known.caller.notAfter
    {
      return .success(known.caller)
    }
    let result = verify(token, wasValid: wasValid, at: now)
    guard case .success(let caller) = result else { return result }
    verified.withLock { verified in
      if verified.count >= Self.maxVerified { verified = WireMap() }
      verified[token] = (caller, generation, now)
    }
    return result
  }

  private func verify(_ token: String, wasValid: Bool, at now: Int64) -> Result<Caller, Status> {
    // Read before the keys: a fetch that ends in between must not make the old ones look new.
    let mayBeStale = keyDemand.isOlder(than: KeyDemand.pause)
    let fetched: ContinuousClock.Instant? = wasValid ? nil : keyDemand.fetched
    guard let tokens = tokens.withLock({ $0 }) else {
      if mayBeStale { return .failure(requestKeys()) }
      return .failure(
        .unauthenticated("this server accepts no access tokens: auth.jwt.jwks is not set"))
    }
    do throws(TokenError) {
      let identity = try tokens.verify(token, at: now)
      return .success(
        Caller(
          subject: LooseName.tokenPrefix + identity.subject, issuer: identity.issuer,
          notAfter: identity.notAfter, credential: .token(token)))
    } catch {
      if error.isUnknownKey, keyDemand.mayBeNew(token, since: fetched) || mayBeStale {
        return .failure(requestKeys())
      }
      return .failure(
        .unauthenticated(
          "the access token is refused: \(error)",
          reason: error.isExpiry ? .tokenExpired : .tokenInvalid))
    }
  }

  /// Asks for newer keys. Returns the status that makes the client try again.
  private func requestKeys() -> Status {
    keyDemand.request()
    return Status(
      reason: .notReady, "this server has yet to fetch the access token's key from auth.jwt.jwks",
      retryAfter: .seconds(1))
  }

  /// Verifies a caller again, after its token has expired, or keys or users have changed. Nil if the caller is still valid.
  package func recheck(_ caller: Caller) -> Status? {
    guard let token = caller.token, case .failure(let refusal) = verify(token, wasValid: true)
    else { return storedRefusal(of: caller) }
    return refusal
  }

  // MARK: - Authorization

  /// Whether a subject may perform an action, with file, line and text of the rule that decides.
  func decide(_ subject: String, _ action: Action, _ object: String) -> CheckAccessResponse {
    let rules = rules.withLock { $0 }
    let decision = rules.decide(subject: subject, action: action, object: object)
    let rule = decision.rule.map(rules.citation)
    return CheckAccessResponse(allowed: decision.allowed, rule: rule ?? "")
  }

  func permits(_ subject: String, _ action: Action, on log: String = AccessGate.log) -> Bool {
    rules.withLock { $0 }.allows(subject: subject, action: action, object: log)
  }

  package var currentRules: Authorizer { rules.withLock { $0 } }

  func reach(_ subject: String, _ action: Action) -> Authorizer.Reach {
    // No stored denial takes `access` from the file's administrators, and only a decision knows that.
    if action == .access { return permits(subject, action) ? .all : .none }
    return rules.withLock { $0 }.reach(subject: subject, action: action)
  }

  /// The status that refuses a caller the metrics; nil if it may read them.
  package func refusalOfMetrics(to caller: Caller) -> Status? { refusal(of: .metrics, to: caller) }

  /// The status that refuses a caller a method; nil if it may call it.
  package func refusal(of method: LogMethod, to caller: Caller) -> Status? {
    RequiredAction(of: method).flatMap {
      permits(caller.subject, $0, on: Self.log) ? nil : refusal(of: $0.actions[0], to: caller)
    }
  }

  /// Whether a client of another server may call a method for a log; nil: for any one. That server has verified who the
  /// client is.
  @Sendable package func permits(_ subject: String, _ method: LogMethod, on log: String?) -> Bool {
    RequiredAction(of: method).map { permits(subject, $0, on: log) } ?? true
  }

  /// - Parameter log: nil stands for any one log, "*" for all.
  func permits(_ subject: String, _ required: RequiredAction, on log: String?) -> Bool {
    required.actions.contains { action in
      guard let log else { return reach(subject, action) != .none }
      return log.isExactly("*") ? reach(subject, action) == .all : permits(subject, action, on: log)
    }
  }

  /// Whether a client of another server may perform an action on a log or group; nil: on any one.
  @Sendable package func permits(_ subject: String, action: String, on object: String?) -> Bool {
    guard let action = Action(exactly: action) else { return false }
    return object.map { permits(subject, action, on: $0) } ?? (reach(subject, action) != .none)
  }

  /// The leader's check of a forwarded UpdateLog. Kafka's ACLs allow only some updates of a log, and the client's server has
  /// checked which kind this one is, and the rights that this kind implies.
  package func mayUpdate(_ subject: String, log: String) -> Bool {
    [ActionPart.addPartitions, .changeSettings].contains {
      currentRules.allows(subject: subject, action: .configure, part: $0, object: log)
    }
  }

  @Sendable package func mayConfigure(_ subject: String, kafkaGroup name: String) -> Bool {
    currentRules.allows(subject: subject, action: .group, part: .changeGroupSettings, object: name)
  }

  /// The names, and prefixes with their stars, for which a rule denies a client an action.
  @Sendable package func denials(of subject: String, action: String) -> [String] {
    Action(exactly: action).map { currentRules.deniedObjects(of: subject, $0) } ?? []
  }

  @Sendable package func subjects() -> [String] { currentRules.subjects }

  /// Whether a client may create a log by appending to it.
  @Sendable package func mayCreate(_ subject: String, _ log: String) -> Bool {
    LogName.isValid(log) && !LogName.isReserved(log) && permits(subject, .create, on: log)
  }

  /// The status that refuses a caller one of these actions on a log; nil if it may perform all.
  package func refusal(of actions: [String], on log: String, to caller: Caller) -> Status? {
    actions.first { !permits(caller.subject, action: $0, on: log) }
      .map { .aclDenied(subject: caller.subject, action: $0, object: log) }
  }

  /// Returns a function that tells why a caller may no longer read a log. It is fast while rules and keys stay the same.
  /// For one thread.
  package func laterRefusal(ofReading log: String, to caller: Caller) -> () -> Status? {
    // Keys may have been replaced since the caller was identified.
    let (rights, logs) = (
      CallerRights(self, rechecking: .success(caller)), [log]
    )
    let action = RequiredAction(of: .consume)
    return { rights.refusal(of: nil) ?? action.flatMap { rights.refusal(of: $0, on: logs) } }
  }

  func refusal(of action: Action, to caller: Caller) -> Status? {
    permits(caller.subject, action)
      ? nil : .aclDenied(subject: caller.subject, action: action.rawValue, object: Self.log)
  }

  /// The groups that contain the subject, directly or through other groups.
  func groups(of subject: String) -> [String] {
    rules.withLock { $0 }.groups(of: subject)
  }
}

extension Status {
  static func unauthenticated(_ why: String, reason: ErrorReason = .tokenInvalid) -> Status {
    Status(reason: reason, why)
  }
}
