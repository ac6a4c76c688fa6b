/// An operation that a policy rule allows or denies: the column `action` of the rule.
package enum Action: String, CaseIterable, Sendable {
  case produce
  case consume
  case describe
  case create
  case configure
  case truncate
  case delete
  case cursor
  case clusterRead = "cluster.read"
  case clusterAdmin = "cluster.admin"
  case backup
  case metrics
  case peer
  case group
  case transaction
  /// Change users and stored rules.
  case access
  /// Take the jobs of a queue, and end them.
  case work

  /// Whether its object is a group or a transactional id, whose name may have any character.
  package var hasEscapedObject: Bool { self == .group || self == .transaction }

  /// Whether the rules for one log decide about it for the whole cluster.
  package var isAboutCluster: Bool {
    [.clusterRead, .clusterAdmin, .metrics, .access].contains(self)
  }

  /// The action with this name. Only short ASCII is compared: comparing a crafted text by Unicode's rules can take seconds.
  package init?(exactly name: String) {
    guard name.utf8.count <= 16, name.utf8.allSatisfy({ $0 < 0x80 }),
      let action = Self(rawValue: name)
    else { return nil }
    self = action
  }
}
