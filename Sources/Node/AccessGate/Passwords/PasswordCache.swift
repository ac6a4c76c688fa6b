import ClusterProtocol
import Passwords
import Synchronization

/// Remembers which passwords were right or wrong, so that each is hashed once. It holds keyed digests, in memory only. Any
/// thread.
final class PasswordCache: Sendable {
  enum Verdict: Sendable {
    case right(PasswordVerifier)
    case wrong
  }

  private static let maxWrong: Int = 4_096

  private let key: [UInt8] = Secret.random()
  /// By the stored key of the verifier.
  private let right: Mutex<[[UInt8]: [UInt8]]> = .init([:])
  private let wrong: Mutex<Set<[UInt8]>> = .init([])

  /// Nil if this password was not checked against these verifiers before. Takes microseconds.
  func recall(_ login: PasswordLogin, among verifiers: [PasswordVerifier]) -> Verdict? {
    let digest: [UInt8] = digest(of: login)
    for verifier in verifiers {
      let known: [UInt8] = right.withLock { $0[verifier.storedKey] } ?? []
      if Secret.areEqual(known, digest) { return .right(verifier) }
    }
    return wrong.withLock {
      $0.contains(digest + Array(login.name.utf8) + verifiers.flatMap(\.storedKey))
    } ? .wrong : nil
  }

  /// For a password that `recall` does not know. Hashes it for the verifiers whose right password is unknown.
  func check(_ login: PasswordLogin, among verifiers: [PasswordVerifier]) -> Verdict {
    let digest: [UInt8] = digest(of: login)
    for verifier in verifiers
    where right.withLock({ $0[verifier.storedKey] == nil })
      && verifier.accepts(password: login.password)
    {
      right.withLock { $0[verifier.storedKey] = digest }
      return .right(verifier)
    }
    wrong.withLock { wrong in
      if wrong.count >= Self.maxWrong { wrong = [] }
      wrong.insert(digest + Array(login.name.utf8) + verifiers.flatMap(\.storedKey))
    }
    return .wrong
  }

  func forget(_ verifier: PasswordVerifier) { right.withLock { $0[verifier.storedKey] = nil } }

  private func digest(of login: PasswordLogin) -> [UInt8] {
    ScramHash.sha256.digest(key + login.password)
  }
}
