import ClusterProtocol
import LogState

/// The expected users and stored rules, computed by code that the server does not use.
struct ReplayedUsers {
  private(set) var revision: UInt64 = 0
  /// The stored keys of each user: the current one, then any that a rotation has kept.
  private var keys: [String: [[UInt8]]] = [:]
  private var rules: [String: Set<StoredRule>] = [:]
  /// The changes of each revision, from 1 on.
  private(set) var history: [[AccessChange]] = []
  /// The first committed entry that should not have been written.
  private(set) var fault: String?

  mutating func apply(_ entry: AccessChanges) {
    revision += 1
    history.append(entry.changes)
    if entry.revision != revision {
      fault = fault ?? "revision \(revision) has the number \(entry.revision)"
    }
    for change in entry.changes { apply(change) }
  }

  private mutating func apply(_ change: AccessChange) {
    let subject: String = change.subject
    let (old, new): ([[UInt8]], [[UInt8]]) = (
      keys[subject] ?? [], change.verifiers.map(\.storedKey)
    )
    switch change.kind {
    case .create, .rotate:
      if old.isEmpty != (change.kind == .create) {
        fault = fault ?? "\(change.kind) of \(subject) was accepted"
      }
      keys[subject] = new + old.prefix(change.keepOldSeconds > 0 ? 1 : 0)
    case .delete: (keys[subject], rules[subject]) = (nil, nil)
    case .edit:
      let left: Set<StoredRule> = rules[subject, default: []].subtracting(change.revoked).union(
        change.granted)
      rules[subject] = left.isEmpty ? nil : left
    }
  }

  func matches(_ table: AccessTable) -> Bool {
    table.revision == revision && table.userCount == keys.count
      && table.ruleCount == rules.values.joined().count
      && table.all.allSatisfy {
        $0.verifiers.map(\.storedKey) == keys[$0.subject] ?? []
          && Set($0.rules) == rules[$0.subject] ?? []
      }
  }
}
