internal import LogAPI

/// Warns when a read has waited for one open transaction for a second. Shorter waits are the rule beside a healthy producer.
struct TransactionWait: Sendable {
  private let warnings: Warnings
  /// A read that follows its log warns only once, because some producers take a new id for each transaction.
  private let follows: Bool
  private let limit: Duration?
  private var current: (id: String, since: ContinuousClock.Instant)?
  private var named: String?

  init(_ warnings: Warnings, follows: Bool, limit: Duration? = nil) {
    self.limit = limit
    self.warnings = warnings
    self.follows = follows
  }

  /// - Parameter id: the transaction that a response names; empty if it names none.
  mutating func note(_ id: String) {
    guard let current, current.id == id else {
      self.current = id.isEmpty ? nil : (id: id, since: ContinuousClock.now)
      return
    }
    guard follows ? named == nil : named != id, current.since.duration(to: .now) >= .seconds(1)
    else { return }
    named = id
    warnings.say(Self.text(id))
  }

  /// Set once a read that stops has waited for one transaction up to its limit.
  var failure: DistlogError? {
    guard !follows, let current, let limit, current.since.duration(to: .now) >= limit else {
      return nil
    }
    return DistlogError(
      .server, reason: .transactionOpen,
      "the log cannot be read to its end while the transaction \"\(current.id)\" is open: try again",
      metadata: ["transaction": current.id])
  }

  static func text(_ id: String) -> String {
    "waiting for the open transaction \"\(id)\" to end; `distlog-client transaction list` shows its age and timeout"
  }
}
