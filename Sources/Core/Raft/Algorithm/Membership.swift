/// The members of a cluster (the paper's configuration): voters, and learners, which replicate but do not vote.
package struct Membership: Hashable, Sendable, CustomStringConvertible {
  /// Ids of the voters, sorted and without duplicates.
  package private(set) var voters: [NodeID]
  /// Ids of the learners, sorted and without duplicates. None of them is a voter.
  package private(set) var learners: [NodeID]

  package init(voters: [NodeID] = [], learners: [NodeID] = []) {
    self.voters = Set(voters).sorted()
    self.learners = Set(learners).subtracting(voters).sorted()
  }

  package var quorum: Int { voters.count / 2 + 1 }

  package var all: [NodeID] { voters + learners }

  package func isVoter(_ node: NodeID) -> Bool { voters.contains(node) }
  package func contains(_ node: NodeID) -> Bool {
    voters.contains(node) || learners.contains(node)
  }

  /// Whether the change to `next` adds or removes at most one voter, and leaves at least one. Then each majority before
  /// the change overlaps with each majority after it (thesis section 4.1).
  package func isOneStep(to next: Membership) -> Bool {
    Set(voters).symmetricDifference(next.voters).count <= 1 && !next.voters.isEmpty
  }

  package var description: String {
    let learning = learners.isEmpty ? "" : " learning \(MembershipText.list(learners))"
    return MembershipText.list(voters) + learning
  }
}

private enum MembershipText {
  static func list(_ nodes: [NodeID]) -> String {
    "{" + nodes.map(\.description).joined(separator: " ") + "}"
  }
}

/// A membership and the index of the log entry that contains it.
package struct StoredMembership: Hashable, Sendable {
  package var index: UInt64
  package var membership: Membership

  package init(index: UInt64, membership: Membership) {
    self.index = index
    self.membership = membership
  }
}

/// The memberships in the log. The last one is in force, even before its entry is committed. If that entry is removed
/// from the log, the membership before it is in force again (thesis section 4.1).
struct MembershipHistory: Sendable {
  /// The memberships, by ascending index. Never empty, because the first one is committed and cannot be truncated.
  private(set) var entries: [StoredMembership]

  init(_ base: StoredMembership) { entries = [base] }

  var current: StoredMembership { entries[entries.count - 1] }

  mutating func append(_ entry: StoredMembership) {
    require(
      entry.index >= current.index,
      "cannot append the membership of entry \(entry.index) after that of entry \(current.index)")
    entries.append(entry)
  }

  /// Removes the memberships of entries from `index` on. Returns whether the membership in force changed.
  mutating func truncate(from index: UInt64) -> Bool {
    let count = entries.count
    while entries.count > 1, current.index >= index { entries.removeLast() }
    return entries.count != count
  }

  /// Drops memberships that truncation can no longer restore: all before the last committed one. `index` is the commit
  /// index.
  mutating func committed(_ index: UInt64) {
    while entries.count > 1, entries[1].index <= index { entries.removeFirst() }
  }
}

extension RaftCore {
  /// The index of the uncommitted membership, if this server was the only voter before it. Every later leader needs this
  /// server's vote, so once that entry is durable here, it is never replaced.
  package var changeByOnlyVoter: UInt64? {
    guard memberships.entries.count > 1 else { return nil }
    return memberships.entries.dropLast().last?.membership.voters == [id] ? membershipIndex : nil
  }
}
