/// A `p` line of a policy file: allows or denies one subject or group one action on the logs that match `object`.
package struct PolicyRule: Sendable {
  package enum Effect: String, CaseIterable, Sendable {
    case allow
    case deny
  }

  package let subject: String
  package let object: ObjectPattern
  package let action: Action
  package let effect: Effect
  /// Line number in the policy file, starting at 1; `.max` for a stored rule.
  package let line: Int
  /// The action of the stored rule that this one follows from; nil in the file.
  package var grant: String?

  /// The rule in the format of a policy file.
  package var text: String {
    let columns = "p, \(subject), \(object.text), \(grant ?? action.rawValue)"
    return effect == .deny ? columns + ", deny" : columns
  }
}

/// A `g` line of a policy file: adds a subject, or another group, to a group.
package struct PolicyMembership: Sendable {
  package let member: String
  package let group: String
  let line: Int
}
