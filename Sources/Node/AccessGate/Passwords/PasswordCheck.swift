import AccessControl
package import ClusterProtocol
package import GRPCWire
import LogState
package import Passwords
import Synchronization

/// Identifies users by their passwords. An unknown user gets the answer to a wrong password, after the same time. Any thread.
package final class PasswordCheck: Sendable {
  /// What a server tells a SCRAM client before its proof.
  package struct Challenge: Sendable {
    package let salt: [UInt8]
    package let iterations: UInt32
    fileprivate let name: String
    fileprivate let hash: ScramHash
    fileprivate let verifiers: [PasswordVerifier]
  }

  /// A bare function would grow with each `withLock`: see scripts/check/thunks.py.
  private struct Observer { let report: @Sendable (_ user: String) -> Void }

  /// The least time until a wrong password is answered. Its connection makes no other attempt meanwhile.
  private static let penalty: Duration = .seconds(1)
  /// It grows by that for so many refusals that wait, because each one can lead to a TLS handshake on an event loop.
  private static let refusalsPerStep: Int = 16
  /// Below the time that the ports give a client to authenticate.
  private static let longestPenalty: Duration = .seconds(8)

  private let users: UserDirectory
  private let queue: HashQueue = .init()
  private let refusals: Atomic<Int> = .init(0)
  private let observer: Mutex<Observer?> = .init(nil)
  let cache: PasswordCache = .init()

  init(_ users: UserDirectory) { self.users = users }

  /// `report` gets the name of an existing user whose password was wrong. An unknown name may be a password in the wrong field.
  package func onWrongPassword(_ report: @escaping @Sendable (_ user: String) -> Void) {
    observer.withLock { $0 = Observer(report: report) }
  }

  // MARK: A password as it is

  /// The user, if this server has found this password right before. Quick enough for an event loop.
  package func recall(_ login: PasswordLogin) -> Caller? {
    guard users.isConfirmed,
      case .right(let verifier)? = cache.recall(login, among: verifiers(for: login))
    else { return nil }
    return Caller(user: login.name, verifier)
  }

  /// Fails with UNAUTHENTICATED, or with UNAVAILABLE if the client should try again.
  /// - Parameter sender: the client's host.
  package func check(_ login: PasswordLogin, from sender: String) async -> Result<Caller, Status> {
    let began: ContinuousClock.Instant = .now
    guard await isReady() else { return .failure(.accessNotReady) }
    let seen: [PasswordVerifier] = verifiers(for: login)
    switch await verdict(on: login, among: seen, from: sender) {
    // The user may have been deleted while the attempt waited.
    case .right(let verifier)?
    where verifiers(for: login).contains { $0.storedKey == verifier.storedKey }:
      return .success(Caller(user: login.name, verifier))
    case nil:
      await delayRefusal(began: began)
      return .failure(.tooManyLogins)
    default:
      return .failure(await refusal(of: login.name, began: began) { verifiers(for: login) == seen })
    }
  }

  private func verdict(
    on login: PasswordLogin, among verifiers: [PasswordVerifier], from sender: String
  )
    async -> PasswordCache.Verdict?
  {
    // HMAC pads with zeros, so they would give a password a second spelling.
    guard UserName.isValid(login.name), login.password.count <= PasswordLogin.maxPasswordBytes,
      !login.password.contains(0)
    else { return .wrong }
    if let known = cache.recall(login, among: verifiers) { return known }
    return await queue.run(in: HashQueue.Lane(sender: sender, name: login.name)) { [cache] in
      if let known = cache.recall(login, among: verifiers) { return (known, false) }
      let found: PasswordCache.Verdict = cache.check(login, among: verifiers)
      if case .wrong = found { return (found, true) }
      return (found, false)
    }
  }

  private func verifiers(for login: PasswordLogin) -> [PasswordVerifier] {
    users.verifiers(of: login.name, for: nil)
  }

  // MARK: SCRAM

  /// Fails only with UNAVAILABLE.
  package func challenge(for name: String, by hash: ScramHash) async -> Result<Challenge, Status> {
    guard await isReady() else { return .failure(.accessNotReady) }
    let verifiers: [PasswordVerifier] = verifiers(of: name, hash)
    let decoy: [UInt8] = Secret.text(hash.hmac(Array(name.utf8), key: users.table.secret))
    return .success(
      Challenge(
        salt: verifiers.first?.salt ?? decoy,
        iterations: verifiers.first?.iterations ?? ScramHash.iterations.lowerBound, name: name,
        hash: hash,
        verifiers: verifiers))
  }

  /// Returns the user and the ServerSignature, or fails like `check(_:from:)`.
  /// - Parameter message: the AuthMessage of RFC 5802 section 3.
  package func check(proof: [UInt8], of message: [UInt8], after challenge: Challenge) async
    -> Result<(caller: Caller, signature: [UInt8]), Status>
  {
    for verifier in verifiers(of: challenge.name, challenge.hash) {
      guard let signature = verifier.signature(of: message, proof: proof) else { continue }
      return .success((Caller(user: challenge.name, verifier, scram: challenge.hash), signature))
    }
    return .failure(
      await refusal(of: challenge.name, began: .now) {
        verifiers(of: challenge.name, challenge.hash) == challenge.verifiers
      })
  }

  private func verifiers(of name: String, _ hash: ScramHash) -> [PasswordVerifier] {
    users.verifiers(of: name, for: hash)
  }

  // MARK: New passwords

  /// A verifier for each hash, with the salts of the `old` ones; nil if too many wait.
  package func newVerifiers(for login: PasswordLogin, like old: [PasswordVerifier]) async
    -> [PasswordVerifier]?
  {
    await queue.run(in: HashQueue.Lane(sender: "", name: login.name)) {
      let all: [PasswordVerifier] = ScramHash.allCases.map { hash in
        PasswordVerifier(hash, password: login.password, like: old.first { $0.hash == hash })
      }
      return (all, false)
    }
  }

  // MARK: Refusals

  private func isReady() async -> Bool {
    users.isConfirmed ? true : await users.source?.catchUp() == true
  }

  /// Clients give up after a wrong password. So only a server that has the leader's users says that.
  private func refusal(of name: String, began: ContinuousClock.Instant, isUnchanged: () -> Bool)
    async
    -> Status
  {
    let isCertain: Bool = await users.source?.catchUp() == true && isUnchanged()
    if isCertain, !users.verifiers(of: name).isEmpty { observer.withLock { $0 }?.report(name) }
    await delayRefusal(began: began)
    return isCertain ? .wrongPassword : .accessNotReady
  }

  private func delayRefusal(began: ContinuousClock.Instant) async {
    let waiting: Int = refusals.add(1, ordering: .relaxed).oldValue
    let delay: Duration = Self.penalty + Self.penalty * waiting / Self.refusalsPerStep
    try? await Task.sleep(until: began + min(delay, Self.longestPenalty))
    refusals.subtract(1, ordering: .relaxed)
  }
}

extension Status {
  static let wrongPassword: Status = .unauthenticated(
    "the user name or the password is wrong", reason: .passwordInvalid)

  static let accessNotReady: Status = .init(
    reason: .notReady,
    "this server waits for a leader, to get the latest users and access rules: a majority of the servers must be up",
    retryAfter: .milliseconds(200))

  static let tooManyLogins: Status = .init(
    reason: .notReady, "too many passwords from this client's address wait to be checked",
    retryAfter: .seconds(1))
}
