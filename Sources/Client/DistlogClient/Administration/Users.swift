internal import LogAPI

/// A user that the cluster stores. Its subject in access rules is `user:` and its name.
public struct UserDescription: Sendable, Equatable {
  /// The name, without `user:`.
  public var name: String
  /// The SCRAM mechanisms by which it can log in at the Kafka port.
  public var mechanisms: [String]
  /// When the password was set, in nanoseconds since 1970.
  public var passwordSet: UInt64
  /// When the password before it stops working, in nanoseconds since 1970; 0 if it has.
  public var oldPasswordEnd: UInt64
  /// Number of its stored rules.
  public var rules: Int

  init(_ info: UserInfo) {
    (name, mechanisms, rules) = (info.name, info.mechanisms, Int(info.rules))
    (passwordSet, oldPasswordEnd) = (info.passwordSetUnixNano, info.oldPasswordEndUnixNano)
  }
}

/// An access rule that the cluster stores.
public struct ACLRule: Sendable, Hashable {
  /// `user:NAME`, `token:NAME`, or the name of a certificate or of a group in the policy file.
  public var subject: String
  /// An action of the policy file; or `read`, `write` or `admin` for all that such a client needs.
  public var action: String
  /// A log, group or transactional id; a prefix with a star; or `*`, also for the cluster.
  public var object: String
  /// Whether the rule denies the action. A denial wins over a permission.
  public var denies: Bool

  /// Creates a rule, such as `ACLRule("user:billing", "read", on: "orders")`.
  public init(_ subject: String, _ action: String, on object: String, denies: Bool = false) {
    (self.subject, self.action, self.object, self.denies) = (subject, action, object, denies)
  }

  var message: AccessRule {
    var rule = AccessRule()
    (rule.subject, rule.action, rule.object, rule.denies) = (subject, action, object, denies)
    return rule
  }
}

/// The result of a change of users or rules, which is stored.
public struct AccessUpdate: Sendable, Equatable {
  /// The servers that have not confirmed that the change is in force. It is once they catch up.
  public var unconfirmed: [String]
  /// Why the change may not do what was meant. `ClientConfiguration.onWarning` gets these, too.
  public var warnings: [String]
  /// Number of rules that were added. An attempt whose response was lost does not count.
  public var granted: Int
  /// Number of rules that were removed, counted like `granted`.
  public var revoked: Int
  /// The user had this password already, perhaps from an attempt whose response was lost. For a deletion: there were only
  /// rules for its name.
  public var isUserUnchanged: Bool

  init(_ response: ChangeAccessResponse) {
    (unconfirmed, warnings) = (response.unconfirmed, response.warnings)
    (granted, revoked) = (Int(response.granted), Int(response.revoked))
    isUserUnchanged = response.userUnchanged
  }
}
