package import ClusterProtocol

/// The users and the stored access rules, by subject.
package struct AccessTable: Sendable {
  /// Compares bytes, where `String` would take different names for the same.
  private struct Key: Comparable {
    let text: String

    static func == (left: Key, right: Key) -> Bool { left.text.utf8.elementsEqual(right.text.utf8) }
    static func < (left: Key, right: Key) -> Bool {
      left.text.utf8.lexicographicallyPrecedes(right.text.utf8)
    }
  }

  /// Invariant: each has a verifier or a rule.
  private var subjects: SortedMap<Key, SubjectAccess> = .init()
  /// Grows with each entry that has changes; 0 if there was none.
  package private(set) var revision: UInt64 = 0
  /// As in `AccessChanges`.
  package private(set) var secret: [UInt8] = []
  package private(set) var userCount: Int = 0
  package private(set) var ruleCount: Int = 0

  package init() {}

  init(saved: AccessChanges) {
    (revision, secret) = (saved.revision, saved.secret)
    for subject in saved.changes { store(SubjectAccess(saved: subject)) }
  }

  /// For a checkpoint; nil if nothing was ever stored.
  var saved: AccessChanges? {
    guard revision > 0 else { return nil }
    var saved = AccessChanges()
    (saved.changes, saved.revision, saved.secret) = (all.map(\.saved), revision, secret)
    return saved
  }

  /// In the order of the subjects' bytes.
  package var all: [SubjectAccess] { subjects.values }

  package subscript(subject: String) -> SubjectAccess? { subjects[Key(text: subject)] }

  /// - Parameter time: the entry's log time.
  package mutating func apply(_ entry: AccessChanges, at time: UInt64) {
    revision = entry.revision
    if secret.isEmpty { secret = entry.secret }
    for change in entry.changes { apply(change, at: time) }
  }

  package mutating func apply(_ change: AccessChange, at time: UInt64) {
    var access: SubjectAccess = self[change.subject] ?? SubjectAccess(change.subject)
    access.apply(change, at: time)
    store(access)
  }

  private mutating func store(_ new: SubjectAccess) {
    let old: SubjectAccess? = self[new.subject]
    userCount += (new.isUser ? 1 : 0) - (old?.isUser == true ? 1 : 0)
    ruleCount += new.rules.count - (old?.rules.count ?? 0)
    let isNeeded: Bool = new.isUser || !new.rules.isEmpty
    if isNeeded || old != nil { subjects[Key(text: new.subject)] = isNeeded ? new : nil }
  }
}
