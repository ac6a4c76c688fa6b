package import ClusterProtocol

/// What the cluster stores about one subject: its rules and, for a user, its verifiers.
package struct SubjectAccess: Equatable, Sendable {
  package let subject: String
  /// In the order in which they were granted, each once.
  package private(set) var rules: [StoredRule] = []
  /// The newest first. Invariant: each hash has at most one current verifier, and one replaced.
  package private(set) var verifiers: [PasswordVerifier] = []
  /// Log time of the last change of `verifiers`.
  package private(set) var passwordTime: UInt64 = 0

  init(_ subject: String) { self.subject = subject }

  init(saved: AccessChange) {
    (subject, rules) = (saved.subject, saved.granted)
    (verifiers, passwordTime) = (saved.verifiers, saved.passwordTime)
  }

  var saved: AccessChange {
    var saved = AccessChange(.edit, of: subject)
    (saved.granted, saved.verifiers, saved.passwordTime) = (rules, verifiers, passwordTime)
    return saved
  }

  package var isUser: Bool { !verifiers.isEmpty }

  /// Whether exactly these verifiers are the current ones.
  package func hasPassword(_ others: [PasswordVerifier]) -> Bool {
    verifiers.filter(\.isCurrent) == others
  }

  mutating func apply(_ change: AccessChange, at time: UInt64) {
    let before: [PasswordVerifier] = verifiers
    switch change.kind {
    case .edit: change.verifiers.forEach { replace($0) }
    case .create: if !isUser { verifiers = change.verifiers }
    case .rotate: rotate(change, at: time)
    case .delete: verifiers = []
    }
    // A later user of this name must not inherit the rules.
    if !verifiers.contains(where: \.isCurrent), change.kind == .delete || !before.isEmpty {
      self = SubjectAccess(subject)
      return
    }
    if !hasPassword(before.filter(\.isCurrent)) { passwordTime = time }
    let revoked = Set(change.revoked)
    rules.removeAll(where: revoked.contains)
    var known = Set(rules)
    rules += change.granted.filter { known.insert($0).inserted }
  }

  private mutating func replace(_ verifier: PasswordVerifier) {
    verifiers.removeAll { $0.hashBits == verifier.hashBits }
    if !verifier.storedKey.isEmpty { verifiers.insert(verifier, at: 0) }
  }

  private mutating func rotate(_ change: AccessChange, at time: UInt64) {
    guard change.keepOldSeconds > 0 else { return verifiers = change.verifiers }
    // The log time stays ahead after a clock was wrong.
    let now: UInt64 = change.passwordTime == 0 ? time : min(time, change.passwordTime)
    let end: UInt64 = now / 1_000_000_000 + UInt64(change.keepOldSeconds)
    // A repeated request must not displace the password that the first one has kept.
    let isRepeat: Bool = hasPassword(change.verifiers)
    var kept: [PasswordVerifier] = verifiers.filter { $0.isCurrent != isRepeat }
    for place in kept.indices {
      kept[place].notAfter = isRepeat ? min(end, kept[place].notAfter) : end
    }
    verifiers = change.verifiers + kept
  }
}
