/// Warns when a read has waited for one open transaction for a second. Shorter waits are the rule beside a healthy producer.
struct TransactionWait: Sendable {
  private let warnings: Warnings
  /// A read that follows its log warns only once, because some producers take a new id for each transaction.
  private let follows: Bool
  private var current: (id: String, since: ContinuousClock.Instant)?
  private var named: String?

  init(_ warnings: Warnings, follows: Bool) {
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

  static func text(_ id: String) -> String {
    "waiting for the open transaction \"\(id)\" to end; `distlog-client transaction list` shows its age and timeout"
  }
}
